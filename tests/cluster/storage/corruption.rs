//! What a node refuses to start with, and whether what it says then helps; and damage that it mends itself.

use std::path::{Path, PathBuf};

use arakoon::store::{Engine, FjallEngine, Ingest};
use bytes::Bytes;
use test_support::{Cluster, eventually};

use crate::load::Load;

/// The newest segment of a node's log, and how many bytes of it are written.
fn newest_segment(dir: &Path) -> (PathBuf, u64) {
    let entries = std::fs::read_dir(dir.join("log")).expect("the log is there");
    let mut segments: Vec<PathBuf> = entries
        .map(|entry| entry.expect("its entries can be listed").path())
        .filter(|path| path.extension().is_some_and(|extension| extension == "log"))
        .collect();
    segments.sort();
    let newest = segments.pop().expect("a log has a segment");
    let bytes = std::fs::read(&newest).expect("it can be read");
    let written = bytes.iter().rposition(|byte| *byte != 0).expect("it is not empty") as u64;
    (newest, written)
}

/// The node does not start, says so in one line that names the file, and comes back once what the
/// line advises is done.
fn refuses_and_recovers(damage: impl Fn(&Path, u64)) {
    let mut cluster = Cluster::start_with("log_segment = \"1MiB\"");
    let load = Load::start(&cluster);
    load.wait_for(500);
    let replica = cluster.replica();
    cluster.kill(replica);
    let (segment, written) = newest_segment(cluster.dir(replica));
    damage(&segment, written);

    let (exit, output) = cluster.refuses_to_start(replica);
    assert!(!exit.success(), "it started");
    let reason: Vec<&str> = output.lines().filter(|line| line.contains("arakoon: ")).collect();
    let [reason] = reason[..] else { panic!("not one line but:\n{output}") };
    eprintln!("{reason}");
    let file = segment.to_string_lossy();
    assert!(reason.contains(&format!("the transaction log is damaged: {file} at byte ")));
    let log = cluster.dir(replica).join("log");
    assert!(reason.contains(&format!("move the directory {} away", log.display())), "{reason}");
    assert!(!output.contains("panicked"), "{output}");

    std::fs::rename(&log, log.with_extension("damaged")).expect("it can be moved");
    cluster.start_node(replica);
    cluster.wait_until_caught_up(replica);
    load.wait_for(100);
    load.stop().check(&cluster);
}

#[test]
fn a_flipped_bit_in_the_log_stops_the_start() {
    refuses_and_recovers(|segment, written| {
        let mut bytes = std::fs::read(segment).expect("it can be read");
        bytes[written as usize / 2] ^= 1;
        std::fs::write(segment, bytes).expect("it can be written");
    });
}

#[test]
fn a_truncated_log_file_stops_the_start() {
    refuses_and_recovers(|segment, written| {
        let file = std::fs::File::options().write(true).open(segment).expect("it opens");
        file.set_len(written / 2).expect("it can be cut");
    });
}

#[test]
fn a_directory_belongs_to_one_process() {
    let cluster = Cluster::start();
    let replica = cluster.replica();
    let (exit, output) = cluster.refuses_to_start(replica);
    assert_eq!(exit.code(), Some(1), "{output}");
    let reason = format!(
        "arakoon: {}: another process uses this directory; stop it first",
        cluster.dir(replica).display()
    );
    assert!(output.contains(&reason), "{output}");
    cluster.wait_until_caught_up(replica);
}

#[test]
fn what_cannot_be_opened_is_named_once_with_its_cause() {
    let mut cluster = Cluster::single_node();
    cluster.stop(0);
    for name in ["lock", "log", "heads", "store", "store.journal", "log/store.trust"] {
        let path = cluster.dir(0).join(name);
        let aside = path.with_extension("aside");
        // Another kind of file there stops root as well.
        let was_there = path.exists();
        if was_there {
            std::fs::rename(&path, &aside).expect("it can be moved");
        }
        match aside.is_dir() {
            true => std::fs::write(&path, "").expect("it can be made"),
            false => std::fs::create_dir(&path).expect("it can be made"),
        }
        let (exit, output) = cluster.refuses_to_start(0);
        assert_eq!(exit.code(), Some(1), "{output}");
        let reason = output.lines().last().unwrap_or_default();
        assert!(reason.starts_with("arakoon: "), "{output}");
        assert_eq!(reason.matches(path.to_str().expect("it is text")).count(), 1, "{reason}");
        assert_eq!(reason.matches("(os error ").count(), 1, "{reason}");
        match aside.is_dir() {
            true => std::fs::remove_file(&path).expect("it can be removed"),
            false => std::fs::remove_dir(&path).expect("it can be removed"),
        }
        if was_there {
            std::fs::rename(&aside, &path).expect("it can be moved back");
        }
    }
    cluster.start_node(0);
    cluster.wait_until_healthy();
}

/// Only fjall's own threads meet it, and they would again after each start.
#[test]
fn damage_that_only_a_compaction_reads_leads_to_another_store() {
    let mut cluster = Cluster::start();
    let load = Load::start(&cluster);
    load.wait_for(500);
    let fjall = 1;
    cluster.stop(fjall);
    let store = cluster.dir(fjall).join("store");
    let engine = FjallEngine::open(store.clone(), 1 << 20).expect("opens");
    // Rows that no client asks for, in tables of their own, until there are enough to merge.
    let row = |row: u32| {
        let row = [&[0, 0xff, 0xff, 0xff], &row.to_be_bytes()[..]].concat();
        (Bytes::from(row), Some(Bytes::from(vec![7; 100])))
    };
    let ingest = || Ingest::ingest(&engine, &mut (0..10_000).map(row)).expect("ingests");
    let list = |path: PathBuf| {
        let entries = std::fs::read_dir(path).expect("it is there");
        entries.map(|entry| entry.expect("is listed").path()).collect::<Vec<PathBuf>>()
    };
    let tables = || {
        let keyspaces = list(store.join("keyspaces"));
        keyspaces.into_iter().flat_map(|it| list(it.join("tables"))).collect::<Vec<PathBuf>>()
    };
    let before = tables();
    (0..5).for_each(|_| ingest());
    for table in tables().into_iter().filter(|table| !before.contains(table)) {
        let mut bytes = std::fs::read(&table).expect("is read");
        let length = bytes.len();
        bytes[length / 4..length / 2].fill(0xa5);
        std::fs::write(&table, bytes).expect("is written");
    }
    (0..5).for_each(|_| ingest());
    eventually("a compaction fails", || engine.check().err());
    drop(engine);

    cluster.start_node(fjall);
    let exit = cluster.wait_for_exit(fjall);
    assert_eq!(exit.code(), Some(3), "{}", cluster.log(fjall));
    cluster.start_node(fjall);
    cluster.wait_until_caught_up(fjall);
    load.stop().check(&cluster);
}
