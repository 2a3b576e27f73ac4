//! Tests when opening the store rebuilds the storage engine's data, and when it reuses the existing
//! data.

use super::*;
use crate::store::control_file::REBUILD_MARK;

#[test]
fn reused_after_a_killed_process() {
    let (store, opened) = synced_state().open();
    assert_eq!(opened, Opened { applied: 5, rebuild_reason: None });
    assert_eq!(store.read().get(&row(1, "a")).expect("reads"), Some("5".into()));
}

#[test]
fn rebuilt_when_behind_the_synced_index() {
    let persistent = synced_state();
    let old = persistent.fork();
    let (store, _) = persistent.open();
    apply(&store, &["a"]);
    flush(&store);
    store.sync().expect("syncs");
    persistent.engine.wipe().expect("wipes");
    // Restore an older engine, as if the disk had lost synced data.
    let older = Persistent { engine: old.engine, ..persistent };
    assert_wiped(&older, "boot 1", &RebuildReason::LostSyncedData { applied: 5, synced_index: 6 });
}

#[test]
fn rebuilt_when_emptied() {
    let persistent = synced_state();
    persistent.engine.wipe().expect("wipes");
    assert_wiped(&persistent, "boot 1", &RebuildReason::Emptied { synced_index: 5 });
}

#[test]
fn rebuilt_after_a_reboot_without_a_clean_stop() {
    assert_wiped(&synced_state(), "boot 2", &RebuildReason::BootChanged);
}

#[test]
fn reused_after_a_clean_stop_and_a_reboot() {
    let persistent = synced_state();
    let (store, _) = persistent.open();
    apply(&store, &["c"]);
    store.close(u64::MAX).expect("closes");
    assert_eq!(persistent.open_on("boot 2").1, Opened { applied: 6, rebuild_reason: None });
}

#[test]
fn rebuilt_without_a_control_file() {
    let persistent = synced_state();
    persistent.control_file.set(None);
    assert_wiped(&persistent, "boot 1", &RebuildReason::BadControlFile("missing"));
}

#[test]
fn rebuilt_after_any_bit_flip_in_the_control_file() {
    let persistent = synced_state();
    let bytes = persistent.control_file.bytes().expect("exists");
    for bit in 0..bytes.len() * 8 {
        let persistent = persistent.fork();
        let mut damaged = bytes.clone();
        damaged[bit / 8] ^= 1 << (bit % 8);
        persistent.control_file.set(Some(damaged));
        assert_eq!(
            persistent.open().1.rebuild_reason,
            Some(RebuildReason::BadControlFile("damaged"))
        );
    }
}

#[test]
fn rebuilt_after_an_engine_change() {
    let persistent = synced_state();
    let directory = tempfile::tempdir().expect("a directory");
    let place = StoreLocation {
        engine: EngineChoice::Tables {
            directory: directory.path().join("store"),
            cache_bytes: 1 << 20,
        },
        journal: Box::new(MemoryFile::new()),
        control_file: Box::new(persistent.control_file.clone()),
        boot_id: "boot 1".into(),
        boot_clock_ms: || 0,
    };
    let (_, opened) = Store::open(options(), place).expect("opens");
    assert_eq!(opened.rebuild_reason, Some(RebuildReason::OtherEngine { before: "memory".into() }));
}

#[test]
fn rebuilt_after_a_read_found_corruption() {
    let clean = synced_state();
    for bit in 0..40 {
        let persistent = clean.fork();
        persistent.engine.damage(0, bit);
        let (store, opened) = persistent.open();
        assert_eq!(opened.rebuild_reason, None);
        let read = store.read().get(&row(1, "a"));
        assert!(matches!(read, Err(StoreError::Damaged(_))), "bit {bit}: {read:?}");
        drop(store);
        let (_, opened) = persistent.open();
        assert!(matches!(opened.rebuild_reason, Some(RebuildReason::Marked(_))), "{opened:?}");
    }
}

#[test]
fn an_interrupted_rebuild_restarts_and_a_finished_one_is_reused() {
    let persistent = synced_state();
    let (store, _) = persistent.open();
    let mut rebuild = store.rebuild().expect("starts");
    for name in ["a", "b", "c", "d", "e"] {
        rebuild.push(row(1, name), b"snapshot").expect("takes a row");
        assert!(matches!(store.read().get(&row(1, "a")), Err(StoreError::Replaced)));
    }
    let half = persistent.fork();
    assert_wiped(&half, "boot 1", &RebuildReason::Marked("a rebuild was interrupted".into()));
    rebuild.finish(40).expect("finishes");
    assert_eq!((store.applied(), store.synced()), (40, 40));
    assert_eq!(apply(&store, &["b"]), 41);
    drop(store);
    let (store, opened) = persistent.open();
    assert_eq!(opened, Opened { applied: 40, rebuild_reason: None });
    assert_eq!(all(&store.read()).len(), 5);
}

#[test]
fn a_stopped_rebuild_resumes_and_is_reused_once_finished() {
    let persistent = synced_state();
    let (store, _) = persistent.open();
    let mut rebuild = store.rebuild_from(b"snapshot 40").expect("starts");
    for name in ["a", "b", "c"] {
        rebuild.push(row(1, name), b"snapshot").expect("takes a row");
    }
    rebuild.stop().expect("stops");
    drop(store);

    // A power failure after a graceful stop is harmless.
    let (store, opened) = persistent.open_on("boot 2");
    let interrupted =
        Opened { applied: 0, rebuild_reason: Some(RebuildReason::Marked(REBUILD_MARK.into())) };
    assert_eq!(opened, interrupted);
    assert!(matches!(store.read().get(&row(1, "a")), Err(StoreError::Replaced)));
    // Simulate killing the process after the store was reopened. That discards the saved progress
    // of the rebuild.
    let killed = persistent.fork();
    assert_wiped(&killed, "boot 2", &RebuildReason::Marked(REBUILD_MARK.into()));
    let mut rebuild = store.rebuild_from(b"snapshot 40").expect("resumes");
    assert_eq!(rebuild.last(), Some(&row(1, "c")));
    for name in ["d", "e"] {
        rebuild.push(row(1, name), b"snapshot").expect("takes a row");
    }
    rebuild.finish(40).expect("finishes");
    assert_eq!(all(&store.read()).len(), 5);
    drop(store);
    let (store, opened) = persistent.open_on("boot 2");
    assert_eq!(opened, Opened { applied: 40, rebuild_reason: None });
    assert_eq!(all(&store.read()).len(), 5);
}

#[test]
fn a_rebuild_from_other_rows_starts_with_an_empty_engine() {
    let persistent = synced_state();
    let (store, _) = persistent.open();
    let mut rebuild = store.rebuild_from(b"snapshot 40").expect("starts");
    rebuild.push(row(1, "a"), b"snapshot").expect("takes a row");
    rebuild.stop().expect("stops");
    drop(store);
    let (store, _) = persistent.open();
    let rebuild = store.rebuild_from(b"snapshot 30").expect("starts");
    assert_eq!(rebuild.last(), None);
    rebuild.finish(30).expect("finishes");
    assert_eq!(all(&store.read()), Model::new());
}

/// Some machines have the same boot id after every boot, so a reboot must also be detected from the
/// time since boot going backwards.
#[test]
fn rebuilt_when_the_boot_clock_went_backwards() {
    let persistent = Persistent::default();
    let open_at = |boot_clock_ms| {
        let place = StoreLocation { boot_clock_ms, ..persistent.place("boot") };
        Store::open(options(), place).expect("opens")
    };
    let (store, _) = open_at(|| 5_000);
    apply(&store, &["a"]);
    flush(&store);
    store.sync().expect("syncs");
    drop(store);
    assert_eq!(open_at(|| 6_000).1.rebuild_reason, None);
    assert_eq!(open_at(|| 4_000).1.rebuild_reason, Some(RebuildReason::BootChanged));
}
