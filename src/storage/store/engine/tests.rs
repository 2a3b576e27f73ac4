//! Compares the engines on disk with the one in memory, also across reopening, and checks their space.

use std::collections::BTreeMap;
use std::os::unix::fs::FileExt;
use std::path::PathBuf;

use super::memory::MemoryEngine;
use super::runs::Runs;
use super::sled_rows::{SledRows, space_to_write};
use super::*;
use crate::store::DiskBudget;

type Open = fn(&Path) -> Box<dyn Engine>;

const BOTH: [Open; 2] =
    [|directory| Box::new(open(directory)), |directory| Box::new(open_rows(directory))];
/// Long rows differ only around this position.
const LONG_BYTES: usize = 60_000;

fn open_rows(directory: &Path) -> SledRows {
    SledRows::open(directory.into(), 1 << 20).expect("opens")
}

/// Returns a random key, often with a long shared prefix.
fn random_row(random: &mut fastrand::Rng) -> Bytes {
    let length = match random.u8(..4) {
        0 => random.usize(1..4),
        1 => LONG_BYTES - 1 + random.usize(..2),
        _ => LONG_BYTES + 1 + random.usize(..3),
    };
    let mut row = vec![b'a'; length];
    row[0] = b'a' + random.u8(..2);
    for offset in [LONG_BYTES - 2, LONG_BYTES - 1, LONG_BYTES, LONG_BYTES + 1] {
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
    BOTH.into_iter().for_each(compare_long_rows);
}

fn compare_long_rows(open: Open) {
    let directory = tempfile::tempdir().expect("a directory");
    let path = directory.path().join("engine");
    let mut engine = open(&path);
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
        engine.apply(&changes).expect("applies");
        memory.apply(&changes).expect("applies");
        engine.collect_garbage().expect("merges");
        if step % 100 == 99 {
            engine.close().expect("closes");
            engine = open(&path);
        }
        let (first, end) = (random_row(&mut random), random_row(&mut random));
        let end = random.bool().then_some(&end[..]);
        let (reverse, most) = (random.bool(), random.usize(1..100));
        let range = (&first[..], end);
        let (ours, theirs) =
            (rows(&*engine, range, reverse, most), rows(&memory, range, reverse, most));
        assert!(ours == theirs, "step {step}: {} rows, {}", ours.len(), theirs.len());
        let row = random_row(&mut random);
        assert_eq!(engine.get(&row).expect("reads"), memory.get(&row).expect("reads"));
    }
    engine.wipe().expect("wipes");
    assert_eq!(rows(&*engine, (b"", None), false, 10), []);
}

#[test]
fn rows_with_runs_of_the_highest_byte_are_read_backwards() {
    // The last prefix has more runs than are listed as traps.
    for prefix in [&b""[..], b"a\xff\xff\xff\xff", &b"a\xff\xff\xff\xff".repeat(5)] {
        compare_rows_with_runs(prefix);
    }
}

fn compare_rows_with_runs(prefix: &[u8]) {
    let directory = tempfile::tempdir().expect("a directory");
    let path = directory.path().join("engine");
    let (mut engine, memory) = (open_rows(&path), MemoryEngine::new());
    let mut random = fastrand::Rng::with_seed(1);
    // The groups differ in size, so that sled's leaves also begin exactly where a group does.
    let group = |first: u8| {
        let run = vec![255; 4 + usize::from(first)];
        let rests = (0..40 + first).map(move |last| [&run[..], &[last]].concat());
        // Every third group also has a row that is the trap of the one before it.
        let rests = rests.chain(first.is_multiple_of(3).then(Vec::new));
        rests.map(move |rest| [prefix, &[first], &rest].concat().into())
    };
    let all: Vec<Bytes> = (0..30).flat_map(group).collect();
    for kept_share in [1.0, 0.5, 0.02, 0.0] {
        let change = |row: &Bytes| (row.clone(), (random.f32() < kept_share).then(|| row.clone()));
        let changes = Vec::from_iter(all.iter().map(change));
        engine.apply(&changes).expect("applies");
        memory.apply(&changes).expect("applies");
        engine.close().expect("closes");
        engine = open_rows(&path);
        for step in 0..50 {
            let mut bound = || {
                let row = &all[random.usize(..all.len())];
                &row[..row.len().min(prefix.len() + [0, 1, 1, 5, 99][random.usize(..5)])]
            };
            let range = if step == 0 { (&b""[..], None) } else { (bound(), Some(bound())) };
            let (ours, theirs) =
                (rows(&engine, range, true, 5000), rows(&memory, range, true, 5000));
            assert!(ours == theirs, "{range:?}: {} rows, {}", ours.len(), theirs.len());
        }
    }
}

/// Ingested changes shadow older ones and are shadowed by newer ones, also after compaction and
/// reopening.
#[test]
fn ingested_rows_replace_older_ones() {
    BOTH.into_iter().for_each(compare_batches);
}

fn compare_batches(open: Open) {
    let directory = tempfile::tempdir().expect("a directory");
    let path = directory.path().join("engine");
    let mut engine = open(&path);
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
        write_batch(&*engine, &mut changes.iter().cloned()).expect("ingests");
        memory.apply(&changes).expect("applies");
        if step % 20 == 19 {
            engine.flush().expect("flushes");
            drop(engine);
            engine = open(&path);
        }
        let all = (&b""[..], None);
        let (ours, theirs) = (rows(&*engine, all, false, 5000), rows(&memory, all, false, 5000));
        assert!(ours == theirs, "step {step}: {} rows, {}", ours.len(), theirs.len());
        for _ in 0..20 {
            let row = format!("row {:04}", random.u16(0..2000));
            let row = row.as_bytes();
            assert_eq!(engine.get(row).expect("reads"), memory.get(row).expect("reads"));
        }
    }
}

fn tables(directory: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(directory).expect("lists");
    entries
        .map(|entry| entry.expect("is listed").path())
        .filter(|path| path.extension().is_some_and(|it| it == "table"))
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

fn put(engine: &dyn Engine, numbers: impl Iterator<Item = u32>, byte: Option<u8>) {
    let value = byte.map(|byte| Bytes::from(vec![byte; ROW_BYTES as usize]));
    write_batch(engine, &mut numbers.map(|number| (key(number), value.clone()))).expect("ingests");
}

fn limit(engine: &Runs, rows: u64, free_bytes: u64) {
    let rows_bytes = rows * ROW_BYTES;
    let limit = GarbageLimit { rows_bytes, garbage_bytes_max: rows_bytes / 5, free_bytes };
    engine.limit_garbage(limit).expect("limits");
}

fn open(directory: &Path) -> Runs {
    Runs::open(directory.into(), 1 << 20, &DiskBudget::default()).expect("opens")
}

fn merge(engine: &dyn Engine) -> Result<(), StoreError> {
    while engine.collect_garbage()? {}
    Ok(())
}

/// Only a merge reads the corrupt blocks.
#[test]
fn corruption_found_by_a_merge_is_reported() {
    let directory = tempfile::tempdir().expect("a directory");
    let engine = open(directory.path());
    (0..3).for_each(|_| put(&engine, 0..50, Some(1)));
    for path in tables(directory.path()) {
        let mut bytes = fs::read(&path).expect("is read");
        bytes[100_000] ^= 1;
        fs::write(&path, bytes).expect("is written");
    }
    limit(&engine, 0, u64::MAX);
    assert!(matches!(merge(&engine), Err(StoreError::Damaged(_))));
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
        match Runs::open(directory.path().into(), 1 << 20, &DiskBudget::default())
            .and_then(|engine| engine.get(&key(1)))
        {
            Err(StoreError::Damaged(_)) => {}
            value => assert_eq!(value.expect("reads"), Some(key(2)), "byte {offset}"),
        }
        file.write_all_at(&[byte], offset).expect("is written");
    }
}

/// The table has several pages in its filter.
#[test]
fn only_the_tombstones_of_stored_rows_are_kept_and_many_cause_a_merge() {
    let directory = tempfile::tempdir().expect("a directory");
    let engine = open(directory.path());
    let mut stored = (0..10_000).map(|number| (key(2 * number + 1), Some(Bytes::new())));
    Ingest::ingest(&engine, &mut stored).expect("ingests");
    put(&engine, 0..30_000, None);
    assert!((10_000..10_500).contains(&engine.deleted_rows()), "{}", engine.deleted_rows());
    assert_eq!(rows(&engine, (b"", None), false, 1), []);
    merge(&engine).expect("merges");
    assert_eq!(engine.deleted_rows(), 0);
}

#[test]
fn a_snapshot_keeps_its_rows_and_only_its_own_tables() {
    BOTH.into_iter().for_each(compare_snapshots);
}

fn compare_snapshots(open: Open) {
    let directory = tempfile::tempdir().expect("a directory");
    let engine = open(directory.path());
    let (memory, mut random) = (MemoryEngine::new(), fastrand::Rng::with_seed(1));
    let mut snapshots = Vec::new();
    for step in 0..60_u8 {
        let mut change = |row: Bytes| (row, (random.u8(..4) > 0).then(|| vec![step].into()));
        let short: Vec<Change> = (0..20).map(|row| change(vec![row].into())).collect();
        let long = [1, 2].map(|last| change([&[9; LONG_BYTES][..], &[last]].concat().into()));
        match step % 2 {
            0 => write_batch(&*engine, &mut short.iter().cloned()).expect("ingests"),
            _ => engine.apply(&short).expect("applies"),
        }
        engine.apply(&long).expect("applies");
        let changes = [&short[..], &long].concat();
        memory.apply(&changes).expect("applies");
        if [2, 9].contains(&step) {
            snapshots.push((engine.snapshot().expect("has snapshots"), memory.fork()));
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
    merge(&*engine).expect("merges");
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
    let engine =
        Runs::open(directory.path().into(), 16 << 10, &DiskBudget::default()).expect("opens");
    let row = |number: u32| Bytes::copy_from_slice(&number.to_be_bytes());
    let mut changes = (0..100_000).map(|number| (row(number), Some(row(number))));
    Ingest::ingest(&engine, &mut changes).expect("ingests");
    let before = bytes_read();
    for number in (0..100_000).step_by(1000) {
        assert_eq!(engine.get(&row(number)).expect("reads"), Some(row(number)));
    }
    let bytes = (bytes_read() - before) / 100;
    assert!(bytes < 20 << 10, "each read loaded {bytes} bytes");
}

/// Little free space makes the steps small, so that reads and restarts fall inside merges.
#[test]
fn unfinished_merges_keep_all_rows() {
    let directory = tempfile::tempdir().expect("a directory");
    let (mut engine, mut model) = (open(directory.path()), BTreeMap::new());
    let mut random = fastrand::Rng::with_seed(1);
    for step in 0..80 {
        let first = random.u32(..1000);
        let numbers = (first..first + random.u32(1..300)).step_by(random.usize(1..4));
        let byte = (random.u8(..3) > 0).then_some(step);
        put(&engine, numbers.clone(), byte);
        model.extend(numbers.map(|number| (key(number), byte)));
        if step % 16 == 0 {
            engine.drop_files_within(&key(first), Some(&key(first + 300))).expect("drops");
            put(&engine, first..first + 300, None);
            model.extend((first..first + 300).map(|number| (key(number), None)));
        }
        if step % 7 == 0 {
            drop(engine);
            engine = open(directory.path());
        }
        limit(&engine, random.u64(..1000), 600_000);
        for _ in 0..random.u8(..10) {
            engine.collect_garbage().expect("merges");
        }
        let found = rows(&engine, (b"", None), step % 2 == 0, usize::MAX);
        assert_eq!(found.len(), model.values().flatten().count(), "step {step}");
        assert!(found.iter().all(|(row, value)| model[row] == Some(value[0])), "step {step}");
        for (row, byte) in model.iter().step_by(7) {
            assert_eq!(engine.get(row).expect("reads").map(|value| value[0]), *byte, "step {step}");
        }
    }
}

#[test]
fn a_merge_within_the_working_space_frees_deleted_rows_and_keeps_untouched_tables() {
    let directory = tempfile::tempdir().expect("a directory");
    let engine = open(directory.path());
    put(&engine, 0..4000, Some(1));
    let before = tables(directory.path());
    put(&engine, (0..3000).step_by(2), None);
    let working_bytes = engine.space().working_bytes;
    assert!(working_bytes < 600 * ROW_BYTES, "{working_bytes}");
    limit(&engine, 2500, working_bytes);
    merge(&engine).expect("merges");
    engine.close().expect("closes");
    let index_bytes = engine.space().files_bytes - disk_bytes(directory.path());
    assert!(index_bytes <= allocated_bytes(&directory.path().join("index")).expect("measures"));
    assert!(disk_bytes(directory.path()) < 2550 * ROW_BYTES);
    assert!(before.iter().filter(|path| path.exists()).count() >= 4);
}

/// Bounds that share a long prefix make the largest entries of the index.
#[test]
fn the_index_is_counted_and_follows_the_live_tables() {
    let directory = tempfile::tempdir().expect("a directory");
    let engine = open(directory.path());
    let row = |number: u32| Bytes::from([&[b'p'; 4000][..], &key(number)].concat());
    let value = Bytes::from(vec![1; 4200]);
    for _ in 0..12 {
        write_batch(&engine, &mut (0..1500).map(|it| (row(it), Some(value.clone()))))
            .expect("writes");
        limit(&engine, 1200, u64::MAX);
        merge(&engine).expect("merges");
    }
    let index = directory.path().join("index");
    assert_eq!(fs::read_dir(index.join("blobs")).expect("lists").count(), 0);
    assert!(allocated_bytes(&index).expect("measures") < 2 << 20);
    assert!((0..1500).all(|it| engine.get(&row(it)).expect("reads").is_some()));
    assert_eq!(rows(&engine, (b"", Some(&row(700))), true, usize::MAX).len(), 700);
    assert!(engine.space().files_bytes > disk_bytes(directory.path()));
}

/// Writes, restarts and scans fall inside the copies.
#[test]
fn the_files_of_sled_rows_follow_the_live_rows() {
    let directory = tempfile::tempdir().expect("a directory");
    let (mut engine, memory) = (open_rows(directory.path()), MemoryEngine::new());
    let (mut random, mut copying_steps) = (fastrand::Rng::with_seed(1), 0);
    let all = |engine: &dyn EngineRows, reverse| rows(engine, (b"", None), reverse, usize::MAX);
    for round in 0..4 {
        for target in [&engine as &dyn Engine, &memory] {
            put(target, 0..3000, Some(round));
            put(target, 300..3000, None);
        }
        let (snapshot, expected) = (engine.snapshot().expect("has snapshots"), memory.fork());
        let restarts = round == 1;
        while engine.collect_garbage().expect("copies") {
            copying_steps += 1;
            let (number, byte) = (random.u32(..400), random.bool().then(|| random.u8(..)));
            put(&engine, (number..400).step_by(50), byte);
            put(&memory, (number..400).step_by(50), byte);
            assert!(all(&*snapshot, round % 2 == 0) == all(&expected, round % 2 == 0));
            if restarts {
                break;
            }
        }
        if restarts {
            assert_eq!(fs::read_dir(directory.path()).expect("lists").count(), 2);
            drop((snapshot, engine));
            engine = open_rows(directory.path());
            merge(&engine).expect("copies");
        }
        assert!(all(&engine, false) == all(&memory, false), "round {round}");
        assert_eq!(fs::read_dir(directory.path()).expect("lists").count(), 1);
        let files_bytes = allocated_bytes(directory.path()).expect("measures");
        assert!(files_bytes <= space_to_write(400 * ROW_BYTES), "{files_bytes}");
    }
    assert!(copying_steps >= 8, "{copying_steps}");
}

#[test]
fn sled_rows_refuses_to_open_a_part_of_a_batch() {
    let directory = tempfile::tempdir().expect("a directory");
    put(&open_rows(directory.path()), 0..10, Some(1));
    let config = sled::Config::new().path(directory.path().join("0")).segment_size(2 << 20);
    let db = test_support::eventually("sled's lock is free", || config.open().ok());
    db.remove(key(3)).and_then(|_| db.flush()).expect("removes");
    drop((db, config));
    let opened = SledRows::open(directory.path().into(), 1 << 20);
    assert!(matches!(opened, Err(StoreError::Damaged(what)) if what.contains("digest")));
}
