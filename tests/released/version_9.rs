//! The data of cluster version 9, whose entries serve blocked clients.
//!
//! `tests/fixtures/make-version-9` has made `cluster-version-9-sled`. It has the first paragraph of
//! `cluster-version-9.txt` in a snapshot, and the second only in the log. It ends as those of version 5 do.

use crate::common::{files, open, start, unpack_node};
use crate::reopening::{assert_reply, check_replay};
use crate::rows::{rows, values};

const FIXTURE: &str = "cluster-version-9-sled";

#[test]
fn the_snapshot_has_the_record_of_served_clients() {
    let dir = unpack_node(FIXTURE);
    let rows = rows(files(&dir.path().join("n1/heads"), "head").last().expect("a snapshot"));
    assert_eq!(values(&rows, true, b"C")[0][1..3], 9u16.to_be_bytes(), "the cluster version");
    assert_eq!(values(&rows, true, b"b")[0][8..], 1u64.to_be_bytes(), "the id of one client");
    assert_reply(&start(dir, "sled", ""), "LRANGE early 0 -1", "second");
}

#[test]
fn the_replay_serves_each_listed_client_behind_its_push() {
    let cluster = open(FIXTURE, "sled");
    check_replay(&cluster, FIXTURE);
    for (line, reply) in [
        ("LRANGE jobs 0 -1", "c"),
        ("EXISTS taken", "0"),
        ("LRANGE done 0 -1", "a"),
        ("LRANGE other 0 -1", "b"),
        ("XLEN events", "0"),
        ("XPENDING events workers", "1 1-1 1-1 new 1"),
        ("RPUSH jobs d", "2"),
    ] {
        assert_reply(&cluster, line, reply);
    }
    let rows = rows(files(&cluster.dir(0).join("heads"), "head").last().expect("a snapshot"));
    assert_eq!(values(&rows, true, b"b")[0].len(), 4 * 16, "one entry has served four clients");
}
