//! The data of the release 0.6.0, which has cluster version 6.
//!
//! `tests/fixtures/make-version-6` has made these node directories, which end as those of version 5 do:
//!
//! - `cluster-version-6-sled` and `-fjall` have the first paragraph of `cluster-version-6.txt` in their
//!   store and in a snapshot, and the second only in the log.
//! - `cluster-version-6-from-5` continues the fixture of that version with the raise and the third paragraph.
//!
//! Those are from a build shortly before the release. `make-release-6` has made `release-0.6.0-sled` and
//! `-fjall` with the release a6e22a35 itself, from the first two paragraphs. sled's rows are in a run there.
//! All have a Bloom filter with buffers, and the subscription table.

use test_support::Cluster;

use crate::common::{files, open, start, unpack_node};
use crate::reopening::{
    Expected, assert_reply, check_replay, open_and_rebuild, remove_store, words,
};
use crate::rows::{rows, values};

const FIXTURES: [(&str, &str); 4] = [
    ("release-0.6.0-sled", "sled"),
    ("release-0.6.0-fjall", "fjall"),
    ("cluster-version-6-sled", "sled"),
    ("cluster-version-6-fjall", "fjall"),
];

/// Returns the names in the hash and the set, in the order of their insertion.
fn names() -> String {
    words((1..=100).rev().map(|it| format!("{it:040}")))
}

struct Contents {
    is_changed: bool,
}

impl Expected for Contents {
    fn released() -> Contents {
        Contents { is_changed: false }
    }

    fn check(&self, cluster: &Cluster) {
        let (before, after) = (names(), names() + " last");
        for (line, replies) in [
            ("HKEYS hash", [&before[..], &after[..]]),
            ("SMEMBERS set", [&before[..], &after[..]]),
            ("BF.EXISTS filter last", ["0", "1"]),
            ("XPENDING jobs workers", ["3 1-0 3-0 ann 1 bob 2", "3 1-0 3-0 bob 2 eve 1"]),
            ("FT.SEARCH notes fox LIMIT 0 0", ["3", "2"]),
            ("XLEN jobs", ["4"; 2]),
            ("LRANGE counts 0 -1", ["2 2"; 2]),
            ("HEXPIRETIME session FIELDS 1 token", ["4102444800"; 2]),
        ] {
            assert_reply(cluster, line, replies[usize::from(self.is_changed)]);
        }
        let items = words((1..=400).map(|it| format!("{it}")));
        assert_reply(cluster, &format!("BF.MEXISTS filter {items}"), &"1 ".repeat(400));
    }

    fn change(&mut self, cluster: &Cluster) {
        let claim = "XREADGROUP GROUP workers eve COUNT 1 CLAIM 0 STREAMS jobs >";
        let watched = format!("WATCH jobs\n{claim}\nMULTI\nDEL note:a0\nEXEC");
        for lines in ["HSET hash last 0", "SADD set last", "BF.ADD filter last", &watched] {
            assert_reply(cluster, lines, "1");
        }
        self.is_changed = true;
    }
}

#[test]
fn the_store_of_each_engine_is_rebuilt_and_gets_the_unflushed_entries() {
    for (fixture, engine) in FIXTURES {
        let mut cluster = open_and_rebuild(fixture, engine);
        check_replay(&cluster, fixture);
        Contents::check_and_continue(&mut cluster);
    }
}

#[test]
fn the_snapshot_has_the_new_rows_and_rebuilds_the_same_state() {
    let (fixture, engine) = FIXTURES[0];
    let dir = unpack_node(fixture);
    let node = dir.path().join("n1");
    let rows = rows(&files(&node.join("heads"), "head")[0]);
    assert_eq!(values(&rows, true, b"C")[0][1..3], 6u16.to_be_bytes(), "the cluster version");
    // These are deleted keys, subscriptions, their counts, and the texts of deleted documents.
    for (is_global, prefix) in [(true, "w\x03"), (true, "p\x01"), (true, "p\x02"), (false, "X")] {
        assert!(!values(&rows, is_global, prefix.as_bytes()).is_empty(), "{prefix:?}");
    }
    assert_eq!(values(&rows, false, b"Kjobs")[0][0] & 0x1f, 0x16, "the version for WATCH");
    assert!(values(&rows, false, b"Khash")[0].len() < 1000, "a hash in several leaves");
    assert!(node.join("store/runs/1").exists());
    remove_store(&node);
    check_replay(&start(dir, engine, ""), fixture);
}

#[test]
fn writes_to_the_layouts_of_version_5_replay_to_the_same_state() {
    let fixture = "cluster-version-6-from-5";
    let cluster = open(fixture, "fjall");
    check_replay(&cluster, fixture);
    assert_reply(&cluster, "HKEYS hash", &(names() + " last"));
    assert_reply(&cluster, "BF.MEXISTS large a d e x", "1 1 0 1");
    assert_reply(&cluster, "XPENDING idle workers", "2 1-0 2-0 bob 1 eve 1");
    assert_reply(&cluster, "FT.SEARCH articles fox NOCONTENT", "1 article:1");
}
