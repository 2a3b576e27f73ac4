//! The faults of a run. They take turns, and each waits until the cluster is healthy again.

use std::time::Duration;

use test_support::{Cluster, eventually};

/// A node is ready once it has applied what was chosen when it started. The clients get this long to
/// settle afterwards, so that their slowest request counts towards the fault.
const SETTLING: Duration = Duration::from_secs(1);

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
    cluster.wait_until_healthy();
    // A node that has just started takes no part in elections for one lease.
    std::thread::sleep(SETTLING);
}
