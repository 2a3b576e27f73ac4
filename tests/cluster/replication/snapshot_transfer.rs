//! Tests that a node still catches up from a snapshot if the sender's snapshot is damaged or
//! replaced.

use std::os::unix::fs::FileExt;

use resp::Reply;
use test_support::{Cluster, eventually};

const SHORT_LOG: &str = "snapshot_every = \"256KiB\"\nlog_segment = \"256KiB\"\nlog_keep = \"0B\"";

/// Flips a bit in the first block of a node's newest snapshot.
pub fn damage_newest_snapshot(cluster: &Cluster, member_id: usize) {
    let files = std::fs::read_dir(cluster.dir(member_id).join("heads")).expect("the path exists");
    let paths = files.flatten().map(|file| file.path());
    let newest = paths.filter(|path| path.extension().is_some_and(|it| it == "head")).max();
    let file = std::fs::File::options()
        .read(true)
        .write(true)
        .open(newest.expect("the node has a snapshot"));
    let (file, mut byte) = (file.expect("open the file"), [0]);
    file.read_exact_at(&mut byte, 30).expect("read the file");
    file.write_all_at(&[byte[0] ^ 1], 30).expect("write the file");
}

/// Sets `keys` keys to 64 KiB values that do not compress.
fn write(cluster: &Cluster, keys: usize) {
    let value: String = (0..64 << 10).map(|_| fastrand::alphanumeric()).collect();
    for key in 0..keys {
        eventually("the write is acknowledged", || {
            let reply = cluster.call(cluster.master_now()?, &["SET", &key.to_string(), &value]);
            (reply.ok()? == Reply::OK).then_some(())
        });
    }
}

/// Returns a cluster with `keys` keys, and a stopped replica whose data was erased, so that it
/// needs a snapshot to catch up.
fn with_wiped_replica(keys: usize) -> (Cluster, usize) {
    let mut cluster = Cluster::start_with(&format!("{SHORT_LOG}\nlease = \"2s\""));
    let replica = cluster.replica();
    cluster.kill(replica);
    std::fs::remove_dir_all(cluster.dir(replica)).expect("remove the path");
    write(&cluster, keys);
    eventually("the master has dropped the start of its log", || {
        write(&cluster, 4);
        (cluster.report(cluster.master_now()?)?.number("log_base_index")? > 0).then_some(())
    });
    save(&cluster);
    (cluster, replica)
}

/// Returns once the master has a snapshot of its last entry.
fn save(cluster: &Cluster) {
    eventually("a snapshot of the last entry", || {
        let master = cluster.master_now()?;
        cluster.call(master, &["SAVE"]).ok()?;
        let report = cluster.report(master)?;
        (report.number("head_index")? == report.number("last_index")?).then_some(())
    });
}

#[test]
fn a_damaged_snapshot_is_replaced_by_its_sender() {
    let (mut cluster, replica) = with_wiped_replica(20);
    let master = cluster.master();
    damage_newest_snapshot(&cluster, master);
    cluster.start_node(replica);
    cluster.wait_until_caught_up(replica);
    cluster.wait_for_log(master, "a snapshot is damaged");
}

#[test]
fn a_slow_transfer_survives_newer_snapshots() {
    let (mut cluster, replica) = with_wiped_replica(300);
    let master = cluster.master();
    let fetched =
        eventually("the snapshot's index", || cluster.report(master)?.number("head_index"));
    cluster.start_node(replica);
    eventually("the transfer has begun", || {
        let progress = cluster.report(replica)?.text("catch_up").to_owned();
        let begun = progress.starts_with("head, ") && !progress.starts_with("head, 0 ");
        (begun || cluster.log(replica).contains("installing it")).then_some(())
    });
    cluster.stall(replica);
    for _ in 0..3 {
        write(&cluster, 8);
        save(&cluster);
    }
    cluster.resume(replica);
    cluster.wait_until_caught_up(replica);
    cluster.wait_for_log(replica, "caught up from a snapshot");
    let log = cluster.log(replica);
    let installed: Vec<&str> =
        log.lines().filter(|line| line.contains("caught up from a snapshot")).collect();
    assert!(installed.len() == 1 && installed[0].ends_with(&format!("index={fetched}")), "{log}");
    eventually("the master drops the log that it kept for the replica", || {
        write(&cluster, 4);
        (cluster.report(master)?.number("log_base_index")? > fetched).then_some(())
    });
}
