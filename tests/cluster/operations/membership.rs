//! Who belongs to a cluster is decided by its data, not by what a config file says today.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use resp::Reply;
use tempfile::TempDir;
use test_support::{Client, Cluster, eventually, program, run};

/// The config with the nodes that `order` names, in that order, each once.
fn with_nodes(cluster: &Cluster, order: &[usize]) -> String {
    let text = std::fs::read_to_string(cluster.file()).expect("it is there");
    let mut parts = text.split("[[node]]");
    let head = parts.next().expect("there is always a first part").to_owned();
    let nodes: Vec<&str> = parts.collect();
    order.iter().fold(head, |text, seat| text + "[[node]]" + nodes[*seat])
}

fn write_config(cluster: &Cluster, text: &str) {
    std::fs::write(cluster.file(), text).expect("it can be written");
}

fn copy(from: &Path, to: &Path) {
    let copied = run(Command::new("cp").arg("-a").arg(from).arg(to));
    assert!(copied.status.success(), "{copied:?}");
}

/// Each file of the directory that says which cluster it belongs to is there.
fn wait_until_known(cluster: &Cluster) {
    for seat in 0..cluster.addresses().len() {
        eventually("the directory says whose it is", || {
            cluster.dir(seat).join("cluster").exists().then_some(())
        });
    }
}

#[test]
fn a_config_that_lists_other_nodes_is_refused_with_both_lists() {
    let mut cluster = Cluster::start();
    wait_until_known(&cluster);
    let whole = with_nodes(&cluster, &[0, 1, 2]);
    let lone = cluster.replica();
    cluster.stop(lone);
    for listed in [vec![lone], vec![lone, (lone + 1) % 3]] {
        write_config(&cluster, &with_nodes(&cluster, &listed));
        let (exit, told) = cluster.refuses_to_start(lone);
        assert!(!exit.success(), "{told}");
        let names: Vec<String> = (0..3).filter(|seat| listed.contains(seat)).map(name).collect();
        let expected = format!("but the config lists {};", names.join(", "));
        assert!(told.contains("of the nodes n1, n2, n3,") && told.contains(&expected), "{told}");
        write_config(&cluster, &whole);
    }
    cluster.start_node(lone);
    cluster.wait_until_caught_up(lone);
}

fn name(seat: usize) -> String {
    format!("n{}", seat + 1)
}

#[test]
fn the_order_of_the_nodes_may_change_also_for_one_that_lost_its_disk() {
    let mut cluster = Cluster::start();
    wait_until_known(&cluster);
    let master = cluster.master();
    assert_eq!(cluster.redis_cli(master, &["set", "a", "1"]), "OK");
    write_config(&cluster, &with_nodes(&cluster, &[2, 0, 1]));
    for seat in 0..3 {
        cluster.stop(seat);
        if seat == 1 {
            std::fs::remove_dir_all(cluster.dir(seat)).expect("it can be removed");
        }
        cluster.start_node(seat);
        cluster.wait_until_caught_up(seat);
    }
    assert_eq!(cluster.redis_cli(cluster.master(), &["get", "a"]), "1");
}

#[test]
fn a_directory_of_another_cluster_answers_nothing_and_says_why() {
    let mut cluster = Cluster::start();
    wait_until_known(&cluster);
    assert_eq!(cluster.redis_cli(cluster.master(), &["set", "a", "of the first"]), "OK");
    cluster.wait_until_healthy();
    cluster.stop_all();
    let kept = TempDir::new().expect("a directory");
    copy(cluster.dir(2), &kept.path().join("n3"));
    (0..3).for_each(|seat| std::fs::remove_dir_all(cluster.dir(seat)).expect("it can be removed"));
    // The same config, and so the same id and names: another cluster all the same.
    cluster.start_all();
    cluster.wait_until_healthy();
    wait_until_known(&cluster);
    cluster.stop(2);
    std::fs::remove_dir_all(cluster.dir(2)).expect("it can be removed");
    copy(&kept.path().join("n3"), cluster.dir(2));
    cluster.start_node(2);

    let trouble = eventually("n3 says what is wrong", || {
        let report = cluster.report(2)?;
        let told = report.text("trouble").contains("another cluster");
        (told && report.text("part") == "leaderless").then(|| report.text("trouble").to_owned())
    });
    assert!(trouble.starts_with("follows no master: "), "{trouble}");
    let mut client =
        Client::connect(cluster.address(2), Duration::from_secs(5)).expect("it listens");
    assert_eq!(client.call(&["READONLY"]).expect("an answer"), Reply::OK);
    let Reply::Error(text) = client.call(&["GET", "a"]).expect("an answer") else {
        panic!("answered from data of another cluster")
    };
    assert!(text.starts_with("LOADING "), "{text}");
    eventually("the log says it, too", || cluster.log(2).contains(&trouble).then_some(()));
    assert!(cluster.master_now().is_some(), "the others go on");
}

#[test]
fn nodes_that_wait_for_their_cluster_say_for_whom() {
    let mut cluster = Cluster::start();
    cluster.stop_all();
    (0..3).for_each(|seat| std::fs::remove_dir_all(cluster.dir(seat)).expect("it can be removed"));
    cluster.start_node(0);
    cluster.start_node(2);
    eventually("n1 names n2 alone", || {
        let report = cluster.report(0)?;
        report.text("trouble").starts_with("waits for n2: ").then_some(())
    });
    eventually("the log says it, too", || cluster.log(2).contains("waits for n2: ").then_some(()));
    cluster.start_node(1);
    cluster.wait_until_healthy();
}

/// Three racks, one node each; one is gone.
#[test]
fn a_zone_without_a_node_is_named_wherever_one_looks() {
    let mut cluster = Cluster::start();
    let mut text = String::new();
    for line in with_nodes(&cluster, &[0, 1, 2]).lines() {
        text += &format!("{line}\n");
        if let Some(name) = line.strip_prefix("name = \"n") {
            text += &format!("zone = \"rack{}\n", name);
        }
    }
    cluster.stop_all();
    write_config(&cluster, &text);
    cluster.start_all();
    cluster.wait_until_healthy();
    let master = cluster.master();
    assert_eq!(cluster.redis_cli(master, &["set", "a", "1"]), "OK");
    let dead = cluster.replica();
    let rack = format!("rack{}", dead + 1);
    cluster.kill(dead);
    let refused = eventually("updates are refused at once", || {
        let answer = cluster.redis_cli(master, &["set", "a", "2"]);
        answer.starts_with("NOREPLICAS ").then_some(answer)
    });
    assert!(refused.contains(&rack), "{refused}");
    assert_eq!(cluster.redis_cli(master, &["get", "a"]), "1", "reads go on");
    let other = (0..3).find(|seat| *seat != master && *seat != dead).expect("a third");
    for seat in [master, other] {
        eventually("every node has heard", || {
            cluster.report(seat)?.text("trouble").contains(&rack).then_some(())
        });
        let info = cluster.redis_cli(seat, &["cluster", "info"]);
        assert!(info.starts_with("cluster_state:fail"), "{info}");
    }
    let status = run(Command::new(program()).args(["status", "--config"]).arg(cluster.file()));
    assert!(!status.status.success());
    assert!(String::from_utf8_lossy(&status.stdout).contains(&rack), "{status:?}");
    cluster.start_node(dead);
    eventually("updates are taken again", || {
        (cluster.redis_cli(cluster.master_now()?, &["set", "a", "3"]) == "OK").then_some(())
    });
}

/// Whether `arakoon recover` has done it, and what it said.
fn recover_n3(cluster: &Cluster, arguments: &[&str]) -> (bool, String) {
    let command = ["recover", "--node", "n3", "--config"];
    let output = run(Command::new(program()).args(command).arg(cluster.file()).args(arguments));
    let told = [output.stdout, output.stderr].concat();
    (output.status.success(), String::from_utf8_lossy(&told).into_owned())
}

/// The example of docs/operations.md: n1 and n2 are lost for good, with their disks.
#[test]
fn one_node_that_is_left_becomes_the_start_of_a_new_cluster() {
    let mut cluster = Cluster::start();
    wait_until_known(&cluster);
    assert_eq!(cluster.redis_cli(cluster.master(), &["set", "a", "1"]), "OK");
    cluster.wait_until_healthy();
    let (done, told) = recover_n3(&cluster, &["--yes"]);
    assert!(!done && told.contains("nothing to recover"), "{told}");

    let old: PathBuf = cluster.dir(0).with_file_name("old-n1");
    cluster.kill_all();
    std::fs::rename(cluster.dir(0), &old).expect("it can be renamed");
    std::fs::remove_dir_all(cluster.dir(1)).expect("it can be removed");
    let (done, told) = recover_n3(&cluster, &[]);
    assert!(!done && told.contains("Lost is") && told.contains("Nothing was changed"), "{told}");
    let (done, told) = recover_n3(&cluster, &["--yes"]);
    assert!(done && told.contains("start of a new cluster of n1, n2, n3"), "{told}");
    cluster.start_all();
    cluster.wait_until_healthy();
    let master = cluster.master();
    assert_eq!(cluster.redis_cli(master, &["get", "a"]), "1");
    assert_eq!(cluster.redis_cli(master, &["set", "a", "2"]), "OK");

    // n1's old disk turns up again.
    cluster.stop(0);
    std::fs::remove_dir_all(cluster.dir(0)).expect("it can be removed");
    std::fs::rename(&old, cluster.dir(0)).expect("it can be renamed");
    cluster.start_node(0);
    eventually("it is refused", || {
        cluster.report(0)?.text("trouble").contains("another cluster").then_some(())
    });
}
