//! A node that outgrows sled-rows says so, and a running cluster can change its engine.

use std::process::Command;

use tempfile::TempDir;
use test_support::{Cluster, eventually, program, run};

use crate::load::Load;

fn configure_sled_rows(cluster: &Cluster) {
    let config = std::fs::read_to_string(cluster.file()).expect("read the config");
    std::fs::write(cluster.file(), config.replace("\"sled\"", "\"sled-rows\""))
        .expect("write the config");
}

/// Follows "Change the engine" in docs/reference/resources.md.
#[test]
fn the_engine_is_changed_one_node_at_a_time_while_clients_write() {
    let dir = TempDir::new().expect("create a directory");
    let mut cluster = Cluster::start_custom(dir, 3, "", |_| "sled", "test");
    let load = Load::start(&cluster);
    load.wait_for(200);
    let master = cluster.master();
    assert_eq!(cluster.redis_cli(master, &["save"]), "OK");
    configure_sled_rows(&cluster);
    for member in [(master + 1) % 3, (master + 2) % 3, master] {
        cluster.wait_until_healthy();
        assert!(cluster.stop(member).success());
        cluster.start_node(member);
        cluster.wait_until_caught_up(member);
        cluster.wait_for_log(member, "the previous run used the engine sled");
        let store = cluster.dir(member).join("store");
        assert!(!store.join("manifest").exists());
        load.wait_for(100);
    }
    load.stop().check(&cluster);

    // A rebuild would begin another database.
    let store = cluster.dir(master).join("store");
    let lowest = || std::fs::read_dir(&store).expect("list").flatten().map(|it| it.path()).min();
    assert!(cluster.stop(master).success());
    let before = lowest().expect("there is a database").join("kept");
    std::fs::write(&before, "").expect("write a file");
    cluster.start_node(master);
    cluster.wait_until_caught_up(master);
    assert!(before.exists(), "the store was rebuilt again");
}

#[test]
fn the_engine_is_not_changed_while_its_store_is_the_only_copy() {
    let settings = "snapshot_every = \"256KiB\"\nlog_segment = \"256KiB\"\nlog_keep = \"0B\"";
    let dir = TempDir::new().expect("create a directory");
    let mut cluster = Cluster::start_custom(dir, 1, settings, |_| "sled", "test");
    let oldest_segment = |cluster: &Cluster| {
        let files = std::fs::read_dir(cluster.dir(0).join("log")).expect("list the log");
        let paths = files.flatten().map(|file| file.path());
        paths.filter(|path| path.extension().is_some_and(|it| it == "log")).min()
    };
    let (first, value) = (oldest_segment(&cluster), "v".repeat(100_000));
    assert_eq!(cluster.redis_cli(0, &["set", "kept", "yes"]), "OK");
    eventually("the log loses its start", || {
        cluster.call(0, &["SET", "filler", &value]).ok()?;
        cluster.call(0, &["SAVE"]).ok()?;
        (oldest_segment(&cluster) != first).then_some(())
    });
    assert!(cluster.stop(0).success());
    std::fs::remove_dir_all(cluster.dir(0).join("heads")).expect("remove the snapshots");
    let with_sled = std::fs::read(cluster.file()).expect("read the config");
    configure_sled_rows(&cluster);
    let (exit, output) = cluster.refuses_to_start(0);
    assert!(!exit.success() && output.contains("the store was kept"), "{output}");

    std::fs::write(cluster.file(), with_sled).expect("write the config");
    cluster.start_node(0);
    cluster.wait_until_healthy();
    assert_eq!(cluster.redis_cli(0, &["get", "kept"]), "yes");
}

#[test]
fn a_new_member_gets_the_engine_of_the_cluster() {
    let dir = TempDir::new().expect("create a directory");
    let mut cluster = Cluster::start_custom(dir, 1, "", |_| "sled-rows", "test");
    assert_eq!(cluster.report(cluster.master()).expect("a report").text("engine"), "sled-rows");
    let (_, third) = (cluster.reserve_node(), cluster.reserve_node());
    cluster.allow_growth(third);
    let mut add = Command::new(program());
    add.args(["member", "add", "n2", "--role", "learner", "--config"]).arg(cluster.file());
    let added = run(add.args(["--client", "127.0.0.1:1", "--peer", "127.0.0.1:2"]));
    let printed = String::from_utf8_lossy(&added.stdout);
    assert!(
        printed.contains(" --engine sled-rows") && printed.contains("\nengine = \"sled-rows\"\n"),
        "{added:?}"
    );
}

#[test]
fn a_node_with_sled_rows_advises_a_change_before_its_limit() {
    let dir = TempDir::new().expect("create a directory");
    let mut cluster = Cluster::start_custom(dir, 1, "", |_| "sled-rows", "test");
    cluster.stop(0);
    // The limit is then 16 MiB, and the advice comes at half of that.
    cluster.set_node_settings("memory = \"256MiB\"");
    let value = "v".repeat(100_000);
    for (keys, advises) in [(0..50, false), (50..280, true)] {
        cluster.start_node(0);
        cluster.wait_until_healthy();
        for key in keys {
            cluster.call(0, &["SET", &key.to_string(), &value]).expect("write a key");
        }
        // A graceful stop flushes the memtables.
        assert!(cluster.stop(0).success());
        cluster.start_node(0);
        cluster.wait_until_healthy();
        assert!(!cluster.log(0).contains("rebuilding"), "{}", cluster.log(0));
        let status = run(Command::new(program()).args(["status", "--config"]).arg(cluster.file()));
        let printed = String::from_utf8_lossy(&status.stdout);
        assert_eq!(printed.contains("suits at most 16 MiB"), advises, "{printed}");
        cluster.stop(0);
    }
}
