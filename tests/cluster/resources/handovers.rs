//! How often a write passes from one thread to another.

use resp::Reply;
use test_support::Cluster;

use crate::wire::Wire;

/// Returns how often a process's threads with this name have gone to sleep.
fn sleeps(pid: u32, name: &str) -> u64 {
    let of_thread = |thread: std::fs::DirEntry| {
        let status = std::fs::read_to_string(thread.path().join("status")).ok()?;
        let field = |key| status.lines().find_map(|line| line.strip_prefix(key)).map(str::trim);
        field("Name:").filter(|it| *it == name)?;
        field("voluntary_ctxt_switches:")?.parse::<u64>().ok()
    };
    let threads = std::fs::read_dir(format!("/proc/{pid}/task")).expect("the process is running");
    threads.flatten().filter_map(of_thread).sum()
}

#[test]
fn a_lone_writer_on_a_single_node_does_not_wake_the_log_thread() {
    const WRITES: u64 = 200;
    let mut cluster = Cluster::stopped(1, "");
    cluster.start_all();
    cluster.wait_until_healthy();
    let mut wire = Wire::to_master(&cluster);
    let before = sleeps(cluster.pid(0), "log");
    assert!(before > 0, "the log thread has synced the election");
    (0..WRITES).for_each(|_| assert_eq!(wire.ask("SET key value"), Reply::OK));
    let slept = sleeps(cluster.pid(0), "log") - before;
    assert!(slept < WRITES / 4, "the log thread slept {slept} times for {WRITES} writes");
}
