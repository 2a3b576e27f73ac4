//! A Redis Cluster as the source.

use resp::Reply;
use test_support::{Cluster, eventually};

use super::{Importer, Redis, ask};

/// The hash tags of the slots 3300, 7365 and 15495, one for each shard.
const TAGS: [&str; 3] = ["{b}", "{c}", "{a}"];

/// Starts three shards, each with 20 keys and the same function library.
fn start_shards() -> Vec<Redis> {
    let start = |slots| {
        let shard = Redis::start("cluster-enabled yes\ncluster-port OTHER");
        shard.run(&format!("CLUSTER ADDSLOTSRANGE {slots}"));
        shard
    };
    let shards = Vec::from(["0 5000", "5001 9000 16000 16383", "9001 15999"].map(start));
    for (at, shard) in shards.iter().enumerate() {
        shard.run(&format!("CLUSTER SET-CONFIG-EPOCH {}", at + 1));
    }
    for (at, shard) in shards.iter().enumerate() {
        let port = shards[(at + 1) % shards.len()].port;
        shard.run(&format!("CLUSTER MEET 127.0.0.1 {port} {}", port + 1));
    }
    for (shard, tag) in shards.iter().zip(TAGS) {
        eventually("the cluster is up", || {
            shard.text("CLUSTER INFO").contains("cluster_state:ok").then_some(())
        });
        shard.run(&format!("DEBUG POPULATE 20 {tag}"));
        shard.call(&[
            "FUNCTION",
            "LOAD",
            "#!lua name=l\nredis.register_function('f', function() end)",
        ]);
    }
    shards
}

#[test]
fn all_shards_are_followed_into_one_keyspace() {
    let cluster = Cluster::single_node();
    let shards = start_shards();
    let from = shards[1].address();
    let push =
        || shards.iter().zip(TAGS).for_each(|(it, tag)| _ = it.run(&format!("RPUSH {tag} x")));
    let importer = Importer::follow(&cluster, &from, "");
    push();
    drop(importer);
    push();
    let mut importer = Importer::follow(&cluster, &from, "");
    importer.wait_for("Resuming");
    // A new snapshot of one shard deletes the keys of all, so all must be copied again.
    shards[2].run("MULTI\nCLIENT KILL TYPE replica\nDEBUG CHANGE-REPL-ID\nDEL {a}:0\nEXEC");
    importer.wait_for("starts again");
    eventually("all are copied", || (ask(&cluster, "DBSIZE") == Reply::Integer(62)).then_some(()));
    push();
    shards.iter().for_each(|shard| _ = shard.run("FUNCTION DELETE l"));
    importer.cut_over(&["62 of 62 keys"]);
    for tag in TAGS {
        assert_eq!(ask(&cluster, &format!("LLEN {tag}")), Reply::Integer(3));
    }
    assert_eq!(ask(&cluster, "FUNCTION LIST"), Reply::Array(Vec::new()));
    Importer::start(&cluster, &from, "--scan --replace").succeeds_with(&["62 of 62 keys"]);
}

#[test]
fn a_flush_or_a_moving_slot_stops_the_import() {
    let cluster = Cluster::single_node();
    let shards = start_shards();
    let from = shards[0].address();
    let importer = Importer::follow(&cluster, &from, "");
    shards[2].run("FLUSHALL");
    importer.fails_with(&["FLUSHALL", "empties one shard"]);
    assert_eq!(ask(&cluster, "DBSIZE"), Reply::Integer(60));
    assert_eq!(ask(&cluster, "AK.IMPORT ABORT"), Reply::OK);

    let importer = Importer::follow(&cluster, &from, "");
    shards[1].run(&format!("CLUSTER SETSLOT 3300 IMPORTING {}", shards[0].text("CLUSTER MYID")));
    importer.fails_with(&["while slots move"]);
    assert_eq!(ask(&cluster, "AK.IMPORT ABORT"), Reply::OK);
    Importer::start(&cluster, &from, "").fails_with(&["while slots move"]);
    assert_eq!(ask(&cluster, "SET k v"), Reply::OK);
}
