//! Tests of the adapter's lock handling and of its value files.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};

use super::large_values::INLINE_BYTES_MAX;
use super::value_files::Pointer;
use super::*;

const SMALL_FILE_BYTES: u64 = 64 << 10;

/// Opens an engine with small value files, so that little data exercises garbage collection.
pub(super) fn open(directory: &Path) -> Result<SledEngine, StoreError> {
    open_with_blocks(directory, BLOCK_BYTES)
}

pub(super) fn small_files(directory: PathBuf) -> LogOptions {
    LogOptions { directory, file_bytes: SMALL_FILE_BYTES, budget: DiskBudget::default() }
}

fn open_with_blocks(directory: &Path, block_bytes: usize) -> Result<SledEngine, StoreError> {
    let engine = SledEngine::open(directory.to_owned(), 1 << 20, 500)?;
    let Files { rows, data } = engine.files()?;
    let db = rows.sled.blocks().db().clone();
    let blocks = Blocks::open(db, block_bytes, small_files(directory.join("blocks")))?;
    let sled = LargeValues::open(blocks, small_files(directory.join("values")))?;
    let rows = Runs::open(sled, directory.join("runs"), DiskBudget::default())?;
    *engine.files.write() = Some(Files { rows: Arc::new(rows), data });
    Ok(engine)
}

fn all(engine: &SledEngine, reverse: bool) -> BTreeMap<Bytes, Bytes> {
    let mut rows = BTreeMap::new();
    let mut visit = |row: &[u8], value| rows.insert(Bytes::copy_from_slice(row), value).is_none();
    engine.scan(&[], None, reverse, &mut visit).expect("scans");
    rows
}

fn value_files(directory: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(directory.join("values")).expect("lists");
    entries.map(|entry| entry.expect("lists").path()).collect()
}

fn value_files_bytes(directory: &Path) -> u64 {
    value_files(directory).iter().map(|file| fs::metadata(file).expect("exists").len()).sum()
}

fn set(row: u8, value: Vec<u8>) -> Change {
    (vec![row].into(), Some(value.into()))
}

#[test]
fn a_locked_database_is_not_reported_as_corrupt() {
    let directory = tempfile::tempdir().expect("a directory");
    let _first = open(directory.path()).expect("opens");
    assert!(matches!(open(directory.path()), Err(StoreError::Io(_))));
}

#[test]
fn values_of_any_size_survive_garbage_collection_and_reopening() {
    let directory = tempfile::tempdir().expect("a directory");
    let path = directory.path();
    let mut engine = open(path).expect("opens");
    let mut model = BTreeMap::new();
    let mut random = fastrand::Rng::with_seed(1);
    for step in 0..1500_u32 {
        let mut changes = BTreeMap::new();
        for _ in 0..random.usize(1..8) {
            // Low rows change often and high rows rarely, which leaves files partly live.
            let highest = random.u8(..100);
            let row = Bytes::from(vec![random.u8(..=highest)]);
            let length =
                [0, 20, INLINE_BYTES_MAX, INLINE_BYTES_MAX + 1, 3000, 9000][random.usize(..6)];
            let value = match random.u8(..10) {
                0 => None,
                1 => Some(Pointer { file: 0, offset: 9, length: 600 }.encode(&row).to_vec()),
                _ => Some(step.to_le_bytes().repeat(length / 4 + 1)[..length].to_vec()),
            };
            changes.insert(row, value.map(Bytes::from));
        }
        let changes: Vec<Change> = changes.into_iter().collect();
        engine.apply(&changes).expect("applies");
        for (row, value) in changes {
            assert_eq!(engine.get(&row).expect("reads"), value, "step {step}");
            match value {
                Some(value) => model.insert(row, value),
                None => model.remove(&row),
            };
        }
        let live_bytes: u64 = model.values().map(|value| value.len() as u64 + 9).sum();
        let bytes = value_files_bytes(path);
        assert!(bytes <= 2 * live_bytes + 5 * SMALL_FILE_BYTES, "{bytes} for {live_bytes}");
        if step % 300 == 299 {
            engine.flush().expect("flushes");
            drop(engine);
            // A kill leaves a torn record at the end of a file, or a file that sled does not know.
            for file in value_files(path) {
                let torn = [fs::read(&file).expect("reads"), vec![0xff; 11]].concat();
                fs::write(file, torn).expect("writes");
            }
            let unknown = path.join(format!("values/{}", step * 1000));
            fs::write(&unknown, "torn").expect("writes");
            engine = open(path).expect("opens");
            assert!(!unknown.exists());
            while engine.collect_garbage().expect("collects") {}
            assert!(value_files_bytes(path) <= 2 * live_bytes + SMALL_FILE_BYTES / 4);
            assert!(all(&engine, false) == model && all(&engine, true) == model, "step {step}");
        }
    }
    while engine.delete_range(&[], None, 7).expect("deletes") == 7 {}
    assert_eq!((all(&engine, false).len(), value_files(path).len()), (0, 0));
}

#[test]
fn a_scan_follows_a_value_whose_file_is_removed_meanwhile() {
    let directory = tempfile::tempdir().expect("a directory");
    let engine = open(directory.path()).expect("opens");
    let large = |row| set(row, vec![row; 30_000]);
    engine.apply(&[large(1), large(2), large(3)]).expect("applies");
    let mut seen = Vec::new();
    let mut visit = |row: &[u8], value: Bytes| {
        if row == [1] {
            engine.apply(&[(vec![1].into(), None), (vec![2].into(), None)]).expect("applies");
            while engine.collect_garbage().expect("collects") {}
            assert!(!directory.path().join("values/0").exists());
        }
        seen.push((Bytes::copy_from_slice(row), Some(value)));
        true
    };
    engine.scan(&[], None, false, &mut visit).expect("scans");
    assert!(seen == [large(1), large(3)]);
}

#[test]
fn reads_beside_garbage_collection_find_whole_values() {
    let directory = tempfile::tempdir().expect("a directory");
    let engine = open(directory.path()).expect("opens");
    engine.apply(&[set(0, vec![7; 1000]), set(1, vec![0; 20_000])]).expect("applies");
    let is_done = AtomicBool::new(false);
    std::thread::scope(|scope| {
        scope.spawn(|| {
            while !is_done.load(Ordering::Relaxed) {
                assert_eq!(engine.get(&[0]).expect("reads").expect("exists"), vec![7; 1000]);
                let value = engine.get(&[1]).expect("reads").expect("exists");
                assert!(value == vec![value[0]; 20_000]);
            }
        });
        let written = (0..=u8::MAX).try_for_each(|byte| {
            engine.apply(&[set(1, vec![byte; 20_000])])?;
            engine.collect_garbage().map(drop)
        });
        is_done.store(true, Ordering::Relaxed);
        written.expect("writes");
    });
}

#[test]
fn a_missing_or_truncated_value_file_is_damage() {
    let damages: [fn(&Path) -> io::Result<()>; 2] =
        [|file| fs::remove_file(file), |file| fs::write(file, "short")];
    for damage in damages {
        let directory = tempfile::tempdir().expect("a directory");
        let engine = open(directory.path()).expect("opens");
        engine.apply(&[set(1, vec![1; 1000])]).expect("applies");
        engine.flush().expect("flushes");
        damage(&directory.path().join("values/0")).expect("damages");
        assert!(matches!(engine.get(&[1]), Err(StoreError::Damaged(_))));
        drop(engine);
        assert!(matches!(open(directory.path()), Err(StoreError::Damaged(_))));
    }
}

#[test]
fn untouched_rows_are_found_while_their_blocks_are_split_and_merged() {
    let directory = tempfile::tempdir().expect("a directory");
    let engine = open_with_blocks(directory.path(), 64).expect("opens");
    let row = |number: u16| Bytes::copy_from_slice(&number.to_be_bytes());
    let rows = |is_kept: bool| (0..1000).filter(move |it| (it % 50 == 0) == is_kept).map(row);
    let kept: Vec<Change> = rows(true).map(|row| (row.clone(), Some(row))).collect();
    engine.apply(&kept).expect("applies");
    std::thread::scope(|scope| {
        let writer = scope.spawn(|| {
            for round in 0..8 {
                let change = |row: Bytes| (row.clone(), (round % 2 == 0).then_some(row));
                let changes: Vec<Change> = rows(false).map(change).collect();
                changes.chunks(200).for_each(|batch| engine.apply(batch).expect("applies"));
            }
        });
        for reverse in [false, true].into_iter().cycle() {
            for (row, value) in kept.iter().cycle().take(200) {
                assert_eq!(engine.get(row).expect("reads"), *value);
            }
            let scanned = all(&engine, reverse);
            assert!(kept.iter().all(|(row, _)| scanned.contains_key(row)));
            if writer.is_finished() {
                break;
            }
        }
    });
    assert_eq!(all(&engine, false).len(), kept.len());
}
