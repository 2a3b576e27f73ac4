//! Compares fjall with the in-memory engine, also across reopening, and checks its disk usage.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::FileExt;

use bytes::Bytes;

use super::long_keys::PLAIN_BYTES;
use super::*;
use crate::store::change::Change;
use crate::store::engine::memory::MemoryEngine;
use crate::store::engine::{Engine, EngineRows, GarbageLimit, Ingest};

/// Returns a random key, often with a shared prefix and near the length above which keys are
/// hashed.
fn random_row(random: &mut fastrand::Rng) -> Bytes {
    let length = match random.u8(..4) {
        0 => random.usize(1..4),
        1 => PLAIN_BYTES - 1 + random.usize(..2),
        _ => PLAIN_BYTES + 1 + random.usize(..3),
    };
    let mut row = vec![b'a'; length];
    row[0] = b'a' + random.u8(..2);
    for offset in [PLAIN_BYTES - 2, PLAIN_BYTES - 1, PLAIN_BYTES, PLAIN_BYTES + 1] {
        if let Some(byte) = row.get_mut(offset) {
            *byte = [0, b'a', 255][random.usize(..3)];
        }
    }
    row.into()
}

fn rows(
    engine: &dyn EngineRows,
    (first, end): (&[u8], Option<&[u8]>),
    reverse: bool,
    most: usize,
) -> Vec<(Bytes, Bytes)> {
    let mut rows = Vec::new();
    let mut visit = |row: &[u8], value| {
        rows.push((Bytes::copy_from_slice(row), value));
        rows.len() < most
    };
    engine.scan(first, end, reverse, &mut visit).expect("scans");
    rows
}

#[test]
fn rows_of_any_length_match_the_memory_engine() {
    let directory = tempfile::tempdir().expect("a directory");
    let path = directory.path().join("fjall");
    let mut fjall = FjallEngine::open(path.clone(), 1 << 20).expect("opens");
    let memory = MemoryEngine::new();
    let mut random = fastrand::Rng::with_seed(1);
    for step in 0..300_u32 {
        let mut changes: Vec<Change> = Vec::new();
        for _ in 0..random.usize(1..4) {
            let row = random_row(&mut random);
            if changes.iter().all(|(other, _)| *other != row) {
                let value = Bytes::copy_from_slice(&step.to_le_bytes());
                changes.push((row, random.bool().then_some(value)));
            }
        }
        fjall.apply(&changes).expect("applies");
        memory.apply(&changes).expect("applies");
        fjall.collect_garbage().expect("merges");
        if step % 100 == 99 {
            fjall.close().expect("closes");
            fjall = FjallEngine::open(path.clone(), 1 << 20).expect("opens again");
        }
        let (first, end) = (random_row(&mut random), random_row(&mut random));
        let end = random.bool().then_some(&end[..]);
        let (reverse, most) = (random.bool(), random.usize(1..100));
        let range = (&first[..], end);
        let (ours, theirs) =
            (rows(&fjall, range, reverse, most), rows(&memory, range, reverse, most));
        assert!(ours == theirs, "step {step}: {} rows, {}", ours.len(), theirs.len());
        let row = random_row(&mut random);
        assert_eq!(fjall.get(&row).expect("reads"), memory.get(&row).expect("reads"));
    }
    fjall.wipe().expect("wipes");
    assert_eq!(rows(&fjall, (b"", None), false, 10), []);
}

/// Ingested changes shadow older ones and are shadowed by newer ones, also after compaction and
/// reopening.
#[test]
fn ingested_rows_replace_older_ones() {
    let directory = tempfile::tempdir().expect("a directory");
    let path = directory.path().join("fjall");
    let mut fjall = FjallEngine::open(path.clone(), 1 << 20).expect("opens");
    let memory = MemoryEngine::new();
    let mut random = fastrand::Rng::with_seed(7);
    for step in 0..120 {
        let numbers = 0..random.usize(1..400);
        let mut changes: Vec<Change> = numbers
            .map(|_| {
                let row = Bytes::from(format!("row {:04}", random.u16(0..2000)));
                let value = format!("{step} {}", "v".repeat(random.usize(0..200)));
                (row, (random.u8(0..4) > 0).then(|| Bytes::from(value)))
            })
            .collect();
        changes.sort_by(|one, other| one.0.cmp(&other.0));
        changes.dedup_by(|one, other| one.0 == other.0);
        Ingest::ingest(&fjall, &mut changes.iter().cloned()).expect("ingests");
        memory.apply(&changes).expect("applies");
        if step % 20 == 19 {
            fjall.flush().expect("flushes");
            drop(fjall);
            fjall = FjallEngine::open(path.clone(), 1 << 20).expect("opens");
        }
        let all = (&b""[..], None);
        let (ours, theirs) = (rows(&fjall, all, false, 5000), rows(&memory, all, false, 5000));
        assert!(ours == theirs, "step {step}: {} rows, {}", ours.len(), theirs.len());
        for _ in 0..20 {
            let row = format!("row {:04}", random.u16(0..2000));
            let row = row.as_bytes();
            assert_eq!(fjall.get(row).expect("reads"), memory.get(row).expect("reads"));
        }
    }
}

fn tables(directory: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(directory).expect("lists");
    entries
        .map(|entry| entry.expect("is listed").path())
        .filter(|path| !path.ends_with("manifest"))
        .collect()
}

fn disk_bytes(directory: &Path) -> u64 {
    tables(directory).iter().flat_map(fs::metadata).map(|file| file.len()).sum()
}

/// The size of a value from [`put`].
const ROW_BYTES: u64 = 10_000;

fn key(number: u32) -> Bytes {
    Bytes::copy_from_slice(&number.to_be_bytes())
}

fn put(fjall: &FjallEngine, numbers: impl Iterator<Item = u32>, byte: Option<u8>) {
    let value = byte.map(|byte| Bytes::from(vec![byte; ROW_BYTES as usize]));
    Ingest::ingest(fjall, &mut numbers.map(|number| (key(number), value.clone())))
        .expect("ingests");
}

fn limit(fjall: &FjallEngine, rows: u64, free_bytes: u64) {
    let rows_bytes = rows * ROW_BYTES;
    let limit = GarbageLimit { rows_bytes, garbage_bytes_max: rows_bytes / 5, free_bytes };
    fjall.limit_garbage(limit).expect("limits");
}

fn open(directory: &Path) -> FjallEngine {
    FjallEngine::open(directory.into(), 1 << 20).expect("opens")
}

fn merge(fjall: &FjallEngine) -> Result<(), StoreError> {
    while fjall.collect_garbage()? {}
    Ok(())
}

/// Only a merge reads the corrupt blocks.
#[test]
fn corruption_found_by_a_merge_is_reported() {
    let directory = tempfile::tempdir().expect("a directory");
    let fjall = open(directory.path());
    (0..3).for_each(|_| put(&fjall, 0..50, Some(1)));
    for path in tables(directory.path()) {
        let mut bytes = fs::read(&path).expect("is read");
        bytes[100_000] ^= 1;
        fs::write(&path, bytes).expect("is written");
    }
    limit(&fjall, 0, u64::MAX);
    assert!(matches!(merge(&fjall), Err(StoreError::Damaged(_))));
}

#[test]
fn no_damaged_byte_changes_a_row_or_ends_the_process() {
    let directory = tempfile::tempdir().expect("a directory");
    open(directory.path()).apply(&[(key(1), Some(key(2)))]).expect("applies");
    let path = tables(directory.path()).pop().expect("has a table");
    let intact = fs::read(&path).expect("is read");
    let file = fs::File::options().write(true).open(path).expect("opens");
    for (offset, byte) in (0..).zip(intact) {
        file.write_all_at(&[!byte], offset).expect("is written");
        match open(directory.path()).get(&key(1)) {
            Err(StoreError::Damaged(_)) => {}
            value => assert_eq!(value.expect("reads"), Some(key(2)), "byte {offset}"),
        }
        file.write_all_at(&[byte], offset).expect("is written");
    }
}

/// The table has several partitions of its filter.
#[test]
fn only_the_tombstones_of_stored_rows_are_kept_and_many_cause_a_merge() {
    let directory = tempfile::tempdir().expect("a directory");
    let fjall = open(directory.path());
    let mut stored = (0..10_000).map(|number| (key(2 * number + 1), Some(Bytes::new())));
    Ingest::ingest(&fjall, &mut stored).expect("ingests");
    put(&fjall, 0..30_000, None);
    assert!((10_000..10_500).contains(&fjall.deleted_rows()), "{}", fjall.deleted_rows());
    assert_eq!(rows(&fjall, (b"", None), false, 1), []);
    merge(&fjall).expect("merges");
    assert_eq!(fjall.deleted_rows(), 0);
}

#[test]
fn a_snapshot_keeps_its_rows_and_only_its_own_tables() {
    let directory = tempfile::tempdir().expect("a directory");
    let fjall = FjallEngine::open(directory.path().into(), 1 << 20).expect("opens");
    let (memory, mut random) = (MemoryEngine::new(), fastrand::Rng::with_seed(1));
    let mut snapshots = Vec::new();
    for step in 0..60_u8 {
        let mut change = |row: Bytes| (row, (random.u8(..4) > 0).then(|| vec![step].into()));
        let short: Vec<Change> = (0..20).map(|row| change(vec![row].into())).collect();
        let long = [1, 2].map(|last| change([&[9; PLAIN_BYTES][..], &[last]].concat().into()));
        match step % 2 {
            0 => Ingest::ingest(&fjall, &mut short.iter().cloned()).expect("ingests"),
            _ => fjall.apply(&short).expect("applies"),
        }
        fjall.apply(&long).expect("applies");
        let changes = [&short[..], &long].concat();
        memory.apply(&changes).expect("applies");
        if [2, 9].contains(&step) {
            snapshots.push((fjall.snapshot().expect("has snapshots"), memory.fork()));
        }
        for (snapshot, expected) in &snapshots {
            let scan = |engine| rows(engine, (b"", None), step % 3 == 0, 100);
            assert!(scan(&**snapshot) == scan(expected), "step {step}");
            for (row, _) in &changes {
                assert_eq!(snapshot.get(row).expect("reads"), expected.get(row).expect("reads"));
            }
        }
    }
    // The steps wrote 120 tables. The snapshots and the current version have fewer than 30.
    merge(&fjall).expect("merges");
    assert!(tables(directory.path()).len() < 30);
    for (snapshot, expected) in &snapshots {
        assert!(
            rows(&**snapshot, (b"", None), false, 100) == rows(expected, (b"", None), false, 100)
        );
    }
}

/// Returns the number of bytes that this thread has read from files.
fn bytes_read() -> u64 {
    let counts = fs::read_to_string("/proc/thread-self/io").expect("reads");
    counts.lines().find_map(|line| line.strip_prefix("rchar: ")?.parse().ok()).expect("has rchar")
}

#[test]
fn a_read_that_misses_the_cache_loads_only_a_few_blocks() {
    if !Path::new("/proc/thread-self/io").exists() {
        return test_support::report_skipped("this kernel does not count the bytes read");
    }
    let directory = tempfile::tempdir().expect("a directory");
    let fjall = FjallEngine::open(directory.path().into(), 16 << 10).expect("opens");
    let row = |number: u32| Bytes::copy_from_slice(&number.to_be_bytes());
    let mut changes = (0..100_000).map(|number| (row(number), Some(row(number))));
    Ingest::ingest(&fjall, &mut changes).expect("ingests");
    let before = bytes_read();
    for number in (0..100_000).step_by(1000) {
        assert_eq!(fjall.get(&row(number)).expect("reads"), Some(row(number)));
    }
    let bytes = (bytes_read() - before) / 100;
    assert!(bytes < 20 << 10, "each read loaded {bytes} bytes");
}

/// Little free space makes the steps small, so that reads and restarts fall inside merges.
#[test]
fn unfinished_merges_keep_all_rows() {
    let directory = tempfile::tempdir().expect("a directory");
    let (mut fjall, mut model) = (open(directory.path()), BTreeMap::new());
    let mut random = fastrand::Rng::with_seed(1);
    for step in 0..80 {
        let first = random.u32(..1000);
        let numbers = (first..first + random.u32(1..300)).step_by(random.usize(1..4));
        let byte = (random.u8(..3) > 0).then_some(step);
        put(&fjall, numbers.clone(), byte);
        model.extend(numbers.map(|number| (key(number), byte)));
        if step % 16 == 0 {
            fjall.drop_files_within(&key(first), Some(&key(first + 300))).expect("drops");
            put(&fjall, first..first + 300, None);
            model.extend((first..first + 300).map(|number| (key(number), None)));
        }
        if step % 7 == 0 {
            drop(fjall);
            fjall = open(directory.path());
        }
        limit(&fjall, random.u64(..1000), 600_000);
        for _ in 0..random.u8(..10) {
            fjall.collect_garbage().expect("merges");
        }
        let found = rows(&fjall, (b"", None), step % 2 == 0, usize::MAX);
        assert_eq!(found.len(), model.values().flatten().count(), "step {step}");
        assert!(found.iter().all(|(row, value)| model[row] == Some(value[0])), "step {step}");
        for (row, byte) in model.iter().step_by(7) {
            assert_eq!(fjall.get(row).expect("reads").map(|value| value[0]), *byte, "step {step}");
        }
    }
}

#[test]
fn a_merge_within_the_working_space_frees_deleted_rows_and_keeps_untouched_tables() {
    let directory = tempfile::tempdir().expect("a directory");
    let fjall = open(directory.path());
    put(&fjall, 0..4000, Some(1));
    let before = tables(directory.path());
    put(&fjall, (0..3000).step_by(2), None);
    let working_bytes = fjall.space().working_bytes;
    assert!(working_bytes < 600 * ROW_BYTES, "{working_bytes}");
    limit(&fjall, 2500, working_bytes);
    merge(&fjall).expect("merges");
    fjall.close().expect("closes");
    assert_eq!(fjall.space().files_bytes, disk_bytes(directory.path()));
    assert!(disk_bytes(directory.path()) < 2550 * ROW_BYTES);
    assert!(before.iter().filter(|path| path.exists()).count() >= 4);
}
