//! Tests of memtable flushes, frozen read views, and the deletion of the rows under a discarded key
//! prefix. Some tests kill the store between flush steps.

use super::*;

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
    assert!(together >= 2 && one_by_one >= 6, "only {together} and {one_by_one} steps");
    let ingested = (steps(Persistent::ingesting, false), steps(Persistent::ingesting, true));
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
    for number in 0..100 {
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
    assert_eq!(exported(&before).len(), 102);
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
    let names: Vec<String> = (0..5000).map(|number| number.to_string()).collect();
    apply(&store, &names.iter().map(String::as_str).collect::<Vec<_>>());
    let before = store.unflushed();
    assert_eq!((before.changes_bytes, before.releasing_bytes), (before.memory_bytes, 0));
    store.freeze_for_flush();
    let releasing = std::cell::RefCell::new(Vec::new());
    let pause = |_| {
        let unflushed = store.unflushed();
        assert_eq!(
            MemtableUsage { releasing_bytes: 0, ..unflushed },
            before,
            "the memtable is not freed yet"
        );
        releasing.borrow_mut().push(unflushed.releasing_bytes);
    };
    let limits = FlushLimits { log_durable: &|| 1, bytes_max: usize::MAX, pause: &pause };
    store.flush_step_within(&limits).expect("flushes");
    let releasing = releasing.take();
    assert!(releasing.is_sorted() && releasing.len() > 2);
    assert!(releasing.last() > Some(&(before.changes_bytes / 2)));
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
