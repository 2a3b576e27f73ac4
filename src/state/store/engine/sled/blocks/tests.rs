//! Compares the blocks with a `BTreeMap`, also after a kill, and damages them.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use fastrand::Rng;

use super::*;
use crate::store::engine::sled::tests::small_files;

type Model = BTreeMap<Bytes, Bytes>;

fn open(directory: &Path, block_bytes: usize) -> Blocks {
    let config = sled::Config::new().path(directory).cache_capacity(4096).flush_every_ms(None);
    Blocks::open(config.open().expect("opens"), block_bytes, files(directory)).expect("opens")
}

fn files(directory: &Path) -> LogOptions {
    small_files(directory.join("blocks"))
}

fn copy_block_files(from: &Path, to: &Path) {
    fs::create_dir_all(to.join("blocks")).expect("creates");
    for file in fs::read_dir(from.join("blocks")).expect("lists").map(Result::unwrap) {
        fs::copy(file.path(), to.join("blocks").join(file.file_name())).expect("copies");
    }
}

/// Returns a row that may be empty, a prefix of other rows, longer than a block, or a long row.
fn random_row(random: &mut Rng) -> Bytes {
    let prefix = match random.u8(..30) {
        0 => vec![1; 300],
        1 | 2 => vec![1; STUB_BYTES - 1],
        3 => vec![255; STUB_BYTES - 1],
        _ => Vec::new(),
    };
    let rest = (0..random.usize(..6)).map(|_| [0, 1, 2, 255][random.usize(..4)]);
    prefix.into_iter().chain(rest).collect()
}

/// Returns a batch in random order. The rows grow for 50 steps, and then shrink for 50 steps.
fn random_changes(random: &mut Rng, model: &Model, step: usize) -> Vec<Change> {
    let (count, mut changes) = ([1, 3, 40][random.usize(..3)], BTreeMap::new());
    for _ in 0..count {
        let value = vec![step as u8; [0, 5, 20, 200][random.usize(..4)]];
        let is_kept = random.u8(..10) < if step % 100 < 50 { 9 } else { 1 };
        changes.insert(random_row(random), is_kept.then(|| value.into()));
    }
    if step % 100 >= 50 {
        let neighbours = model.range(random_row(random)..).take(2 * count);
        changes.extend(neighbours.map(|(row, _)| (row.clone(), None)));
    }
    let mut changes: Vec<Change> = changes.into_iter().collect();
    random.shuffle(&mut changes);
    changes
}

fn apply(model: &mut Model, changes: &[Change]) {
    for (row, value) in changes.iter().cloned() {
        match value {
            Some(value) => model.insert(row, value),
            None => model.remove(&row),
        };
    }
}

fn scan(
    blocks: &Blocks,
    (first, end): (&[u8], Option<&[u8]>),
    reverse: bool,
    most: usize,
) -> Result<Vec<(Bytes, Bytes)>, StoreError> {
    let mut rows = Vec::new();
    blocks.scan(first, end, reverse, &mut |row, value| {
        rows.push((Bytes::copy_from_slice(row), Bytes::copy_from_slice(value)));
        Ok(rows.len() < most)
    })?;
    Ok(rows)
}

/// Returns all rows, and checks that they lie in blocks that cover every row exactly once.
fn checked_rows(blocks: &Blocks) -> Model {
    let (mut rows, mut next) = (Model::new(), Some(Vec::new()));
    for found in blocks.db.iter() {
        let (key, value) = found.expect("reads");
        let block = blocks.load(key, value).expect("reads").expect("is valid");
        assert_eq!(Some(block.low()), next.as_deref());
        assert!(block.rows().count() > 0 || block.high().is_none());
        let mut bytes = 0;
        for (row, value) in block.rows() {
            assert!(row >= block.low() && block.high().is_none_or(|high| row < high));
            assert!(bytes <= blocks.block_bytes, "only the last row may exceed the size");
            bytes += row.len() + value.len();
            let mut insert = |row: &[u8], value: &[u8]| {
                rows.insert(Bytes::copy_from_slice(row), Bytes::copy_from_slice(value));
                Ok(false)
            };
            if is_long(row) {
                let is_unused =
                    long_rows::scan(&blocks.long_rows, row, (&[], None), false, &mut insert);
                assert!(row.len() == STUB_BYTES && !is_unused.expect("scans"));
            } else {
                insert(row, value).expect("inserts");
            }
        }
        next = block.high().map(<[u8]>::to_vec);
    }
    assert_eq!(next, None);
    for key in blocks.long_rows.iter().keys() {
        let row = Bytes::copy_from_slice(&key.expect("reads")[1..]);
        assert!(rows.keys().any(|other| stub_of(other) == stub_of(&row)), "a stub is missing");
        rows.insert(row.clone(), blocks.get(&row).expect("reads").expect("exists"));
    }
    rows
}

#[test]
fn reads_and_scans_match_a_btree_map() {
    for (seed, block_bytes) in (0..).zip([16, 100, 400, BLOCK_BYTES]) {
        let directory = tempfile::tempdir().expect("a directory");
        let blocks = open(directory.path(), block_bytes);
        let (mut model, mut random) = (Model::new(), Rng::with_seed(seed));
        for step in 0..250 {
            let changes = random_changes(&mut random, &model, step);
            apply(&mut model, &changes);
            blocks.write(changes, random.bool()).expect("writes");
            let (first, end) = (random_row(&mut random), random_row(&mut random));
            assert_eq!(blocks.get(&first).expect("reads").as_ref(), model.get(&first));
            let (end, most) = (random.bool().then_some(&end[..]), random.usize(1..80));
            let within =
                |(row, _): &(Bytes, Bytes)| *row >= first && end.is_none_or(|it| *row < it);
            let mut expected: Vec<_> = model.clone().into_iter().filter(within).collect();
            for reverse in [false, true] {
                let found = scan(&blocks, (&first, end), reverse, most).expect("scans");
                assert!(found.iter().eq(expected.iter().take(most)), "seed {seed}, step {step}");
                expected.reverse();
            }
            assert!(step % 10 != 9 || checked_rows(&blocks) == model, "seed {seed}, step {step}");
        }
        blocks.write(model.into_keys().map(|row| (row, None)).collect(), false).expect("writes");
        assert_eq!((checked_rows(&blocks).len(), blocks.db.len()), (0, 1));
    }
}

/// A killed process leaves a prefix of what sled appended to its file.
#[test]
fn a_kill_during_a_write_loses_no_other_row_and_splits_no_atomic_batch() {
    let (mut random, mut partial_writes) = (Rng::with_seed(1), 0);
    for round in 0..8 {
        let directory = tempfile::tempdir().expect("a directory");
        let (blocks, mut before) = (open(directory.path(), 100), Model::new());
        let mut changes = Vec::new();
        let mut file_before = Vec::new();
        // A file is removed only after the write that a kill would have interrupted.
        let all_files = tempfile::tempdir().expect("a directory");
        for step in [0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 45 + round] {
            apply(&mut before, &changes);
            file_before = fs::read(directory.path().join("db")).expect("reads");
            let batches = std::iter::repeat_with(|| random_changes(&mut random, &before, step));
            changes = batches.take(4).max_by_key(Vec::len).expect("a batch");
            blocks.write(changes.clone(), round % 2 == 0).expect("writes");
            copy_block_files(directory.path(), all_files.path());
            blocks.flush().expect("flushes");
        }
        let mut after = before.clone();
        apply(&mut after, &changes);
        let file = fs::read(directory.path().join("db")).expect("reads");
        let used = |file: &[u8]| file.iter().rposition(|byte| *byte != 0).expect("is not empty");
        for _ in 0..5 {
            let copy = tempfile::tempdir().expect("a directory");
            // A message may end with zeros, so the earlier writes may reach a little further.
            let earliest = used(&file).min(used(&file_before) + 200);
            let mut torn = file[..random.usize(earliest..=used(&file))].to_vec();
            torn.resize(file.len(), 0);
            fs::write(copy.path().join("db"), torn).expect("writes");
            copy_block_files(all_files.path(), copy.path());
            let found = checked_rows(&open(copy.path(), 100));
            for row in [&before, &after, &found].into_iter().flat_map(Model::keys) {
                assert!([before.get(row), after.get(row)].contains(&found.get(row)), "{round}");
            }
            let is_partial = found != before && found != after;
            assert!(!is_partial || round % 2 == 1, "round {round}");
            partial_writes += usize::from(is_partial);
        }
    }
    assert!(partial_writes > 5, "only {partial_writes} kills interrupted a write");
}

#[test]
fn a_lost_or_changed_block_is_damage() {
    let directory = tempfile::tempdir().expect("a directory");
    let blocks = open(directory.path(), 100);
    let row = |number: u8| Bytes::from(vec![number]);
    blocks.write((0..40).map(|it| (row(it), Some(row(it)))).collect(), false).expect("writes");
    let stored: Vec<_> = blocks.db.iter().collect::<Result<_, _>>().expect("reads");
    assert!(stored.len() > 3);
    for (key, value) in stored {
        let block = blocks.load(key.clone(), value.clone()).expect("reads").expect("is valid");
        let (row, _) = block.rows().next().expect("has a row");
        for damaged in [None, Some(value[..value.len() - 10].into()), Some(IVec::default())] {
            blocks.commit(vec![(key.clone(), damaged)]).expect("damages");
            assert!(matches!(blocks.get(row), Err(StoreError::Damaged(_))));
            for reverse in [false, true] {
                let scanned = scan(&blocks, (&[], None), reverse, usize::MAX);
                assert!(matches!(scanned, Err(StoreError::Damaged(_))));
            }
        }
        blocks.db.insert(key, value).expect("repairs");
    }
}

#[test]
fn an_outdated_block_or_long_row_is_found_when_the_database_opens() {
    let directory = tempfile::tempdir().expect("a directory");
    let blocks = open(directory.path(), 100);
    let row = |number: u8| Bytes::from(vec![number; if number < 38 { 1 } else { STUB_BYTES }]);
    let write = |rows: std::ops::Range<u8>, value: &'static str| {
        blocks.write(rows.map(|it| (row(it), Some(value.into()))).collect(), false).expect("writes")
    };
    write(0..40, "old");
    let trees = [&*blocks.db, &blocks.long_rows];
    let old = trees.map(|tree| tree.iter().next().expect("has a row").expect("reads"));
    write(0..40, "new");
    write(20..21, "later");
    let reopened = || Blocks::open(blocks.db.clone(), 100, files(directory.path())).map(drop);
    for (tree, (key, value)) in trees.into_iter().zip(old) {
        reopened().expect("is intact");
        let current = tree.insert(&key, value).expect("reverts").expect("exists");
        assert!(matches!(reopened(), Err(StoreError::Damaged(_))));
        tree.insert(key, current).expect("repairs");
    }
}

#[test]
fn a_long_row_is_not_written_again_with_its_neighbours() {
    let directory = tempfile::tempdir().expect("a directory");
    let blocks = open(directory.path(), BLOCK_BYTES);
    let (long, value) = (Bytes::from(vec![9; 600_000]), Bytes::from(vec![0; 100]));
    // Enough rows with a long shared prefix that it becomes a separator in sled's inner pages.
    let others = (0..20).map(|it| Bytes::from([&long[..], &[it]].concat()));
    let rows = others.chain([long.clone()]).map(|row| (row, Some(value.clone())));
    blocks.write(rows.collect(), false).expect("writes");
    assert_eq!(scan(&blocks, (&[], None), false, 30).expect("scans").len(), 21);
    let blobs = || {
        blocks.flush().expect("flushes");
        let files = fs::read_dir(directory.path().join("blobs")).expect("lists");
        files.map(|file| file.expect("lists").file_name()).collect::<Vec<_>>()
    };
    // sled writes each page of this size to a new file. Its garbage collection does so now and then.
    let (mut known, mut rewrites) = (blobs(), 0);
    assert!(!known.is_empty());
    for batch in 0..100_u8 {
        let rows = (0..20).map(|it| (vec![8, batch, it].into(), Some(value.clone())));
        blocks.write(rows.collect(), false).expect("writes");
        let before = std::mem::replace(&mut known, blobs());
        rewrites += usize::from(known.iter().any(|file| !before.contains(file)));
    }
    assert!(rewrites < 30, "{rewrites} of 100 batches have written a large page");
    assert_eq!(blocks.get(&long).expect("reads"), Some(value));

    blocks.long_rows.insert([&[LONG_ROW], &long[..]].concat(), &[0; 104][..]).expect("damages");
    assert!(matches!(blocks.get(&long), Err(StoreError::Damaged(_))));
    assert!(matches!(scan(&blocks, (&[], None), true, 30), Err(StoreError::Damaged(_))));
}

#[test]
fn an_outdated_block_in_a_file_is_damage() {
    let directory = tempfile::tempdir().expect("a directory");
    let blocks = open(directory.path(), BLOCK_BYTES);
    for byte in [1, 2] {
        blocks.write(vec![("row".into(), Some(vec![byte; 2000].into()))], false).expect("writes");
    }
    let path = directory.path().join("blocks/0");
    let both = fs::read(&path).expect("reads");
    fs::write(&path, both[..both.len() / 2].repeat(2)).expect("writes");
    assert!(matches!(blocks.get(b"row"), Err(StoreError::Damaged(_))));
}
