//! Tests of memtable flushes, frozen read views, and the deletion of the rows under a discarded key
//! prefix. Some tests kill the store between flush steps.

use std::fs;

use super::*;

#[test]
fn a_torn_journal_means_that_flushing_had_not_begun() {
    let persistent = synced_state();
    let (store, _) = persistent.open();
    apply(&store, &["a", "b", "c"]);
    store.freeze_for_flush();
    store.flush_step(&|| 6).expect("flushes");
    let bytes = persistent.journal.bytes().expect("exists");
    drop(store);
    for length in 0..bytes.len() {
        let persistent = persistent.fork();
        persistent.journal.set(Some(bytes[..length].to_vec()));
        assert_eq!(persistent.open().1, Opened { applied: 5, rebuild_reason: None });
        assert_eq!(persistent.journal.bytes(), None);
    }
}

#[test]
fn a_view_fails_after_a_rebuild() {
    let (store, _) = synced_state().open();
    let view = store.freeze();
    store.reset_to_rows(9, [Ok((row(1, "z"), "snapshot".into()))]).expect("resets");
    assert!(matches!(view.get(&row(1, "a")), Err(StoreError::Replaced)));
    let exported = view.export_rows(&[], &mut |_, _| true);
    assert!(matches!(exported, Err(StoreError::Replaced)));
    assert_eq!(all(&store.read()), Model::from([(row(1, "z"), "snapshot".into())]));
}

#[test]
fn a_flush_passes_neither_the_durable_log_nor_a_frozen_view() {
    let (store, _) = Persistent::default().open();
    apply(&store, &["a"]);
    store.freeze_for_flush();
    assert_eq!(store.flush_step(&|| 0).expect("waits"), FlushProgress::Idle);
    let view = store.freeze();
    apply(&store, &["a"]);
    flush(&store);
    assert_eq!(store.flushed(), 1);
    assert_eq!(view.get(&row(1, "a")).expect("reads"), Some("1".into()));
    drop(view);
    flush(&store);
    assert_eq!(store.flushed(), 2);
}

#[test]
fn a_kill_at_any_step_of_flushing_leaves_an_entry_boundary() {
    // Each entry writes the row "all" and one row of its own, so a state reveals which entries it
    // contains. The memtables are flushed either one by one or all together.
    let run = |persistent: Persistent, together: bool, kill_after: Option<usize>| {
        let (store, _) = persistent.open();
        let mut states = vec![Model::new()];
        let mut steps = 0;
        for number in 0..12 {
            apply(&store, &["all", &format!("own {number}")]);
            if number % 4 == 3 {
                let mut entry = store.entry();
                entry.delete(&row(1, "own 0"));
                entry.retire_space(7);
                states.push(all(&store.read()));
                entry.commit(store.applied() + 1);
                store.freeze_for_flush();
            }
            states.push(all(&store.read()));
            let flushes = !together || number == 11;
            while flushes
                && kill_after != Some(steps)
                && store.flush_step(&|| u64::MAX).expect("flushes").worked()
            {
                steps += 1;
            }
            if kill_after == Some(steps) {
                break;
            }
        }
        (persistent, states, steps)
    };
    let steps = |persistent: fn() -> Persistent, together| run(persistent(), together, None).2;
    let batches: fn() -> Persistent = Persistent::default;
    let (one_by_one, together) = (steps(batches, false), steps(batches, true));
    assert!(together >= 7 && one_by_one >= 12, "only {together} and {one_by_one} steps");
    // With bulk ingestion, each flush takes a single step. Any further steps only delete rows that
    // the store has discarded.
    let ingested = (steps(Persistent::ingesting, false), steps(Persistent::ingesting, true));
    assert!(ingested.0 < one_by_one && ingested.1 < together, "{ingested:?} steps");
    let kills =
        |persistent, together, steps| (0..=steps).map(move |kill| (persistent, together, kill));
    let runs = kills(batches, false, one_by_one)
        .chain(kills(batches, true, together))
        .chain(kills(Persistent::ingesting, false, ingested.0))
        .chain(kills(Persistent::ingesting, true, ingested.1));
    for (persistent, all_together, kill_after) in runs {
        let (persistent, states, _) = run(persistent(), all_together, Some(kill_after));
        for kept in 0..=persistent.engine.unflushed() {
            let persistent = persistent.fork();
            persistent.engine.lose_unflushed(kept);
            let (store, opened) = persistent.open();
            assert_eq!(opened.rebuild_reason, None, "killed after {kill_after}, kept {kept}");
            assert_eq!(
                all(&store.read()),
                states[opened.applied as usize],
                "killed after {kill_after}, kept {kept}, applied {}",
                opened.applied
            );
        }
    }
}

#[test]
fn a_retired_space_is_never_exported_and_is_purged_despite_kills() {
    let persistent = Persistent::default();
    let (store, _) = persistent.open();
    let mut entry = store.entry();
    for number in 0..20 {
        entry.put(&row(5, &number.to_string()), "old".into());
    }
    entry.put(&row(4, "kept"), "4".into());
    entry.put(&row(6, "kept"), "6".into());
    entry.commit(1);
    flush(&store);
    let before = store.freeze();
    let mut entry = store.entry();
    entry.begin_savepoint();
    entry.retire_space(4);
    entry.rollback_savepoint();
    entry.retire_space(5);
    entry.commit(2);
    let live = Model::from([(row(4, "kept"), "4".into()), (row(6, "kept"), "6".into())]);
    assert_eq!(exported(&store.freeze()), live);
    assert_eq!(exported(&before).len(), 22);
    drop(before);
    store.freeze_for_flush();
    // Kill and reopen the store after every step, sometimes before the engine has written its
    // buffers.
    let mut random = fastrand::Rng::with_seed(3);
    let mut store = store;
    loop {
        store.freeze_for_flush();
        let worked = store.flush_step(&|| 2).expect("flushes").worked();
        let applied = store.applied();
        drop(store);
        persistent.engine.lose_unflushed(random.usize(0..2));
        let opened;
        (store, opened) = persistent.open();
        if opened.applied < applied {
            let mut entry = store.entry();
            entry.retire_space(5);
            entry.commit(2);
        }
        assert_eq!(exported(&store.freeze()), live);
        if !worked {
            break;
        }
    }
    assert_eq!(all(&store.read()), live);
}

#[test]
fn memtables_blocked_by_a_view_are_spilled() {
    let directory = tempfile::tempdir().expect("a directory");
    let persistent = Persistent::default();
    let spill_directory = Some(directory.path().to_owned());
    let options = StoreOptions { spill_directory, memtables_bytes_max: 20_000, ..options() };
    let (store, _) = persistent.open_with(options, "boot 1");
    apply(&store, &["a"]);
    let view = store.freeze();
    let mut expected = all(&view);
    for number in 0..1_000 {
        let name = format!("row {}", number % 600);
        let index = apply(&store, &[&name]);
        expected.insert(row(1, &name), index.to_string().into());
        while store.flush_step(&|| u64::MAX).expect("spills").worked() {}
        assert!(!store.unflushed().is_full(), "{:?} at entry {index}", store.unflushed());
    }
    assert_eq!((store.flushed(), all(&view).len()), (1, 1));
    assert_eq!(all(&store.read()), expected);
    for (row, value) in &expected {
        assert_eq!(store.freeze().get(row).expect("reads").as_ref(), Some(value));
    }
    // Without disk space, the memtable stays in memory.
    let (mut number, mut was_disk_full) = (0, false);
    while !store.unflushed().is_full() {
        number += 1;
        expected.insert(
            row(1, "z"),
            apply(&store, &["z", &format!("more {number}")]).to_string().into(),
        );
        expected.insert(row(1, &format!("more {number}")), store.applied().to_string().into());
        let limits = FlushLimits { log_durable: &|| u64::MAX, bytes_max: 100, pause: &|_| () };
        let progress = store.flush_step_within(&limits).expect("waits");
        assert!(matches!(progress, FlushProgress::DiskFull | FlushProgress::Idle), "{progress:?}");
        was_disk_full |= progress == FlushProgress::DiskFull;
    }
    assert!(was_disk_full);
    while store.flush_step(&|| u64::MAX).expect("spills").worked() {}
    assert!(!store.unflushed().is_full());
    assert_eq!(
        fs::read_dir(directory.path()).expect("lists").count(),
        0,
        "spill files must be unlinked"
    );
    drop(view);
    flush(&store);
    assert_eq!(store.flushed(), store.applied());
    drop(store);
    assert_eq!(all(&persistent.open().0.read()), expected);
}

/// A flush must write only log entries that are durable, because other entries can still be
/// replaced. A memtable can be added at any time, so the flush must read the durable log index
/// under the memtable lock.
#[test]
fn the_durable_index_is_read_under_the_memtable_lock() {
    let (store, _) = Persistent::default().open();
    apply(&store, &["a"]);
    store.freeze_for_flush();
    let asked = std::cell::Cell::new(0);
    let durable = || {
        assert!(store.shared.memtables.try_write().is_none(), "the memtable lock is not held");
        asked.set(asked.get() + 1);
        1
    };
    while store.flush_step(&durable).expect("flushes").worked() {}
    assert!(asked.get() > 0);
    assert_eq!(store.flushed(), 1);
}

#[test]
fn many_short_rows_are_ingested_and_others_are_batched() {
    let persistent = Persistent::ingesting();
    let (store, _) = persistent.open();
    let names = |count: usize| (0..count).map(|name| format!("row {name}")).collect::<Vec<_>>();
    let put = |names: &[String]| {
        apply(&store, &names.iter().map(String::as_str).collect::<Vec<_>>());
        store.freeze_for_flush();
    };
    let step = |store: &Store| store.flush_step(&|| u64::MAX).expect("flushes");
    put(&names(4));
    assert_eq!(step(&store), FlushProgress::Flushed(1));
    // Three rows are too few for bulk ingestion, so this flush goes through the journal.
    put(&names(3));
    assert_eq!(step(&store), FlushProgress::Worked);
    assert!(persistent.journal.bytes().is_some());
    assert_eq!(step(&store), FlushProgress::Flushed(2));
    // One key is a byte too long for ingestion, counting its four-byte prefix.
    let long = |bytes: usize| "x".repeat(bytes - 4);
    put(&[names(4), vec![long(INGESTED_ROW_BYTES_MAX + 1)]].concat());
    assert_eq!(step(&store), FlushProgress::Worked);
    while step(&store) != FlushProgress::Flushed(3) {}
    put(&[names(4), vec![long(INGESTED_ROW_BYTES_MAX)]].concat());
    assert_eq!(step(&store), FlushProgress::Flushed(4));
    assert_eq!(persistent.journal.bytes(), None);
    let before = all(&store.read());
    drop(store);
    assert_eq!(all(&persistent.open().0.read()), before);
}

#[test]
fn a_large_ingestion_pauses_between_chunks() {
    let persistent = Persistent::ingesting();
    let options = StoreOptions { memtable_bytes: 64 << 20, ..options() };
    let (store, _) = persistent.open_with(options, "boot 1");
    let mut entry = store.entry();
    for name in 0..10_000 {
        entry.put(&row(1, &format!("{name:05}")), Bytes::from("v"));
    }
    entry.commit(1);
    store.freeze_for_flush();
    let pauses = std::cell::Cell::new(0);
    let pause = |_| {
        // While the flush is paused, reads and writes still work and see all rows.
        assert_eq!(store.read().get(&row(1, "00007")).expect("reads"), Some("v".into()));
        apply(&store, &["meanwhile"]);
        pauses.set(pauses.get() + 1);
    };
    let limits = FlushLimits { log_durable: &|| 1, bytes_max: 0, pause: &pause };
    let progress = store.flush_step_within(&limits).expect("flushes");
    assert_eq!((progress, pauses.get()), (FlushProgress::Flushed(1), 20));
    assert_eq!(all(&store.read()).len(), 10_001);
}

/// A file on a disk that can be made full. A write to the full disk stores half of the data.
#[derive(Clone, Default)]
struct FullDisk {
    file: MemoryFile,
    full: std::sync::Arc<std::sync::atomic::AtomicBool>,
}

impl SmallFile for FullDisk {
    fn read(&self) -> std::io::Result<Option<Vec<u8>>> {
        self.file.read()
    }

    fn write(&self, bytes: &[u8]) -> std::io::Result<()> {
        if self.full.load(std::sync::atomic::Ordering::Relaxed) {
            self.file.write(&bytes[..bytes.len() / 2])?;
            return Err(std::io::ErrorKind::StorageFull.into());
        }
        self.file.write(bytes)
    }

    fn replace(&self, bytes: &[u8]) -> std::io::Result<()> {
        match self.full.load(std::sync::atomic::Ordering::Relaxed) {
            true => Err(std::io::ErrorKind::StorageFull.into()),
            false => self.file.replace(bytes),
        }
    }

    fn remove(&self) -> std::io::Result<()> {
        self.file.remove()
    }
}

#[test]
fn a_journal_write_is_retried_after_a_full_disk() {
    let journal = FullDisk::default();
    let place = StoreLocation { journal: Box::new(journal.clone()), ..StoreLocation::in_memory() };
    let (store, _) = Store::open(options(), place).expect("opens");
    apply(&store, &["a", "b", "c"]);
    store.freeze_for_flush();
    journal.full.store(true, std::sync::atomic::Ordering::Relaxed);
    let before = all(&store.read());
    for _ in 0..2 {
        let progress = store.flush_step(&|| 1).expect("nothing has failed");
        assert_eq!((progress, store.flushed()), (FlushProgress::DiskFull, 0));
        assert!(!progress.worked() && journal.file.bytes().is_none());
        assert_eq!(all(&store.read()), before);
    }
    journal.full.store(false, std::sync::atomic::Ordering::Relaxed);
    flush(&store);
    assert_eq!((store.flushed(), all(&store.read())), (1, before));
}

#[test]
fn the_synced_index_is_recorded_later_after_a_full_disk() {
    let control_file = FullDisk::default();
    let place = StoreLocation {
        control_file: Box::new(control_file.clone()),
        ..StoreLocation::in_memory()
    };
    let (store, _) = Store::open(options(), place).expect("opens");
    apply(&store, &["a", "b", "c"]);
    store.freeze_for_flush();
    flush(&store);
    control_file.full.store(true, std::sync::atomic::Ordering::Relaxed);
    let before = control_file.file.bytes();
    for _ in 0..2 {
        assert_eq!(store.sync().expect("nothing has failed"), 0);
        assert_eq!((store.synced(), store.flushed()), (0, 1));
        assert_eq!(control_file.file.bytes(), before);
    }
    control_file.full.store(false, std::sync::atomic::Ordering::Relaxed);
    assert_eq!((store.sync().expect("syncs"), store.synced()), (1, 1));
    assert_ne!(control_file.file.bytes(), before);
}

#[test]
fn progress_is_reported_during_a_flush() {
    let (store, _) = Persistent::default().open();
    let names: Vec<String> = (0..100).map(|number| number.to_string()).collect();
    apply(&store, &names.iter().map(String::as_str).collect::<Vec<_>>());
    let before = store.unflushed();
    assert_eq!((before.changes_bytes, before.releasing_bytes), (before.memory_bytes, 0));
    store.freeze_for_flush();
    let (mut releasing_bytes, mut steps) = (0, 0);
    while store.flush_step(&|| u64::MAX).expect("flushes") == FlushProgress::Worked {
        let unflushed = store.unflushed();
        assert_eq!(
            MemtableUsage { releasing_bytes: 0, ..unflushed },
            before,
            "the memtable is not freed yet"
        );
        assert!(unflushed.releasing_bytes >= releasing_bytes);
        (releasing_bytes, steps) = (unflushed.releasing_bytes, steps + 1);
    }
    assert!(releasing_bytes > before.changes_bytes / 2 && steps > 2);
    let nothing =
        MemtableUsage { memory_bytes_max: before.memory_bytes_max, ..MemtableUsage::default() };
    assert_eq!(store.unflushed(), nothing);
    // After a rebuild, nothing is left to flush.
    apply(&store, &["z"]);
    store.reset_to_rows(9, [Ok((row(1, "z"), "snapshot".into()))]).expect("resets");
    assert_eq!(store.unflushed(), nothing);
}

#[test]
fn memtables_may_take_more_memory_beside_a_large_cache() {
    let sizes = |cache_bytes| {
        let options = StoreOptions::with_cache(cache_bytes);
        (options.memtable_bytes >> 20, options.memtables_bytes_max >> 20, options.cache_bytes)
    };
    for (cache_bytes, memtable_mib, memtables_mib) in
        [(1 << 20, 64, 512), (1 << 30, 64, 512), (4 << 30, 256, 2048), (1 << 40, 256, 2048)]
    {
        assert_eq!(sizes(cache_bytes), (memtable_mib, memtables_mib, cache_bytes));
    }
}
