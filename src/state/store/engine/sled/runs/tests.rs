//! Compares the runs with a `BTreeMap` through merges, snapshots and kills.

use std::collections::BTreeMap;
use std::path::Path;

use fastrand::Rng;

use super::run::BOUND_BYTES_MAX;
use super::*;
use crate::store::engine::sled::SledEngine;
use crate::store::engine::sled::tests::open;
use crate::store::engine::{Engine, Ingest};

type Model = BTreeMap<Bytes, Bytes>;

/// Returns a row. Many share a prefix that is longer than a bound in the index of a run.
fn random_row(random: &mut Rng) -> Bytes {
    let prefix = vec![5; [0, 0, BOUND_BYTES_MAX - 1, BOUND_BYTES_MAX + 9][random.usize(..4)]];
    let rest = (0..random.usize(..5)).map(|_| random.u8(..7));
    prefix.into_iter().chain(rest).collect()
}

fn compare(rows: &dyn EngineRows, model: &Model, random: &mut Rng) {
    for row in std::iter::repeat_with(|| random_row(random)).take(20) {
        assert_eq!(rows.get(&row).expect("reads").as_ref(), model.get(&row));
    }
    let (first, end) = (random_row(random), random_row(random));
    let (end, most) = (random.bool().then_some(&end[..]), 1 << random.usize(..13));
    let within = model.range(first.clone()..).filter(|(row, _)| end.is_none_or(|it| **row < it));
    let mut expected: Vec<_> = within.collect();
    for reverse in [false, true] {
        let mut found = 0;
        let mut visit = |row: &[u8], value: Bytes| {
            assert!(*expected[found].0 == row && *expected[found].1 == value);
            found += 1;
            found < most
        };
        rows.scan(&first, end, reverse, &mut visit).expect("scans");
        assert_eq!(found, expected.len().min(most));
        expected.reverse();
    }
}

fn files(directory: &Path, kind: &str) -> Vec<PathBuf> {
    let entries = fs::read_dir(directory.join(kind)).expect("lists");
    entries.map(|entry| entry.expect("lists").path()).collect()
}

fn ingest(engine: &SledEngine, changes: impl IntoIterator<Item = Change>) {
    Ingest::ingest(engine, &mut changes.into_iter()).expect("ingests");
}

#[test]
fn rows_and_snapshots_match_a_btree_map_at_every_step_of_a_merge() {
    let mut interrupted_merges = 0;
    for seed in test_support::selected_seeds(2) {
        let directory = tempfile::tempdir().expect("a directory");
        let (mut engine, mut random) =
            (open(directory.path()).expect("opens"), Rng::with_seed(seed));
        let (mut model, mut snapshots) = (Model::new(), Vec::new());
        for step in 0..=u8::MAX {
            match random.u8(..20) {
                0..7 => {
                    let count = [0, 3, 100, 2500][random.usize(..4)];
                    let change = |_| {
                        let bytes = if random.u8(..50) == 0 {
                            random.usize(..25_000)
                        } else {
                            random.usize(..90)
                        };
                        let value = (random.u8(..3) > 0).then(|| vec![step; bytes].into());
                        (random_row(&mut random), value)
                    };
                    let changes: BTreeMap<Bytes, Option<Bytes>> = (0..count).map(change).collect();
                    model.retain(|row, _| !changes.contains_key(row));
                    model.extend(
                        changes.iter().filter_map(|it| Some((it.0.clone(), it.1.clone()?))),
                    );
                    match random.bool() {
                        true => ingest(&engine, changes),
                        false => engine.apply(&Vec::from_iter(changes.into_iter().rev())).unwrap(),
                    }
                }
                7 => snapshots.push((engine.snapshot().expect("has snapshots"), model.clone())),
                8 => drop(snapshots.pop()),
                9 => {
                    let is_merging = engine.files().unwrap().rows.writer.lock().merge.is_some();
                    interrupted_merges += u32::from(is_merging);
                    engine.flush().expect("flushes");
                    snapshots.clear();
                    drop(engine);
                    fs::write(directory.path().join("runs/9999"), "torn").expect("writes");
                    engine = open(directory.path()).expect("opens");
                }
                _ => _ = engine.collect_garbage().expect("merges"),
            }
            compare(&engine, &model, &mut random);
            snapshots.iter().for_each(|(rows, model)| compare(&**rows, model, &mut random));
        }
        snapshots.clear();
        while engine.collect_garbage().expect("merges") {}
        compare(&engine, &model, &mut random);
        assert_eq!((files(directory.path(), "runs").len(), engine.deleted_rows()), (0, 0));
        let sizes =
            files(directory.path(), "blocks").into_iter().map(|it| it.metadata().unwrap().len());
        let live_bytes = engine.files().expect("is open").rows.sled.blocks().bytes();
        assert!(sizes.sum::<u64>() < 3 * live_bytes, "garbage is left with seed {seed}");
    }
    assert!(interrupted_merges > 0);
}

#[test]
fn a_lasting_snapshot_does_not_let_small_runs_pile_up() {
    let directory = tempfile::tempdir().expect("a directory");
    let engine = open(directory.path()).expect("opens");
    let snapshot = engine.snapshot().expect("has snapshots");
    for number in 0..200 {
        engine.apply(&[(vec![number].into(), Some(vec![0; 300].into()))]).expect("applies");
        assert!(!engine.collect_garbage().expect("looks for work"));
        assert!(files(directory.path(), "runs").len() < 10);
    }
    assert_eq!(snapshot.get(&[0]).expect("reads"), None);
}

#[test]
fn flushes_without_a_gap_merge_as_they_write() {
    let directory = tempfile::tempdir().expect("a directory");
    let engine = open(directory.path()).expect("opens");
    let value = Bytes::from(vec![1; 2 << 20]);
    (0..36).for_each(|_| ingest(&engine, [("row".into(), Some(value.clone()))]));
    assert!(files(directory.path(), "runs").len() < 10);
}

#[test]
fn a_merge_copies_blocks_only_while_its_garbage_lacks_space() {
    let change = |row: u32| (Bytes::copy_from_slice(&row.to_be_bytes()), Some(vec![1; 400].into()));
    let changes: Vec<Change> = (0..20_000).map(change).collect();
    // The blocks take 8 MiB, in files of 4 MiB that the merge empties one after the other.
    for (free_bytes, must_copy) in [(28 << 20, false), (8 << 20, true)] {
        let directory = tempfile::tempdir().expect("a directory");
        let engine = SledEngine::open(directory.path().into(), 1 << 20, 500).expect("opens");
        changes.chunks(500).for_each(|batch| engine.apply(batch).expect("applies"));
        ingest(&engine, changes.iter().step_by(2).cloned());
        assert!(engine.collect_garbage().expect("begins the merge"));
        let runs = engine.files().expect("is open").rows;
        let mut writer = runs.writer.lock();
        writer.merge.as_mut().expect("is merging").0.free_bytes = free_bytes;
        let steps = std::iter::from_fn(|| runs.merge_step(&mut writer).expect("merges"));
        // The last step merges no changes either.
        let copying_steps = steps.filter(|bytes| *bytes == 0).count() - 1;
        assert_eq!(copying_steps > 0, must_copy, "{copying_steps} with {free_bytes} bytes free");
    }
}

#[test]
fn a_changed_or_missing_run_is_damage() {
    let directory = tempfile::tempdir().expect("a directory");
    let engine = open(directory.path()).expect("opens");
    ingest(&engine, [("row".into(), Some("value".into()))]);
    let (path, is_damage) =
        (directory.path().join("runs/1"), |it| matches!(it, StoreError::Damaged(_)));
    let mut bytes = fs::read(&path).expect("reads");
    bytes[9] ^= 1;
    fs::write(&path, &bytes).expect("writes");
    assert!(engine.get(b"row").is_err_and(is_damage));
    assert!(engine.collect_garbage().is_err_and(is_damage));
    drop(engine);
    *bytes.last_mut().expect("has an index") ^= 1;
    fs::write(&path, &bytes).expect("writes");
    assert!(open(directory.path()).is_err_and(is_damage));
    fs::remove_file(&path).expect("removes");
    assert!(open(directory.path()).is_err_and(is_damage));
}

#[test]
fn a_scan_does_not_read_a_large_value_beside_its_range() {
    let directory = tempfile::tempdir().expect("a directory");
    let engine = open(directory.path()).expect("opens");
    ingest(&engine, ["bb", "dd"].map(|row| (row.into(), Some(vec![1; 100_000].into()))));
    fs::write(directory.path().join("runs/1"), "").expect("makes every read fail");
    let reads = |(first, end): (&str, &str)| {
        engine.scan(first.as_bytes(), Some(end.as_bytes()), false, &mut |_, _| true).is_err()
    };
    assert_eq!(
        [("a", "ba"), ("bc", "dc"), ("de", "z"), ("d", "e")].map(reads),
        [false, false, false, true]
    );
}
