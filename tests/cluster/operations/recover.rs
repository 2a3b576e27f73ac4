//! `arakoon recover` with real nodes.

use std::io::Write;
use std::net::TcpStream;
use std::os::unix::fs::MetadataExt;
use std::process::Command;

use resp::Reply;
use test_support::{Cluster, eventually, program, run};

/// Returns whether `arakoon recover` succeeded, and what it printed.
pub fn recover(cluster: &Cluster, member_id: usize, arguments: &[&str]) -> (bool, String) {
    let command = ["recover", "--node", &format!("n{}", member_id + 1), "--config"];
    let output = run(Command::new(program()).args(command).arg(cluster.file()).args(arguments));
    let text = [output.stdout, output.stderr].concat();
    (output.status.success(), String::from_utf8_lossy(&text).into_owned())
}

fn wipe(cluster: &Cluster, member_id: usize) {
    std::fs::remove_dir_all(cluster.dir(member_id)).expect("remove the path");
}

/// Sets a key on whichever node is the master.
pub fn set(cluster: &Cluster, key: &str) {
    eventually("the write is acknowledged", || {
        (cluster.call(cluster.master_now()?, &["SET", key, "yes"]).ok()? == Reply::OK).then_some(())
    });
}

fn assert_has(cluster: &Cluster, key: &str) {
    cluster.wait_until_healthy();
    assert_eq!(cluster.redis_cli(cluster.master(), &["get", key]), "yes");
}

/// Stops the master while its log has 20 or more entries that no other node has. The other two
/// nodes are left running with a new master. Returns the old master's index.
pub fn depose_master_with_a_tail(cluster: &mut Cluster) -> usize {
    let master = cluster.master();
    let others = [(master + 1) % 3, (master + 2) % 3];
    let last = |cluster: &Cluster| cluster.report(master)?.number("last_index");
    let before = eventually("the node reports its last index", || last(cluster));
    others.iter().for_each(|member_id| cluster.kill(*member_id));
    let mut clients = Vec::new();
    eventually("the master has a tail", || {
        let mut client = TcpStream::connect(cluster.address(master)).ok()?;
        client.write_all(b"INCR unanswered\r\n").ok()?;
        clients.push(client);
        (last(cluster)? >= before + 20).then_some(())
    });
    cluster.kill(master);
    others.iter().for_each(|member_id| cluster.start_node(*member_id));
    cluster.master();
    master
}

#[test]
fn a_deposed_master_with_the_longer_log_is_refused() {
    let mut cluster = Cluster::start_with("lease = \"2s\"");
    let deposed = depose_master_with_a_tail(&mut cluster);
    set(&cluster, "paid");
    let best = cluster.master();
    let lost = 3 - best - deposed;
    cluster.kill(lost);
    cluster.kill(best);
    wipe(&cluster, lost);
    let advice = format!("recover n{} instead", best + 1);
    let (done, output) = recover(&cluster, deposed, &["--yes"]);
    assert!(!done && output.contains(&advice), "by its directory: {output}");
    let (_, output) = recover(&cluster, deposed, &["--without", &format!("n{}", best + 1)]);
    assert!(output.contains("Add --yes"), "{output}");

    cluster.start_node(best);
    eventually("the node has loaded its data", || {
        (!cluster.report(best)?.text("log_rank").is_empty()).then_some(())
    });
    let (done, output) = recover(&cluster, deposed, &["--yes"]);
    assert!(!done && output.contains(&advice), "by its reply: {output}");
    cluster.stop(best);

    let (done, output) = recover(&cluster, best, &["--yes"]);
    assert!(done && output.contains("writing the snapshot"), "{output}");
    let (done, output) = recover(&cluster, deposed, &["--yes"]);
    assert!(!done && output.contains("recovered earlier"), "{output}");
    wipe(&cluster, deposed);
    cluster.start_all();
    assert_has(&cluster, "paid");
}

#[test]
fn a_survivor_with_the_engine_sled_rows_is_recovered() {
    let dir = tempfile::TempDir::new().expect("create a directory");
    let mut cluster = Cluster::start_custom(dir, 3, "", |_| "sled-rows", "test");
    set(&cluster, "saved");
    assert_eq!(cluster.redis_cli(cluster.master(), &["save"]), "OK");
    set(&cluster, "logged");
    let survivor = cluster.master();
    cluster.kill_all();
    (0..3).filter(|it| *it != survivor).for_each(|lost| wipe(&cluster, lost));
    let (done, output) = recover(&cluster, survivor, &["--yes"]);
    assert!(done, "{output}");
    cluster.start_all();
    ["saved", "logged"].into_iter().for_each(|key| assert_has(&cluster, key));
}

/// Returns a stopped cluster in which n1 still has its old data, n2 is empty and n3 is recovered.
fn recovered_n3() -> Cluster {
    let mut cluster = Cluster::start();
    set(&cluster, "paid");
    cluster.wait_until_healthy();
    cluster.kill_all();
    wipe(&cluster, 1);
    let inode = || cluster.dir(2).metadata().expect("the path exists").ino();
    let before = inode();
    let (done, output) = recover(&cluster, 2, &["--yes", "--without", "n1"]);
    assert!(done, "{output}");
    assert_eq!(inode(), before, "the directory may be a mount point, which cannot be renamed");
    let (done, output) = recover(&cluster, 2, &["--yes"]);
    assert!(done && output.contains("already"), "{output}");
    cluster
}

#[test]
fn an_empty_node_that_met_the_old_cluster_joins_the_new_one_and_every_node_can_be_wiped() {
    let mut cluster = recovered_n3();
    cluster.start_node(0);
    cluster.start_node(1);
    eventually("n2 joins the old cluster", || {
        cluster.log(1).contains("joining without a vote").then_some(())
    });
    cluster.start_node(2);
    eventually("n3 waits for n1 only", || {
        let report = cluster.report(1)?;
        (report.text("cluster_identity") == cluster.report(2)?.text("cluster_identity")
            && report.text("part") == "joining")
            .then_some(())
    });
    cluster.kill(0);
    wipe(&cluster, 0);
    cluster.start_node(0);
    assert_has(&cluster, "paid");
    for member_id in 0..3 {
        cluster.kill(member_id);
        wipe(&cluster, member_id);
        cluster.start_node(member_id);
        assert_has(&cluster, "paid");
    }
}

#[test]
fn a_copy_survives_the_loss_of_the_recovered_node_before_bootstrap() {
    let mut cluster = recovered_n3();
    wipe(&cluster, 0);
    cluster.start_node(2);
    cluster.start_node(0);
    eventually("n1 has the snapshot", || cluster.log(0).contains("installing it").then_some(()));
    cluster.kill(2);
    wipe(&cluster, 2);
    cluster.start_node(2);
    cluster.start_node(1);
    assert_has(&cluster, "paid");
}

#[test]
fn a_damaged_first_snapshot_is_replaced_before_bootstrap() {
    let mut cluster = recovered_n3();
    wipe(&cluster, 0);
    cluster.start_node(2);
    eventually("the node has loaded its data", || {
        (cluster.report(2)?.text("part") == "joining").then_some(())
    });
    crate::replication::snapshot_transfer::damage_newest_snapshot(&cluster, 2);
    cluster.start_node(0);
    cluster.start_node(1);
    assert_has(&cluster, "paid");
    cluster.wait_for_log(2, "a snapshot is damaged");
}

#[test]
fn a_command_that_panics_in_the_replay_is_skipped_only_on_request() {
    let mut cluster = Cluster::single_node();
    ["poison", "paid"].iter().for_each(|key| set(&cluster, key));
    cluster.kill(0);
    std::fs::remove_dir_all(cluster.dir(0).join("store")).expect("remove the path");
    let mut command = Command::new(test_support::planted_program());
    command.args(["recover", "--node", "n1", "--yes", "--config"]).arg(cluster.file());
    let refused = run(command.env("ARAKOON_PLANTED_PANIC", "poison"));
    let output = String::from_utf8_lossy(&refused.stderr);
    assert!(!refused.status.success() && output.contains("--skip-failed-commands"), "{output}");
    assert!(run(command.arg("--skip-failed-commands")).status.success());
    cluster.start_node(0);
    assert_has(&cluster, "paid");
    assert_eq!(cluster.redis_cli(0, &["exists", "poison"]), "0");
}
