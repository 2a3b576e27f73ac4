//! A node is ready once it has replayed its log, and replies LOADING until then.

use resp::Reply;
use test_support::{Client, Cluster, WAIT_TIMEOUT, eventually, text};

use super::service::Manager;

/// Applying this script takes some milliseconds.
const SLOW_WRITE: &str = "redis.call('incr', 'count') for i = 1, 3e6 do end";
const WRITES: i64 = 60;

/// Leaves all nodes stopped, with a log whose replay takes a while.
fn prepare_replay(cluster: &mut Cluster, nodes: usize) {
    let master = cluster.master();
    for _ in 0..WRITES {
        assert_eq!(cluster.call(master, &["EVAL", SLOW_WRITE, "0"]).expect("a reply"), Reply::Null);
    }
    // The log records a chosen index with the next entry.
    for _ in 0..3 {
        cluster.call(master, &["INCR", "other"]).expect("a reply");
    }
    (0..nodes).for_each(|node| cluster.wait_until_caught_up(node));
    cluster.stop_all();
    std::fs::remove_dir_all(cluster.dir(0).join("store")).expect("remove the store");
}

#[test]
fn a_single_node_serves_as_soon_as_it_is_ready() {
    let mut cluster = Cluster::stopped(1, "lease = \"10s\"");
    for start in 1..=5 {
        Manager::start_node(&mut cluster, 0).read_until("READY=1");
        assert_eq!(cluster.call(0, &["INCR", "starts"]).expect("a reply"), Reply::Integer(start));
        cluster.stop(0);
    }
}

#[test]
fn a_single_node_replies_loading_throughout_its_replay() {
    let mut cluster = Cluster::stopped(1, "lease = \"10s\"");
    let (port, dir) = (cluster.port(0).to_owned(), cluster.dir(0).display().to_string());
    cluster.set_arguments(0, &["--port", &port, "--dir", &dir]);
    cluster.start_node(0);
    prepare_replay(&mut cluster, 1);
    // A password is applied after the replay, and before any client is served.
    for password in [&[][..], &["--pass", "secret"]] {
        cluster.set_arguments(0, &[&["--port", &port, "--dir", &dir], password].concat());
        cluster.start_node(0);
        let (mut refusals, mut has_shown_progress) = (0, false);
        let count = eventually("the node serves", || {
            let mut client = Client::connect(cluster.address(0), WAIT_TIMEOUT).ok()?;
            let commands = [vec!["AUTH", "secret"], vec!["INFO"], vec!["GET", "count"]];
            let replies = client.pipeline(&commands).ok()?;
            has_shown_progress |= text::of(&replies[1]).contains("replay_left_entries:");
            let is_refused = matches!(&replies[2], Reply::Error(it) if it.starts_with("LOADING"));
            refusals += u32::from(is_refused);
            (!is_refused).then(|| replies[2].clone())
        });
        assert_eq!(count, Reply::bulk(WRITES.to_string()));
        assert!(refusals > 3, "clients have waited without a reply");
        assert!(has_shown_progress || !password.is_empty());
        cluster.stop(0);
        std::fs::remove_dir_all(cluster.dir(0).join("store")).expect("remove the store");
    }
}

#[test]
fn a_member_is_ready_after_its_replay_although_the_others_are_down() {
    let mut cluster = Cluster::start_with("lease = \"3s\"");
    prepare_replay(&mut cluster, 3);
    Manager::start_node(&mut cluster, 0).read_until("READY=1");
    let report = cluster.report(0).expect("a report");
    assert!(report.number("applied_index") > Some(WRITES as u64), "the log is not replayed");
    assert!(!report.has("replay_left_entries"));
    let mut client = Client::connect(cluster.address(0), WAIT_TIMEOUT).expect("connect");
    let reply = text::of(&client.call(&["GET", "count"]).expect("a reply"));
    assert!(reply.starts_with("-CLUSTERDOWN"), "{reply}");
}
