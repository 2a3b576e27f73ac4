//! The data and the backups of the release d479a79f, which has cluster version 4.
//!
//! `tests/fixtures/make-version-4` has made them from the commands in `cluster-version-4.txt`:
//!
//! - `cluster-version-4-sled` and `-fjall` are the directory of one node, with each engine. Its cluster was
//!   restored from a backup, so it has an origin. Each of its two snapshots has strings in pages of both
//!   sizes, script slots, and indexes with posting lists. The log between them changes the pages and the
//!   documents, alters an index, evicts keys, and refers to slots of the first snapshot and of its own.
//! - `backup-3` has two backups of that node, which lack its last snapshot. `backup` has format 3, with a
//!   list and a lost file. `encrypted` has format 4, and is encrypted to the first key in `common/keys.rs`.

mod contents;
mod forms;

use test_support::Cluster;

use self::contents::Contents;
use crate::common::keys::{KEYS, write_keys};
use crate::common::{ask, extract, files, lose, open, start, unpack_node};
use crate::raising::raise_and_convert;
use crate::reopening::{Expected, open_and_rebuild, remove_store, snapshot_hash};
use crate::tool::succeeds;

const FIXTURES: [(&str, &str); 2] =
    [("cluster-version-4-sled", "sled"), ("cluster-version-4-fjall", "fjall")];
/// The index and the hash of the last snapshot, as the release reported them.
const STATE: (u64, &str) = (1_798_684_565_425_430, "ddf9816b6f609dbe");
/// Each backup, with its options for writing and for reading.
const BACKUPS: [(&str, Option<&str>, &str); 2] =
    [("backup", None, ""), ("encrypted", Some(KEYS[0].0), " --decrypt-with key0.txt")];

#[test]
fn the_store_of_each_engine_is_rebuilt_once() {
    for (fixture, engine) in FIXTURES {
        let mut cluster = open_and_rebuild(fixture, engine);
        Contents::check_and_continue(&mut cluster);
    }
}

#[test]
fn a_rebuild_from_the_first_snapshot_and_the_log_gives_the_same_state() {
    for (fixture, engine) in FIXTURES {
        let dir = unpack_node(fixture);
        let node = dir.path().join("n1");
        remove_store(&node);
        let last = files(&node.join("heads"), "head").pop().expect("a snapshot");
        std::fs::remove_file(last).expect("remove the snapshot");
        let mut cluster = start(dir, engine, "");
        assert_eq!(snapshot_hash(&cluster, STATE.0), STATE.1, "{fixture}");
        Contents::check_and_continue(&mut cluster);
    }
}

#[test]
fn the_indexes_are_converted_and_keep_their_answers() {
    for (fixture, engine) in FIXTURES {
        let mut cluster = open(fixture, engine);
        raise_and_convert(&cluster, || {
            assert_eq!(ask(&cluster, "FT.SEARCH articles fox LIMIT 0 0"), "100");
        });
        Contents::check_and_continue(&mut cluster);
    }
}

/// Starts the node, with its backups and their key beside its config.
fn open_with_backups((fixture, engine): (&str, &'static str)) -> Cluster {
    let dir = unpack_node(fixture);
    extract("backup-3", dir.path());
    let cluster = start(dir, engine, "");
    write_keys(&cluster);
    cluster
}

fn restore(cluster: &mut Cluster, backup: &str, key: &str) {
    lose(cluster);
    let line = format!("restore --from {backup} --config cluster.toml --node n1{key}");
    succeeds(cluster, &line, &["Restored"]);
    cluster.start_node(0);
}

#[test]
fn each_backup_is_restored() {
    for (fixture, (backup, _, key)) in FIXTURES.into_iter().zip(BACKUPS) {
        let mut cluster = open_with_backups(fixture);
        restore(&mut cluster, backup, key);
        Contents::check_and_continue(&mut cluster);
    }
}

#[test]
fn each_backup_is_continued() {
    for (fixture, (backup, recipient, key)) in FIXTURES.into_iter().rev().zip(BACKUPS) {
        let mut cluster = open_with_backups(fixture);
        let mut contents = Contents::released();
        contents.change(&cluster);
        let encryption = recipient.map(|it| format!(" --encrypt-to {it}")).unwrap_or_default();
        let line = format!("backup --config cluster.toml --to {backup}{encryption}");
        let output = succeeds(&cluster, &line, &["complete and verified"]);
        assert!(!output.contains("GAP"), "{output}");
        restore(&mut cluster, backup, key);
        contents.check(&cluster);
    }
}
