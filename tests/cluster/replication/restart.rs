//! Restarting all nodes at once, and stopping a node while it starts.

use std::net::TcpStream;
use std::time::{Duration, Instant};

use resp::Reply;
use test_support::{Cluster, eventually, run_alone};

use crate::load::Load;

#[test]
fn killing_all_nodes_and_deleting_their_stores_loses_no_write() {
    let mut cluster = Cluster::start();
    let load = Load::start(&cluster);
    load.wait_for(1000);
    cluster.kill_all();
    let written = load.stop();
    for member_id in 0..3 {
        std::fs::remove_dir_all(cluster.dir(member_id).join("store")).expect("the path exists");
    }
    cluster.start_all();
    cluster.wait_until_healthy();
    written.check(&cluster);
}

#[test]
fn partial_store_files_left_by_a_kill_are_harmless() {
    let mut cluster = Cluster::start();
    let load = Load::start(&cluster);
    load.wait_for(1000);
    cluster.kill_all();
    let written = load.stop();
    for member_id in 0..3 {
        let dir = cluster.dir(member_id);
        // Leave a partial table, a partial manifest and a partial sled snapshot.
        std::fs::create_dir_all(dir.join("store/index")).expect("create the path");
        let snapshot = "store/index/snap.0000000000000000.generating";
        for file in ["store/999.table", "store/manifest.new", snapshot] {
            std::fs::write(dir.join(file), b"ARKRUNS1 left behind").expect("write the file");
        }
    }
    cluster.start_all();
    cluster.wait_until_healthy();
    written.check(&cluster);
}

#[test]
fn a_graceful_stop_of_all_nodes_loses_nothing_and_restarts_quickly() {
    run_alone();
    let mut cluster = Cluster::start();
    let load = Load::start(&cluster);
    load.wait_for(1000);
    for exit in cluster.stop_all() {
        assert!(exit.success(), "the graceful stop failed with {exit}");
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
fn a_node_that_is_still_loading_stops_gracefully() {
    let mut cluster = Cluster::start();
    cluster.stop_all();
    for _ in 0..5 {
        cluster.start_node(0);
        // The node accepts connections before its data is loaded, and replies LOADING until then.
        eventually("the node accepts connections", || TcpStream::connect(cluster.address(0)).ok());
        assert!(cluster.stop(0).success(), "{}", cluster.log(0));
    }
}

/// A service manager may stop a node before its store is rebuilt.
#[test]
fn a_store_rebuild_resumes_after_a_stop() {
    let mut cluster = Cluster::single_node();
    let value = "x".repeat(100);
    for thousand in 0..100 {
        let keys: Vec<String> = (0..1000).map(|key| format!("{thousand}:{key}")).collect();
        let pairs = keys.iter().flat_map(|key| [key.as_str(), &value]);
        let command: Vec<&str> = ["MSET"].into_iter().chain(pairs).collect();
        assert_eq!(cluster.call(0, &command).expect("a reply"), Reply::OK);
    }
    cluster.call(0, &["SAVE"]).expect("reply to SAVE");
    cluster.stop(0);
    // The signal may arrive before the rebuild has begun, in its last step, or after its end, so retry.
    eventually("a rebuild resumes after a stop", || {
        std::fs::remove_dir_all(cluster.dir(0).join("store")).expect("the path exists");
        let before = cluster.log(0).matches("rebuilding the store").count();
        cluster.start_node(0);
        eventually("the store is rebuilt", || {
            (cluster.log(0).matches("rebuilding the store").count() > before).then_some(())
        });
        assert!(cluster.stop(0).success(), "{}", cluster.log(0));
        cluster.start_node(0);
        cluster.wait_until_healthy();
        if cluster.log(0).contains("resuming the interrupted rebuild") {
            return Some(());
        }
        cluster.stop(0);
        None
    });
    assert!(cluster.log(0).contains("shutting down after saving the progress"));
    assert_eq!(cluster.call(0, &["DBSIZE"]).expect("a reply"), Reply::Integer(100_000));
    for key in ["0:0", "50:500", "99:999"] {
        assert_eq!(cluster.call(0, &["GET", key]).expect("a reply"), Reply::bulk(value.clone()));
    }
}
