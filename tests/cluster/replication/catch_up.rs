//! A node that was down or wiped catches up by itself while clients are served.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use resp::Reply;
use test_support::{Cluster, eventually, run_alone};

use crate::load::{Load, Written};

/// The number of 64 KiB values in the snapshot, which is enough for its transfer to be observed.
const KEYS: usize = 200;

/// Kills a node other than `member_id` and checks that a write succeeds, which now needs the vote
/// of `member_id`.
fn require_its_vote(cluster: &mut Cluster, member_id: usize) {
    let master = cluster.master();
    let other = (0..3).find(|other| *other != member_id && *other != master);
    // If `member_id` is the master, either of the other nodes can be killed.
    cluster.kill(other.expect("a third node exists"));
    let answer = eventually("the remaining nodes acknowledge a write", || {
        let answer = cluster.call(cluster.master_now()?, &["SET", "rest", "1"]).ok()?;
        (answer == Reply::OK).then_some(answer)
    });
    assert_eq!(answer, Reply::OK);
}

/// Checks that clients were not disturbed between `killed_at` and `current_at`, while a replica was
/// down and caught up.
fn assert_clients_undisturbed(
    written: &Written,
    undisturbed_at: Instant,
    killed_at: Instant,
    current_at: Instant,
) {
    assert_eq!(written.not_acknowledged(killed_at, current_at), 0, "writes failed meanwhile");
    let gap = written.longest_gap(killed_at, current_at);
    let before = written.per_second(undisturbed_at, killed_at);
    let meanwhile = written.per_second(killed_at, current_at);
    eprintln!(
        "{meanwhile:.0} writes/s for {:?} while a node came back, {before:.0} before; gap {gap:?}",
        current_at - killed_at
    );
    assert!(gap < Duration::from_secs(1), "a returning node cost {gap:?}");
    assert!(meanwhile > before / 5.0, "{meanwhile:.0} writes/s instead of {before:.0}");
}

#[test]
fn a_wiped_node_comes_back_under_load_as_a_new_incarnation() {
    run_alone();
    let mut cluster = Cluster::start();
    let load = Load::start(&cluster);
    load.wait_for(500);
    let replica = cluster.replica();
    let incarnation = |cluster: &Cluster| {
        eventually("the node reports its incarnation", || {
            let text = cluster.report(replica)?.text("incarnation").to_string();
            (!text.is_empty()).then_some(text)
        })
    };
    let before = incarnation(&cluster);
    let undisturbed_at = Instant::now();
    load.wait_for(500);
    cluster.kill(replica);
    let killed_at = Instant::now();
    std::fs::remove_dir_all(cluster.dir(replica)).expect("remove the directory");
    load.wait_for(200);
    cluster.start_node(replica);
    cluster.wait_until_caught_up(replica);
    load.wait_for(100);
    let current_at = Instant::now();
    assert_ne!(incarnation(&cluster), before, "a wiped node gets a new incarnation");
    require_its_vote(&mut cluster, replica);
    load.wait_for(100);
    let written = load.stop();
    written.check(&cluster);
    assert_clients_undisturbed(&written, undisturbed_at, killed_at, current_at);
}

/// Returns the name and scheduling policy of each thread of a process. See proc(5).
fn threads(pid: u32) -> Vec<(String, String)> {
    let tasks = std::fs::read_dir(format!("/proc/{pid}/task")).expect("the process is running");
    tasks
        .filter_map(|task| {
            let stat = std::fs::read_to_string(task.ok()?.path().join("stat")).ok()?;
            let (name, rest) = stat.split_once('(')?.1.rsplit_once(") ")?;
            Some((name.to_string(), rest.split(' ').nth(38)?.to_string()))
        })
        .collect()
}

/// During catch-up some threads run at idle priority. A thread that they spawn would inherit that
/// priority and keep it.
#[test]
fn threads_return_to_normal_priority_after_a_snapshot_catch_up() {
    let mut cluster = Cluster::start_with(
        "snapshot_every = \"256KiB\"\nlog_segment = \"256KiB\"\nlog_keep = \"0B\"",
    );
    let value = "v".repeat(64 << 10);
    eventually("the log no longer begins with the first entry", || {
        for number in 0..16 {
            let key = format!("big:{number}");
            cluster.call(cluster.master_now()?, &["SET", &key, &value]).ok()?;
        }
        let base = |member_id: usize| cluster.report(member_id)?.number("log_base_index");
        (0..3).all(|member_id| base(member_id).is_some_and(|base| base > 0)).then_some(())
    });
    for member_id in 0..3 {
        cluster.kill(member_id);
        std::fs::remove_dir_all(cluster.dir(member_id)).expect("remove the directory");
        cluster.start_node(member_id);
        cluster.wait_until_caught_up(member_id);
        cluster.wait_for_log(member_id, "caught up from a snapshot");
        const SCHED_OTHER: &str = "0";
        eventually("no thread has idle priority", || {
            let threads = threads(cluster.pid(member_id));
            assert!(threads.iter().any(|(name, _)| name == "flush"), "{threads:?}");
            let ordinary =
                |(name, policy): &(String, String)| name == "awake" || policy == SCHED_OTHER;
            threads.iter().all(ordinary).then_some(())
        });
    }
}

#[test]
fn a_node_behind_the_compacted_log_receives_a_snapshot() {
    run_alone();
    let mut cluster = Cluster::start_with(
        "snapshot_every = \"256KiB\"\nlog_segment = \"256KiB\"\nlog_keep = \"0B\"",
    );
    let load = Load::start(&cluster);
    load.wait_for(100);
    let replica = cluster.replica();
    let last = eventually("the node reports its last index", || {
        cluster.report(replica)?.number("last_index")
    });
    let undisturbed_at = Instant::now();
    load.wait_for(500);
    cluster.kill(replica);
    let killed_at = Instant::now();
    // The value is random, so that the snapshot does not compress and its transfer takes a while.
    let value: String = (0..64 * 1024).map(|_| fastrand::alphanumeric()).collect();
    let mut number = 0;
    let others: Vec<usize> = (0..3).filter(|member_id| *member_id != replica).collect();
    eventually("the others have compacted the entries that it needs", || {
        for _ in 0..16 {
            number += 1;
            let key = format!("big:{}", number % KEYS);
            let answer = cluster.call(cluster.master_now()?, &["SET", &key, &value]).ok()?;
            assert_eq!(answer, Reply::OK);
        }
        let base = |member_id: &usize| cluster.report(*member_id)?.number("log_base_index");
        others.iter().all(|member_id| base(member_id).is_some_and(|base| base > last)).then_some(())
    });
    cluster.start_node(replica);
    let (mut progress, mut chosen) = (BTreeSet::new(), None);
    eventually("the replica has caught up", || {
        let report = cluster.report(replica)?;
        progress.insert(report.text("catch_up").to_string());
        let votes = report.text("part") == "replica";
        (votes && cluster.has_applied(&report, &mut chosen)?).then_some(())
    });
    load.wait_for(100);
    let current_at = Instant::now();
    assert!(progress.iter().any(|text| text.starts_with("head, ")), "progress: {progress:?}");
    let snapshot = eventually("the node reports its snapshot", || {
        cluster.report(replica)?.number("head_index")
    });
    assert!(snapshot > last, "the snapshot at {snapshot} is not beyond the old log end {last}");
    eprintln!("its progress as status shows it: {progress:?}");
    require_its_vote(&mut cluster, replica);
    load.wait_for(100);
    let written = load.stop();
    written.check(&cluster);
    assert_clients_undisturbed(&written, undisturbed_at, killed_at, current_at);
    let mismatch =
        eventually("a report", || Some(cluster.report(replica)?.text("head_mismatch").to_string()));
    assert!(matches!(mismatch.as_str(), "" | "0"), "snapshots differ: {mismatch}");
}
