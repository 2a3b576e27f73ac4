//! `/livez`, `/readyz` and `/master` on real nodes.

use std::process::Command;

use rustix::fs::{CWD, Mode, mkfifoat};
use test_support::{Cluster, NodeConfig, eventually, free_ports, program, run};

use super::{get, passes, stopped, wait_for};

fn wait_until_all_are_ready(cluster: &Cluster) {
    eventually("all nodes are ready", || {
        (0..3).all(|it| passes(cluster, it, "/readyz")).then_some(())
    });
}

#[test]
fn without_a_quorum_a_node_is_alive_but_neither_ready_nor_master() {
    let mut cluster = stopped("", &[""; 3]);
    cluster.start_node(0);
    wait_for(&cluster, 0, "/readyz", 503, "waits for its cluster");
    assert!(passes(&cluster, 0, "/livez"));
    wait_for(&cluster, 0, "/", 503, "does not know the cluster's users");
    (1..3).for_each(|node| cluster.start_node(node));
    wait_until_all_are_ready(&cluster);
    let master = eventually("exactly one node passes /master", || {
        let masters: Vec<usize> = (0..3).filter(|it| passes(&cluster, *it, "/master")).collect();
        (masters.len() == 1 && cluster.master_now() == Some(masters[0])).then(|| masters[0])
    });
    (0..3).filter(|node| *node != master).for_each(|node| cluster.kill(node));
    wait_for(&cluster, master, "/master", 503, "");
    wait_for(&cluster, master, "/readyz", 503, "");
    assert!(passes(&cluster, master, "/livez"));
    wait_for(&cluster, master, "/metrics", 200, "\narakoon_master 0");
}

#[test]
fn replicas_that_could_not_elect_a_master_together_are_not_ready() {
    let mut cluster = stopped("lease = \"2s\"", &[""; 3]);
    cluster.start_all();
    wait_until_all_are_ready(&cluster);
    let [one, other] = [1, 2].map(|it| (cluster.master() + it) % 3);
    let text = std::fs::read_to_string(cluster.file()).expect("read the config");
    let text = text.replace(cluster.peer_address(other), &format!("127.0.0.1:{}", free_ports(1)));
    let file = cluster.file().with_file_name("wrong-address.toml").display().to_string();
    std::fs::write(&file, text).expect("write the config");
    assert!(cluster.stop(one).success());
    cluster.set_arguments(one, &["--config", &file, "--node", &NodeConfig::name_of(one)]);
    cluster.start_node(one);
    for node in [one, other] {
        wait_for(&cluster, node, "/readyz", 503, "no connection to another running voter");
    }
    cluster.kill(other);
    wait_for(&cluster, one, "/readyz", 200, "replica");
}

#[test]
fn a_loading_node_is_alive_and_nothing_else() {
    let mut cluster = stopped("", &[""]);
    // Nothing writes to this pipe, so the node stays in loading as if its disk hung.
    let log = cluster.dir(0).join("log");
    std::fs::create_dir_all(&log).expect("create the directory");
    mkfifoat(CWD, log.join("store.trust"), Mode::RWXU).expect("create the pipe");
    cluster.start_node(0);
    wait_for(&cluster, 0, "/livez", 200, "loading");
    for path in ["/readyz", "/master", "/metrics", "/"] {
        wait_for(&cluster, 0, path, 503, "loading");
    }
}

#[test]
fn witnesses_and_learners_become_ready_and_appear_on_the_page() {
    let mut cluster = stopped("", &["", "", "role = \"witness\""]);
    cluster.start_all();
    wait_for(&cluster, 2, "/readyz", 200, "witness");
    let metrics = wait_for(&cluster, 2, "/metrics", 200, "role=\"witness\"");
    assert!(!metrics.contains("127.0.0.1"), "{metrics}");
    assert_eq!(get(&cluster.http_address(2), "/status.json").map(|it| it.status), Some(403));

    let learner = cluster.reserve_node();
    let (name, master) =
        (NodeConfig::name_of(learner), cluster.address(cluster.master()).to_owned());
    let addresses = ["--client", cluster.address(learner), "--peer", cluster.peer_address(learner)];
    let add = ["member", "add", &name, "--role", "learner", "--connect", &master];
    let added = run(Command::new(program()).args(add).args(addresses));
    assert!(added.status.success(), "{added:?}");
    let (dir, http) = (cluster.dir(learner).display().to_string(), cluster.http_address(learner));
    cluster.set_arguments(
        learner,
        &["--join", &master, "--node", &name, "--dir", &dir, "--http", &http],
    );
    cluster.start_node(learner);
    wait_for(&cluster, learner, "/readyz", 200, "learner");
    // No config lists the learner's page, so only its own report can name it.
    wait_for(&cluster, 0, "/status.json", 200, &format!("\"page_url\":\"http://{http}/\""));
    wait_for(&cluster, learner, "/status.json", 200, "\"state\":\"witness\"");
}
