//! All nodes at once.

use std::net::TcpStream;
use std::time::{Duration, Instant};

use resp::Reply;
use test_support::{Cluster, eventually};

use crate::load::Load;

#[test]
fn all_killed_at_once_lose_nothing_acknowledged() {
    let mut cluster = Cluster::start();
    let load = Load::start(&cluster);
    load.wait_for(1000);
    cluster.kill_all();
    let written = load.stop();
    cluster.start_all();
    cluster.wait_until_healthy();
    written.check(&cluster);
}

#[test]
fn all_killed_at_once_lose_nothing_when_every_engine_is_deleted() {
    let mut cluster = Cluster::start();
    let load = Load::start(&cluster);
    load.wait_for(1000);
    cluster.kill_all();
    let written = load.stop();
    for seat in 0..3 {
        std::fs::remove_dir_all(cluster.dir(seat).join("store")).expect("it is there");
    }
    cluster.start_all();
    cluster.wait_until_healthy();
    written.check(&cluster);
}

#[test]
fn what_a_kill_leaves_of_the_store_does_no_harm() {
    let mut cluster = Cluster::start();
    let load = Load::start(&cluster);
    load.wait_for(1000);
    cluster.kill_all();
    let written = load.stop();
    for seat in 0..3 {
        let dir = cluster.dir(seat);
        // Half a drain journal, a file of spilled rows, and half a snapshot of sled's.
        std::fs::create_dir_all(dir.join("spill")).expect("it can be made");
        for file in ["store.journal", "spill/0", "store/snap.0000000000000000.generating"] {
            std::fs::write(dir.join(file), b"ARKDRAIN\x01 left behind").expect("it is written");
        }
    }
    cluster.start_all();
    cluster.wait_until_healthy();
    written.check(&cluster);
}

#[test]
fn all_stopped_in_order_lose_nothing_and_are_back_at_once() {
    let mut cluster = Cluster::start();
    let load = Load::start(&cluster);
    load.wait_for(1000);
    for exit in cluster.stop_all() {
        assert!(exit.success(), "a stop in order is a success, not {exit}");
    }
    let written = load.stop();
    let started_at = Instant::now();
    cluster.start_all();
    cluster.master();
    let took = started_at.elapsed();
    cluster.wait_until_healthy();
    written.check(&cluster);
    eprintln!("a master {took:?} after three nodes were started");
    assert!(took < Duration::from_secs(5), "{took:?} until there was a master");
}

#[test]
fn a_node_that_is_not_open_yet_stops_at_once() {
    let mut cluster = Cluster::start();
    cluster.stop_all();
    for _ in 0..5 {
        cluster.start_node(0);
        // From then on it answers LOADING, and opens its data.
        eventually("it listens", || TcpStream::connect(cluster.address(0)).ok());
        assert!(cluster.stop(0).success(), "{}", cluster.log(0));
    }
}

/// A service manager may give a node less time than its store takes to be rebuilt.
#[test]
fn a_store_that_is_rebuilt_goes_on_after_a_stop() {
    let mut cluster = Cluster::single_node();
    let value = "x".repeat(100);
    for thousand in 0..100 {
        let keys: Vec<String> = (0..1000).map(|key| format!("{thousand}:{key}")).collect();
        let pairs = keys.iter().flat_map(|key| [key.as_str(), &value]);
        let command: Vec<&str> = ["MSET"].into_iter().chain(pairs).collect();
        assert_eq!(cluster.call(0, &command).expect("it answers"), Reply::OK);
    }
    cluster.call(0, &["SAVE"]).expect("a head is written");
    cluster.stop(0);
    let stopped = "shutting down after saving the progress";
    // A quick machine may be done before the signal comes.
    eventually("a stop while the store is rebuilt", || {
        std::fs::remove_dir_all(cluster.dir(0).join("store")).expect("it is there");
        let before = cluster.log(0).matches("rebuilds the store").count();
        cluster.start_node(0);
        eventually("the store is rebuilt", || {
            (cluster.log(0).matches("rebuilds the store").count() > before).then_some(())
        });
        assert!(cluster.stop(0).success(), "{}", cluster.log(0));
        cluster.log(0).contains(stopped).then_some(())
    });
    cluster.start_node(0);
    cluster.wait_until_healthy();
    assert!(cluster.log(0).contains("goes on where the last start was stopped"));
    assert_eq!(cluster.call(0, &["DBSIZE"]).expect("it answers"), Reply::Integer(100_000));
    for key in ["0:0", "50:500", "99:999"] {
        assert_eq!(cluster.call(0, &["GET", key]).expect("it answers"), Reply::bulk(value.clone()));
    }
}
