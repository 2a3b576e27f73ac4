//! The faults of a run. They take turns, and each waits until the cluster is healthy again.

use std::time::{Duration, Instant};

use test_support::{Cluster, eventually};

/// A node is ready once it has applied what was chosen when it started. The clients get this long to
/// settle afterwards, so that their slowest request counts towards the fault.
const SETTLING: Duration = Duration::from_secs(1);

/// Under full load, a restarted node replays its log little faster than the master adds to it.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(300);
/// A node that is further behind than this many entries takes no part in an election.
const LAG_MAX: u64 = 256;

/// The number of different faults.
pub const KINDS: usize = 3;

/// Injects the fault with this number, or one that `spares_master`, and returns its name.
pub fn inject(cluster: &mut Cluster, number: usize, spares_master: bool) -> &'static str {
    let master = cluster.master();
    let name = match number % KINDS {
        0 if !spares_master => {
            cluster.kill(master);
            eventually("another node is the master", || cluster.master_now());
            std::thread::sleep(SETTLING);
            restart(cluster, master);
            "kill of the master"
        }
        1 if !spares_master => {
            // The manual's order: the replicas one by one, and then the master.
            for node in cluster.all_but(master).into_iter().chain([master]) {
                assert!(cluster.stop(node).success(), "node {node} does not stop cleanly");
                restart(cluster, node);
            }
            "rolling restart"
        }
        _ => {
            let replica = cluster.replica();
            cluster.kill(replica);
            restart(cluster, replica);
            "kill of a replica"
        }
    };
    std::thread::sleep(SETTLING);
    name
}

fn restart(cluster: &mut Cluster, node: usize) {
    cluster.start_node(node);
    let deadline = Instant::now() + CATCH_UP_TIMEOUT;
    while lag(cluster, node).is_none_or(|entries| entries > LAG_MAX) {
        assert!(Instant::now() < deadline, "node {node} does not catch up");
        std::thread::sleep(SETTLING / 10);
    }
    cluster.wait_until_healthy();
    // A node that has just started takes no part in elections for one lease.
    std::thread::sleep(SETTLING);
}

/// Returns how many chosen entries a node has not applied.
fn lag(cluster: &Cluster, node: usize) -> Option<u64> {
    let chosen = cluster.report(cluster.master_now()?)?.number("chosen_index")?;
    Some(chosen.saturating_sub(cluster.report(node)?.number("applied_index")?))
}
