//! Tests that the disk space of a flushed database is freed, whenever the process is killed.

use std::os::unix::fs::MetadataExt;

use super::*;

const FLUSHED: u32 = 2;
const FREED_BYTES: u64 = 4 << 20;

fn disk_bytes(directory: &Path) -> u64 {
    let bytes = |file: &std::path::PathBuf| fs::metadata(file).map_or(0, |it| it.blocks() * 512);
    files(&directory.join("engine")).iter().map(bytes).sum()
}

fn put(store: &Store, space: u32, values: usize, value_bytes: usize) {
    let mut entry = store.entry();
    for number in 0..values {
        entry.put(&row(space, &format!("{number:03}")), vec![number as u8; value_bytes].into());
    }
    entry.commit(store.applied() + 1);
}

/// Flushes all memtables, and stops before any other work.
fn flush_only(store: &Store) {
    store.freeze_for_flush();
    while store.flushed() < store.applied() {
        store.flush_step(&|| u64::MAX).expect("flushes");
    }
}

/// Returns a store with a few rows on either side of a space of 20 MiB, which is then retired.
fn with_retired_space(engine: Choice, directory: &Path) -> Store {
    let (store, _) = open(engine, directory);
    put(&store, FLUSHED - 1, 4, 10);
    put(&store, FLUSHED, 20, 1 << 20);
    put(&store, FLUSHED + 1, 4, 1000);
    flush(&store);
    retire(&store, FLUSHED);
    store
}

fn retire(store: &Store, space: u32) {
    let mut entry = store.entry();
    entry.retire_space(space);
    entry.commit(store.applied() + 1);
    flush_only(store);
}

#[test]
fn writes_during_a_purge_are_kept() {
    for engine in BOTH {
        let directory = tempfile::tempdir().expect("a directory");
        let store = with_retired_space(engine, directory.path());
        let mut model = exported(&store.freeze());
        for number in 0.. {
            let mut entry = store.entry();
            for row in [row(0, &number.to_string()), row(0, "replaced"), row(9, "replaced")] {
                model.insert(row.clone(), number.to_string().into());
                entry.put(&row, number.to_string().into());
            }
            let deleted = row(0, &(number - 2).to_string());
            model.remove(&deleted);
            entry.delete(&deleted);
            entry.commit(store.applied() + 1);
            flush_only(&store);
            assert_eq!(exported(&store.freeze()), model);
            store.flush_step(&|| u64::MAX).expect("reclaims");
            if store.backlogs().contains(&("flushed_spaces", 0)) {
                break;
            }
            assert!(number < 1000, "the purge does not end");
        }
        flush(&store);
        assert_eq!(all(&store.read()), model);
        assert!(disk_bytes(directory.path()) < FREED_BYTES);
        store.close(u64::MAX).expect("closes");
        drop(store);
        let (store, opened) = open(engine, directory.path());
        assert_eq!(opened.rebuild_reason, None);
        assert_eq!(all(&store.read()), model);
    }
}

#[test]
fn a_purge_can_be_interrupted_after_any_step() {
    for engine in BOTH {
        let directory = tempfile::tempdir().expect("a directory");
        let mut store = with_retired_space(engine, directory.path());
        let (applied, model) = (store.sync().expect("syncs"), exported(&store.freeze()));
        // Each run starts over and gets one step further, until one has finished.
        for steps in 1.. {
            let done = (0..steps).any(|_| !store.flush_step(&|| 0).expect("reclaims").worked());
            drop(store);
            let opened;
            (store, opened) = open(engine, directory.path());
            assert_eq!(opened, Opened { applied, rebuild_reason: None }, "after {steps} steps");
            assert_eq!(exported(&store.freeze()), model);
            if done {
                assert!(steps > 1, "only {steps} steps");
                break;
            }
        }
        assert_eq!(all(&store.read()), model);
        assert!(disk_bytes(directory.path()) < FREED_BYTES);
    }
}

#[test]
fn the_old_tables_stay_until_a_scan_has_ended() {
    let directory = tempfile::tempdir().expect("a directory");
    let store = with_retired_space(tables, directory.path());
    let (view, mut rows) = (store.freeze(), 0);
    let mut visit = |_: &[u8], _: &Bytes| {
        flush(&store);
        rows += 1;
        true
    };
    view.scan(&row(FLUSHED + 1, ""), None, false, &mut visit).expect("scans");
    assert_eq!(rows, 4);
    assert!(disk_bytes(directory.path()) > 20 << 20);
    drop(view);
    flush(&store);
    assert!(disk_bytes(directory.path()) < FREED_BYTES);
}

#[test]
fn a_small_database_beside_a_large_one_is_purged_in_place() {
    for engine in BOTH {
        let directory = tempfile::tempdir().expect("a directory");
        let (store, _) = open(engine, directory.path());
        put(&store, 1, 20, 1 << 20);
        put(&store, FLUSHED, 4, 1000);
        retire(&store, FLUSHED);
        flush(&store);
        assert_eq!(all(&store.read()).len(), 20);
    }
}

#[test]
fn without_space_for_a_flush_the_rows_are_purged() {
    for engine in BOTH {
        let directory = tempfile::tempdir().expect("a directory");
        let store = with_retired_space(engine, directory.path());
        let limits = FlushLimits { log_durable: &|| 0, bytes_max: 0, pause: &|_| () };
        while store.flush_step_within(&limits).expect("reclaims").worked() {}
        assert_eq!(all(&store.read()).len(), 8);
    }
}

#[test]
fn deleted_and_shrunk_values_free_their_space_after_a_restart() {
    for (engine, deletes) in BOTH.into_iter().flat_map(|engine| [(engine, true), (engine, false)]) {
        let directory = tempfile::tempdir().expect("a directory");
        let (store, _) = open(engine, directory.path());
        let rows = (0..200).map(|number| row(1, &format!("{number:03}")));
        let large = rows.clone().map(|row| Ok((row, vec![1; 100_000].into())));
        store.reset_to_rows(1, large).expect("resets");
        assert!(StoreSpace::of(&store).rows_bytes.abs_diff(20_000_000) < 5_000_000);
        let mut entry = store.entry();
        rows.for_each(|row| if deletes { entry.delete(&row) } else { entry.put(&row, "1".into()) });
        entry.commit(2);
        flush_only(&store);
        drop(store);
        let (store, _) = open(engine, directory.path());
        flush(&store);
        assert_eq!(all(&store.read()).len(), if deletes { 0 } else { 200 });
        assert!(disk_bytes(directory.path()) < FREED_BYTES);
    }
}
