//! Nodes of the last release and of this version work together while a cluster is upgraded, node by node.
//!
//! `ARAKOON_RELEASED` names the program of the last release; `.ci/soak` builds it. Without it there is
//! nothing to work together with, and the test says so.

use std::path::PathBuf;

use tempfile::TempDir;

use crate::harness::{Cluster, eventually, program};

#[test]
fn old_and_new_nodes_serve_together_and_take_over_from_each_other() {
    let Some(released) = std::env::var_os("ARAKOON_RELEASED").map(PathBuf::from) else {
        println!("skipped: ARAKOON_RELEASED names no program of the last release");
        return;
    };
    let dir = TempDir::new().expect("a directory");
    let mut cluster = Cluster::start_with_program(dir, 3, "", &released);
    let mut written = 0;
    let mut write = |cluster: &Cluster| {
        written += 1;
        let answer = eventually("an update is acknowledged", || {
            let answer = cluster.redis_cli(cluster.master_now()?, &["incr", "count"]);
            answer.parse::<u64>().ok()
        });
        assert!(answer >= written, "{written} were acknowledged, the count is {answer}");
        written = answer;
    };
    write(&cluster);
    // The master last, as the manual says; and the master dies each time, so that each version takes over
    // from the other.
    for _ in 0..3 {
        let old = |seat: &usize| cluster.program(*seat) == released;
        let master = cluster.master();
        let next = (0..3).filter(old).find(|seat| *seat != master).unwrap_or(master);
        cluster.stop(next);
        cluster.set_program(next, &program());
        cluster.start_node(next);
        cluster.wait_until_current(next);
        write(&cluster);
        let master = cluster.master();
        cluster.kill(master);
        write(&cluster);
        cluster.start_node(master);
        cluster.wait_until_whole();
        write(&cluster);
    }
    // What only new nodes understand comes once all of them are.
    for seat in 0..3 {
        eventually("the cluster has an identity", || {
            (!cluster.report(seat)?.text("cluster_identity").is_empty()).then_some(())
        });
    }
}
