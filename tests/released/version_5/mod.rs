//! The data of the release 93cf4d24, which has cluster version 5. Its backups have no new format.
//!
//! `tests/fixtures/make-version-5` has made these node directories:
//!
//! - `cluster-version-5-sled` and `-fjall` have the first paragraph of `cluster-version-5.txt` in their
//!   store and in a snapshot. The other paragraphs are only in the log, and the last was one pipeline.
//! - `cluster-version-5-from-3` and `-from-4` continue the fixtures of those versions, and have no store.
//!   Their logs raise the version and convert the indexes.
//!
//! Each log ends with a request for a snapshot. In place of that snapshot, `last-snapshot.txt` has its
//! index and its hash, as the release reported them.

mod contents;
mod forms;

use self::contents::Contents;
use crate::common::{ask, open, start, unpack_node};
use crate::reopening::{Expected, check_replay, open_and_rebuild, remove_store};

const FIXTURES: [(&str, &str); 2] =
    [("cluster-version-5-sled", "sled"), ("cluster-version-5-fjall", "fjall")];

#[test]
fn the_store_of_each_engine_is_rebuilt_and_gets_the_unflushed_entries() {
    for (fixture, engine) in FIXTURES {
        let mut cluster = open_and_rebuild(fixture, engine);
        check_replay(&cluster, fixture);
        Contents::check_and_continue(&mut cluster);
    }
}

#[test]
fn a_rebuild_from_the_snapshot_and_the_log_gives_the_same_state() {
    for (fixture, engine) in FIXTURES {
        let dir = unpack_node(fixture);
        remove_store(&dir.path().join("n1"));
        check_replay(&start(dir, engine, ""), fixture);
    }
}

#[test]
fn the_conversion_of_each_earlier_layout_replays_to_the_same_state() {
    for (fixture, engine) in
        [("cluster-version-5-from-3", "fjall"), ("cluster-version-5-from-4", "sled")]
    {
        let cluster = open(fixture, engine);
        check_replay(&cluster, fixture);
        assert_eq!(ask(&cluster, "DEL doc:1\nFT.SEARCH documents fox NOCONTENT"), "1\ndoc:2");
    }
}

/// A deletion must find the postings that the release has written, in leaves and in buffers.
#[test]
fn every_document_can_be_deleted() {
    let (fixture, engine) = FIXTURES[0];
    let (cluster, mut contents) = (open(fixture, engine), Contents::released());
    for remainder in 0..3 {
        contents.delete_articles(&cluster, |number| number % 3 == remainder);
        contents.check(&cluster);
    }
    // After the raise, background work removes the words of deleted texts.
    test_support::eventually("the index is empty", || {
        ask(&cluster, "FT.INFO articles").find("\nnum_docs\n0\nnum_records\n0\n")
    });
}
