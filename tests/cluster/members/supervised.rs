//! Tests what a supervisor such as Kubernetes needs: it starts every node with one config and one
//! command, and gives a name its former directory again.

use std::path::Path;
use std::process::{Command, Output};

use resp::Reply;
use test_support::{Cluster, ClusterConfig, NodeConfig, eventually, program, run};

use super::{member, refusal, wait_for_members};
use crate::operations::membership::wait_until_known;

const THREE: [&str; 3] = ["n1 voter active", "n2 voter active", "n3 voter active"];
const FOUR: [&str; 4] = [THREE[0], THREE[1], THREE[2], "n4 voter active"];

/// Writes a config with the given nodes beside that of the cluster.
fn config_of(cluster: &Cluster, nodes: &[usize]) -> String {
    let node = |node: &usize| {
        NodeConfig::new(*node, cluster.address(*node).into(), cluster.peer_address(*node).into())
    };
    let names: String = nodes.iter().map(usize::to_string).collect();
    let file = cluster.file().with_file_name(format!("nodes-{names}.toml"));
    let nodes = nodes.iter().map(node).collect();
    let config = ClusterConfig { id: "test".into(), settings: String::new(), nodes };
    config.write(&file).expect("write the config");
    file.display().to_string()
}

fn use_config(cluster: &mut Cluster, node: usize, file: &str, flags: &[&str]) {
    let name = NodeConfig::name_of(node);
    cluster.set_arguments(node, &[&["--config", file, "--node", &name], flags].concat());
}

fn arakoon(arguments: &[&str], config: &Path) -> Output {
    run(Command::new(program()).args(arguments).arg("--config").arg(config))
}

#[track_caller]
fn printed(output: Output) -> String {
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8_lossy(&output.stdout).into_owned()
}

#[test]
fn a_node_that_has_missed_the_first_addition_starts_with_the_larger_config() {
    let mut cluster = Cluster::start();
    wait_until_known(&cluster);
    let new = cluster.reserve_node();
    let (larger, absent) = (config_of(&cluster, &[0, 1, 2, new]), cluster.replica());
    cluster.stop(absent);
    use_config(&mut cluster, absent, &larger, &[]);
    let (_, error) = cluster.refuses_to_start(absent);
    assert!(error.contains("the config cannot change the members"), "{error}");
    assert!(!cluster.report(cluster.master()).expect("the master runs").has("list_epoch"));

    member(&cluster, &["sync", &larger]);
    // The starting node asks for the list only once, and INFO can lag behind the reply to a change.
    eventually("the master reports the list", || {
        cluster.report(cluster.master_now()?)?.has("list_epoch").then_some(())
    });
    cluster.start_node(absent);
    use_config(&mut cluster, new, &larger, &[]);
    cluster.start_node(new);
    wait_for_members(&cluster, &FOUR);
    cluster.wait_until_caught_up(absent);
}

#[test]
fn a_name_that_returns_replaces_the_data_of_the_removed_member() {
    let mut cluster = Cluster::start();
    wait_until_known(&cluster);
    let new = cluster.reserve_node();
    let (three, four) = (config_of(&cluster, &[0, 1, 2]), config_of(&cluster, &[0, 1, 2, new]));
    // The larger config arrives before the change.
    let early = cluster.replica();
    for node in [early, new] {
        if cluster.is_running(node) {
            cluster.stop(node);
        }
        use_config(&mut cluster, node, &four, &["--rejoin"]);
        cluster.start_node(node);
        if node != new {
            cluster.wait_until_caught_up(node);
        }
    }
    member(&cluster, &["sync", &four]);
    wait_for_members(&cluster, &FOUR);
    eventually("the early config agrees with the members", || {
        let report = cluster.report(early)?;
        (report.number("list_epoch")? > 0 && report.text("config_differs") != "1").then_some(())
    });
    let swapped = config_of(&cluster, &[0, 1, new]);
    assert!(refusal(&cluster, &["sync", &swapped]).contains("pass --yes"));

    member(&cluster, &["sync", &three, "--yes"]);
    assert!(cluster.wait_for_exit(new).success());
    assert!(refusal(&cluster, &["sync", &swapped, "--yes"]).contains("adds n4 and removes n3"));
    let (own_file, old_data) = (cluster.dir(new).join("notes"), cluster.dir(new).join("log/old"));
    for file in [&own_file, &old_data] {
        std::fs::write(file, "").expect("write a file");
    }
    let (_, error) = cluster.refuses_to_start(new);
    assert!(error.contains("was removed") && old_data.exists(), "{error}");

    member(&cluster, &["sync", &four]);
    use_config(&mut cluster, new, &four, &[]);
    let (_, error) = cluster.refuses_to_start(new);
    assert!(error.contains("--rejoin") && old_data.exists(), "{error}");
    use_config(&mut cluster, new, &four, &["--rejoin"]);
    cluster.start_node(new);
    wait_for_members(&cluster, &FOUR);
    assert!(own_file.exists() && !old_data.exists());
}

#[test]
fn an_update_needs_the_cluster_only_if_it_changes_the_members() {
    let cluster = Cluster::stopped(3, "");
    let (same, fewer) = (config_of(&cluster, &[0, 1, 2]), config_of(&cluster, &[0]));
    let sync = |file: &str, present: &Path| {
        arakoon(&["member", "sync", file, "--yes", "--before-update"], present).status.success()
    };
    assert!(sync(&same, cluster.file()));
    assert!(!sync(&fewer, cluster.file()));
    assert!(sync(&fewer, &cluster.file().with_file_name("absent.toml")));
}

#[test]
fn a_refused_login_is_not_taken_for_a_cluster_that_is_down() {
    let cluster = Cluster::single_node();
    let set = cluster.call(0, &["CONFIG", "SET", "requirepass", "right"]);
    assert_eq!(set.expect("a reply"), Reply::OK);
    let file = cluster.file().to_str().expect("a plain path");
    let sync = |password: &str| {
        arakoon(&["member", "sync", file, "--before-update", "--pass", password], cluster.file())
    };
    assert!(sync("right").status.success());
    assert!(!sync("wrong").status.success());
}

#[test]
fn only_the_first_start_of_a_cluster_restores_the_backup() {
    let source = Cluster::single_node();
    assert_eq!(source.call(0, &["SET", "key", "old"]).expect("a reply"), Reply::OK);
    let backup = source.file().with_file_name("backup");
    let backup = backup.to_str().expect("a plain path");
    printed(arakoon(&["backup", "--to", backup], source.file()));

    let mut cluster = Cluster::stopped(3, "");
    let restore = |cluster: &Cluster, name: &str| {
        let arguments = ["restore", "--from", backup, "--node", name, "--first-start"];
        printed(arakoon(&arguments, cluster.file()))
    };
    let has_value = |cluster: &Cluster, value: &'static str| {
        let get = || cluster.call(cluster.master(), &["GET", "key"]).ok();
        eventually("the key is read", || get().filter(|reply| *reply == Reply::bulk(value)));
    };
    assert!(restore(&cluster, "n2").contains("n2 copies the data from n1"));
    (1..3).for_each(|node| cluster.start_node(node));
    assert!(restore(&cluster, "n1").contains("Restored 1 "));
    assert!(restore(&cluster, "n1").contains("n1 has started before"));
    cluster.start_node(0);
    cluster.wait_until_healthy();
    has_value(&cluster, "old");

    let set = || cluster.call(cluster.master(), &["SET", "key", "new"]).ok();
    eventually("the key is written", || set().filter(|reply| *reply == Reply::OK));
    cluster.kill(0);
    std::fs::remove_dir_all(cluster.dir(0)).expect("delete the directory");
    assert!(restore(&cluster, "n1").contains("has the data of a cluster"));
    cluster.start_node(0);
    cluster.wait_until_caught_up(0);
    has_value(&cluster, "new");
}

#[test]
fn a_witness_that_outlives_all_data_prevents_a_second_restore() {
    let source = Cluster::single_node();
    let backup = source.file().with_file_name("backup");
    let backup = backup.to_str().expect("a plain path");
    assert_eq!(source.call(0, &["SET", "key", "old"]).expect("a reply"), Reply::OK);
    printed(arakoon(&["backup", "--to", backup], source.file()));

    let mut cluster = Cluster::stopped(3, "");
    cluster.set_each_node_settings(&["", "", "role = \"witness\""]);
    let restore = |cluster: &Cluster| {
        let arguments = ["restore", "--from", backup, "--node", "n1", "--first-start"];
        printed(arakoon(&arguments, cluster.file()))
    };
    (1..3).for_each(|node| cluster.start_node(node));
    assert!(restore(&cluster).contains("Restored 1 "));
    cluster.start_node(0);
    eventually("the witness knows the cluster", || {
        cluster.dir(2).join("cluster").exists().then_some(())
    });

    for node in 0..2 {
        cluster.kill(node);
        std::fs::remove_dir_all(cluster.dir(node)).expect("delete the directory");
    }
    let text = restore(&cluster);
    assert!(text.contains("Nothing was restored, because the witness n3"), "{text}");
}

#[test]
fn a_voter_stays_until_its_successor_has_a_vote() {
    let mut cluster = Cluster::start();
    let new = cluster.reserve_node();
    let (four, swapped) = (config_of(&cluster, &[0, 1, 2, new]), config_of(&cluster, &[0, 1, new]));
    member(&cluster, &["sync", &four]);
    let error = refusal(&cluster, &["sync", &swapped, "--yes"]);
    assert!(error.contains("removes n3, but n4 has no vote yet"), "{error}");

    use_config(&mut cluster, new, &four, &[]);
    cluster.start_node(new);
    wait_for_members(&cluster, &FOUR);
    member(&cluster, &["sync", &swapped, "--yes"]);
    assert!(cluster.wait_for_exit(2).success());
}
