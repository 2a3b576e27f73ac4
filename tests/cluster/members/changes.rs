//! Tests that members are added, replaced and removed under load.

use std::process::Command;
use std::time::{Duration, Instant};

use resp::Reply;
use tempfile::TempDir;
use test_support::{Cluster, NodeConfig, TLS_REQUIRED, eventually, program, run};

use super::{join, member, refusal, remove, wait_for_members};
use crate::load::Load;

#[test]
fn a_standalone_node_grows_to_five_and_shrinks_to_another_single_node() {
    let mut cluster = Cluster::stopped(1, "");
    let (port, dir) = (cluster.port(0).to_owned(), cluster.dir(0).display().to_string());
    cluster.set_arguments(0, &["--port", &port, "--dir", &dir]);
    cluster.start_node(0);
    cluster.wait_until_healthy();
    let first = cluster.report(0).expect("the node runs").text("node").to_owned();
    let new: Vec<usize> = (0..4).map(|_| cluster.reserve_node()).collect();
    let add = ["add", "n2", "--client", cluster.address(1), "--peer", cluster.peer_address(1)];
    assert!(refusal(&cluster, &add).contains("`arakoon init --from`"));
    let id = cluster.report(0).expect("the node runs").text("cluster_id").to_owned();
    cluster.stop(0);
    cluster.set_id(&id);
    let file = cluster.file().display().to_string();
    cluster.set_arguments(0, &["--config", &file, "--node", &first]);
    cluster.start_node(0);
    cluster.wait_until_caught_up(0);
    cluster.allow_growth(1);
    let load = Load::start(&cluster);
    for node in new {
        load.wait_for(50);
        join(&mut cluster, node, &["add"], &[], &[]);
        cluster.wait_until_caught_up(node);
    }
    let others = ["n2 voter active", "n3 voter active", "n4 voter active", "n5 voter active"];
    wait_for_members(&cluster, &[&[&*format!("{first} voter active")], &others[..]].concat());

    // Five voters tolerate two failures, and every node keeps the members across a restart.
    cluster.kill(0);
    cluster.kill(1);
    load.wait_for(50);
    (2..5).for_each(|node| cluster.kill(node));
    cluster.start_all();
    cluster.wait_until_healthy();

    remove(&mut cluster, 0, &first);
    for _ in 0..3 {
        load.wait_for(50);
        let master = cluster.master();
        remove(&mut cluster, master, &NodeConfig::name_of(master));
    }
    load.wait_for(50);
    let last = NodeConfig::name_of(cluster.master());
    wait_for_members(&cluster, &[&format!("{last} voter active")]);
    assert!(refusal(&cluster, &["remove", &last, "--yes"]).contains("no voter with data"));
    load.stop().check(&cluster);
}

#[test]
fn all_three_machines_are_replaced_under_load() {
    let mut cluster = Cluster::start();
    let new: Vec<usize> = (0..3).map(|_| cluster.reserve_node()).collect();
    let load = Load::start(&cluster);
    load.wait_for(200);
    let mut moments = Vec::new();
    for (old, new) in new.into_iter().enumerate() {
        moments.push(Instant::now());
        join(&mut cluster, new, &["replace", &NodeConfig::name_of(old)], &[], &[]);
        assert!(cluster.wait_for_exit(old).success());
        load.wait_for(100);
    }
    wait_for_members(&cluster, &["n4 voter active", "n5 voter active", "n6 voter active"]);
    let written = load.stop();
    written.check(&cluster);
    let (median, longest) = written.gaps_after(&moments);
    eprintln!("the longest pause of a replacement: median {median:?}, maximum {longest:?}");
    // One slow sync of a shared disk can exceed the limit, so it applies to the median.
    assert!(median < Duration::from_secs(1), "{median:?}");

    let Reply::Bulk(nodes) = cluster.call(3, &["CLUSTER", "NODES"]).expect("a reply") else {
        panic!("CLUSTER NODES returns a string")
    };
    let nodes = String::from_utf8_lossy(&nodes).into_owned();
    let is_listed = |node: usize| nodes.contains(&format!("{}@", cluster.address(node)));
    assert_eq!((0..6).filter(|node| is_listed(*node)).collect::<Vec<_>>(), [3, 4, 5], "{nodes}");
}

/// A successor that cannot campaign yet would leave the cluster without a master for half a lease.
#[test]
fn a_replaced_master_hands_over_to_a_member_that_can_campaign() {
    let mut cluster =
        Cluster::start_in(TempDir::new().expect("create a directory"), 1, "lease = \"4s\"");
    let new = cluster.reserve_node();
    let load = Load::start(&cluster);
    load.wait_for(50);
    let from = Instant::now();
    join(&mut cluster, new, &["replace", "n1"], &[], &[]);
    assert!(cluster.wait_for_exit(0).success());
    load.wait_for(50);
    let written = load.stop();
    written.check(&cluster);
    let pause = written.longest_gap(from, Instant::now());
    assert!(pause < Duration::from_secs(2), "{pause:?}");
}

#[test]
fn a_node_that_was_removed_while_it_was_down_exits_and_disturbs_nothing() {
    let mut cluster = Cluster::start();
    let (master, absent) = (cluster.master(), cluster.replica());
    let other = 3 - master - absent;
    cluster.kill(absent);
    eventually("the master misses the node", || {
        member(&cluster, &["list"]).contains("does not respond").then_some(())
    });
    let error = refusal(&cluster, &["remove", &NodeConfig::name_of(other), "--yes"]);
    assert!(error.contains("quorum"), "{error}");
    let error = refusal(&cluster, &["remove", &NodeConfig::name_of(absent)]);
    assert!(error.contains("--yes"), "{error}");

    member(&cluster, &["remove", &NodeConfig::name_of(absent), "--yes"]);
    let ballot = |cluster: &Cluster| cluster.report(master).map(|it| it.text("ballot").to_owned());
    let before = ballot(&cluster);
    cluster.start_node(absent);
    assert!(cluster.wait_for_exit(absent).success());
    assert!(cluster.log(absent).contains("has been removed"));
    assert_eq!(ballot(&cluster), before);
}

#[test]
fn a_learner_joins_from_a_snapshot_with_users_and_tls_and_is_promoted() {
    let small_log = "snapshot_every = \"64KiB\"\nlog_segment = \"64KiB\"\nlog_keep = \"0B\"\n";
    let mut cluster = Cluster::start_tls(3, &format!("{small_log}{TLS_REQUIRED}"));
    let master = cluster.master();
    assert_eq!(
        cluster.call(master, &["CONFIG", "SET", "requirepass", "secret"]).ok(),
        Some(Reply::OK)
    );
    cluster.set_access(cluster.tls_access().with_login("default", "secret"));
    let value = "v".repeat(10_000);
    eventually("the master has compacted its log", || {
        cluster.call(cluster.master(), &["SET", "large", &value]).ok()?;
        (cluster.report(cluster.master())?.number("log_base_index")? > 0).then_some(())
    });
    let new = cluster.reserve_node();
    let load = Load::start(&cluster);
    cluster.tls_init(&["--new-node", "n4", "--host", "127.0.0.1"]);
    std::fs::write(cluster.tls_file("password.txt"), "secret\r\n").expect("write the password");
    let tls = cluster.tls_file("").display().to_string();
    join(&mut cluster, new, &["add"], &["--role", "learner"], &[("n4-files", &tls)]);
    let voters = ["n1 voter active", "n2 voter active", "n3 voter active"];
    wait_for_members(&cluster, &[&voters[..], &["n4 learner active"]].concat());

    member(&cluster, &["promote", "n4"]);
    cluster.wait_until_caught_up(new);
    // Four voters need three, so no write succeeds without the new one.
    cluster.kill(master);
    load.wait_for(50);
    load.stop().check(&cluster);
    cluster.set_access(cluster.tls_access());
    let Ok(Reply::Error(error)) = cluster.call(new, &["AK.MEMBER", "LIST"]) else {
        panic!("the new node must ask for a password")
    };
    assert!(error.starts_with("NOAUTH"), "{error}");
}

/// Pauses the first node for four leases while it is writing, and returns the replies to requests from that time.
fn replies_after_pause(cluster: &Cluster) -> Vec<Option<Reply>> {
    let requests: [&[&str]; 3] = [&["SET", "a", "1"], &["SET", "b", "1"], &["GET", "missing"]];
    let mut clients = requests.map(|_| cluster.connect(0).expect("connect"));
    clients.iter_mut().for_each(|client| client.set_timeout(test_support::WAIT_TIMEOUT));
    clients[0].call(&["PING"]).expect("a reply");
    clients[0].send(requests[0]).expect("send");
    cluster.stall(0);
    (1..3).for_each(|at| clients[at].send(requests[at]).expect("send"));
    std::thread::sleep(Duration::from_secs(2));
    cluster.resume(0);
    clients.iter_mut().map(|client| client.receive().ok()).collect()
}

#[test]
fn only_a_single_voter_serves_without_the_others_after_a_pause() {
    let mut cluster = Cluster::single_node();
    let served = [Reply::OK, Reply::OK, Reply::Null].map(Some);
    cluster.wait_until_healthy();
    assert_eq!(replies_after_pause(&cluster), served);

    let new = cluster.reserve_node();
    join(&mut cluster, new, &["add"], &[], &[]);
    wait_for_members(&cluster, &["n1 voter active", "n2 voter active"]);
    cluster.stall(new);
    let replies = replies_after_pause(&cluster);
    assert!(replies.iter().flatten().all(|it| matches!(it, Reply::Error(_))), "{replies:?}");

    cluster.resume(new);
    cluster.wait_until_healthy();
    remove(&mut cluster, new, "n2");
    assert_eq!(replies_after_pause(&cluster), served);
}

#[test]
fn a_node_that_would_start_alone_on_an_empty_directory_has_no_other_members() {
    let mut cluster = Cluster::single_node();
    let new = cluster.reserve_node();
    let addresses = ["n2", "--client", cluster.address(new), "--peer", cluster.peer_address(new)];
    for change in [&["add"][..], &["add", "--role", "learner"], &["replace", "n1"]] {
        let error = refusal(&cluster, &[change, &addresses].concat());
        assert!(error.contains("second cluster") && error.contains("--rejoin"), "{error}");
    }
    join(&mut cluster, new, &["add"], &[], &[]);
    wait_for_members(&cluster, &["n1 voter active", "n2 voter active"]);

    cluster.stop(0);
    cluster.list_only_first_node();
    let (_, error) = cluster.refuses_to_start(0);
    let (_, advice) = error.split_once("or with: ").unwrap_or_else(|| panic!("{error}"));
    cluster.set_arguments(0, &advice.split_whitespace().collect::<Vec<_>>());
    cluster.start_node(0);
    cluster.wait_until_healthy();
}

#[test]
fn invalid_changes_are_refused_with_their_reason() {
    let mut cluster = Cluster::single_node();
    let new = cluster.reserve_node();
    cluster.allow_growth(new);
    let add = |name: &'static str, client: &'static str| {
        ["add", name, "--client", client, "--peer", "127.0.0.1:2"]
    };
    for (arguments, reason) in [
        (&add("n1", "127.0.0.1:1")[..], "n1"),
        (&add("a b", "127.0.0.1:1"), "name"),
        (&add("n2", "no-port"), "address"),
        (&["promote", "n9"], "n9"),
        (&["remove", "n9", "--yes"], "n9"),
    ] {
        let error = refusal(&cluster, arguments);
        assert!(error.contains(reason), "{arguments:?}: {error}");
    }
    wait_for_members(&cluster, &["n1 voter active"]);
    let help = cluster.redis_cli(0, &["ak.member", "help"]);
    for subcommand in ["LIST", "ADD", "REPLACE", "UPDATE", "PROMOTE", "REMOVE", "JOIN"] {
        assert!(help.contains(&format!("\n{subcommand}")), "{help}");
    }
}

#[test]
fn a_removal_does_not_count_on_a_member_that_has_just_been_killed() {
    let mut cluster =
        Cluster::start_in(TempDir::new().expect("create a directory"), 3, "lease = \"2s\"");
    cluster.wait_until_healthy();
    let master = cluster.master();
    let (killed, other) = ((master + 1) % 3, (master + 2) % 3);
    cluster.kill(killed);
    let reply = cluster.redis_cli(master, &["ak.member", "remove", &NodeConfig::name_of(other)]);
    assert!(reply.contains("would have no quorum"), "{reply}");
    assert_eq!(cluster.redis_cli(master, &["set", "key", "value"]).trim(), "OK");
}

#[test]
fn the_directory_of_a_member_is_protected_from_a_wrong_join_and_a_needless_recovery() {
    let mut cluster = Cluster::start();
    let new = cluster.reserve_node();
    join(&mut cluster, new, &["add"], &[], &[]);
    cluster.wait_until_caught_up(new);
    cluster.stop(new);
    let (dir, contact) = (cluster.dir(new), cluster.address(cluster.master()));
    let join = ["serve", "--join", contact, "--node", "n1", "--dir"];
    let recover = ["recover", "--yes", "--node", "n4", "--config"];
    for (arguments, path, reason) in [
        (&join[..], dir.to_owned(), "n4"),
        (&recover, dir.join("node.toml"), "the config does not list it"),
    ] {
        let output = run(Command::new(program()).args(arguments).arg(path));
        let error = String::from_utf8_lossy(&output.stderr);
        assert!(!output.status.success() && error.contains(reason), "{error}");
    }
    cluster.start_node(new);
    cluster.wait_until_caught_up(new);

    // After a recovery, the node starts with its usual command, although no other member is left.
    assert_eq!(cluster.call(cluster.master(), &["SET", "key", "value"]).ok(), Some(Reply::OK));
    cluster.wait_until_caught_up(new);
    cluster.kill_all();
    let output = run(Command::new(program()).args(recover).arg(cluster.dir(new).join("node.toml")));
    assert!(output.status.success(), "{output:?}");
    cluster.start_node(new);
    assert_eq!(cluster.call(cluster.master(), &["GET", "key"]).ok(), Some(Reply::bulk("value")));
}
