//! A node whose store has silently lost a key.

use arakoon::store::{Engine, EngineRows, FjallEngine};
use bytes::Bytes;
use test_support::{Cluster, eventually};

use crate::http::{self, wait_for};
use crate::tools::arakoon;

/// The node that uses fjall.
const DAMAGED: usize = 1;

/// Starts a cluster whose master lacks the key `lost`.
fn with_damaged_master() -> Cluster {
    let mut cluster = http::stopped("", &[""; 3]);
    cluster.start_all();
    cluster.wait_until_healthy();
    assert_eq!(cluster.redis_cli(cluster.master(), &["SET", "lost", "found"]), "OK");
    cluster.wait_until_caught_up(DAMAGED);
    cluster.stop(DAMAGED);
    let engine = FjallEngine::open(cluster.dir(DAMAGED).join("store"), 1 << 20).expect("open");
    let mut rows = Vec::new();
    let mut collect = |row: &[u8], _| {
        rows.extend(row.ends_with(b"lost").then(|| (Bytes::copy_from_slice(row), None)));
        true
    };
    engine.scan(&[], None, false, &mut collect).expect("scan");
    engine.apply(&rows).and_then(|()| engine.close()).expect("delete the row");
    cluster.start_node(DAMAGED);
    lead(&cluster);
    assert_eq!(cluster.redis_cli(DAMAGED, &["EXISTS", "lost"]), "0");
    cluster
}

fn lead(cluster: &Cluster) {
    (0..3).for_each(|node| drop(wait_for(cluster, node, "/readyz", 200, "")));
    arakoon(cluster, "failover --config cluster.toml --to n2").succeeds_with(&[]);
}

fn assert_is_repaired(cluster: &mut Cluster) {
    wait_for(cluster, DAMAGED, "/metrics", 200, "arakoon_divergences_total 1");
    (0..3).for_each(|node| drop(wait_for(cluster, node, "/metrics", 200, "snapshot_mismatch 0")));
    assert!(cluster.log(DAMAGED).contains("its data differs from the majority's"));
    let evidence = std::fs::read_dir(cluster.dir(DAMAGED).join("diverged")).expect("list");
    let mut names: Vec<_> = evidence.map(|it| it.expect("list").file_name()).collect();
    names.sort();
    let starts: Vec<_> = names.iter().map(|name| &name.to_str().expect("text")[..3]).collect();
    assert_eq!(starts, ["has", "maj", "own"]);
    // No snapshot with the wrong data is left to rebuild from.
    cluster.kill(DAMAGED);
    std::fs::remove_dir_all(cluster.dir(DAMAGED).join("store")).expect("remove the store");
    cluster.start_node(DAMAGED);
    lead(cluster);
    assert_eq!(cluster.redis_cli(DAMAGED, &["GET", "lost"]), "found");
    arakoon(cluster, "status --config cluster.toml").succeeds_with(&[]);
}

#[test]
fn a_master_with_differing_data_steps_down_and_is_repaired() {
    let mut cluster = with_damaged_master();
    cluster.redis_cli(DAMAGED, &["BGSAVE"]);
    assert_is_repaired(&mut cluster);
}

#[test]
fn two_nodes_that_differ_wait_for_the_third() {
    let mut cluster = with_damaged_master();
    cluster.stop(2);
    assert_eq!(cluster.redis_cli(DAMAGED, &["SAVE"]), "OK");
    eventually("the mismatch is reported", || {
        cluster.report(DAMAGED).filter(|report| !report.text("head_mismatch").is_empty())
    });
    arakoon(&cluster, "status --config cluster.toml").fails_with(&["SNAPSHOT MISMATCH"]);
    assert!(!cluster.dir(0).join("diverged").exists() && cluster.master() == DAMAGED);
    cluster.start_node(2);
    assert_is_repaired(&mut cluster);
}
