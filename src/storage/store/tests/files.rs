//! Tests of the store on real files, with each engine.

mod cold_reads;
mod damage;
mod layered;
mod power_failure;
mod reclaim;

use std::fs;

use super::*;

fn tables(directory: &Path) -> EngineChoice {
    EngineChoice::Tables { directory: directory.join("engine"), cache_bytes: 1 << 20 }
}

fn sled_rows(directory: &Path) -> EngineChoice {
    EngineChoice::SledRows { directory: directory.join("engine"), cache_bytes: 1 << 20 }
}

type Choice = fn(&Path) -> EngineChoice;

const BOTH: [Choice; 2] = [tables, sled_rows];

fn place(engine: Choice, directory: &Path, boot_id: &str) -> StoreLocation {
    StoreLocation {
        engine: engine(directory),
        journal: Box::new(RealFile::new(directory.join("drain.journal"))),
        control_file: Box::new(RealFile::new(directory.join("store.trust"))),
        boot_id: boot_id.to_owned(),
        boot_clock_ms: || 0,
    }
}

/// Returns a directory with a store that has synced 3 entries.
fn synced(engine: Choice) -> tempfile::TempDir {
    let directory = tempfile::tempdir().expect("a directory");
    let (store, opened) = open(engine, directory.path());
    assert_eq!(opened, Opened { applied: 0, rebuild_reason: None });
    for _ in 0..3 {
        apply(&store, &["a", "b", "c"]);
    }
    flush(&store);
    store.sync().expect("syncs");
    directory
}

fn open(engine: Choice, directory: &Path) -> (Store, Opened) {
    Store::open(options(), place(engine, directory, "boot 1")).expect("opens")
}

#[test]
fn rows_stay_across_reopening_are_scanned_both_ways_and_wiped() {
    for engine in BOTH {
        let directory = synced(engine);
        let (store, opened) = open(engine, directory.path());
        assert_eq!(opened, Opened { applied: 3, rebuild_reason: None });
        let mut random = fastrand::Rng::with_seed(1);
        let state = all(&store.read());
        assert_eq!(state.len(), 3);
        for _ in 0..100 {
            compare(&store.read(), &state, &mut random, 1);
        }
        store.reset_to_rows(9, [Ok((row(1, "z"), "snapshot".into()))]).expect("resets");
        store.close(9).expect("closes");
        drop(store);
        let (store, opened) =
            Store::open(options(), place(engine, directory.path(), "boot 2")).expect("opens");
        assert_eq!(opened, Opened { applied: 9, rebuild_reason: None });
        assert_eq!(all(&store.read()), Model::from([(row(1, "z"), "snapshot".into())]));
    }
}

#[test]
fn a_rebuild_takes_rows_of_all_sizes() {
    for engine in BOTH {
        let directory = synced(engine);
        let (store, _) = open(engine, directory.path());
        let mut state = Model::new();
        // Cover more data than one ingestion holds, a small remainder, and long keys.
        for number in 0..40_u8 {
            state.insert(row(1, &format!("large {number}")), vec![number; 1 << 20].into());
            state.insert(row(2, &format!("small {number}")), vec![number].into());
        }
        for number in 0..3 {
            let name = [number.to_string(), "x".repeat(70_000)].concat();
            state.insert(row(1, &name), "of a long row".into());
        }
        let rows = state.iter().map(|(row, value)| Ok((row.clone(), value.clone())));
        store.reset_to_rows(9, rows).expect("resets");
        assert_eq!(all(&store.read()), state);
        apply(&store, &["a"]);
        state = all(&store.read());
        flush(&store);
        drop(store);
        let (store, opened) = open(engine, directory.path());
        assert_eq!(opened, Opened { applied: 10, rebuild_reason: None });
        assert_eq!(all(&store.read()), state);
    }
}

#[test]
fn a_rebuild_resumes_after_each_stop() {
    for engine in BOTH {
        let directory = synced(engine);
        let state: Model = (0..40_u8)
            .map(|number| (row(1, &format!("{number:02}")), vec![number; 1 << 20].into()))
            .collect();
        let mut left = state.iter();
        for rows in [35, 1, 0] {
            let (store, _) = open(engine, directory.path());
            let mut rebuild = store.rebuild_from(b"snapshot 9").expect("starts or resumes");
            let after = rebuild.last().cloned();
            assert_eq!(after.as_ref(), state.keys().take(40 - left.len()).next_back());
            for (row, value) in left.by_ref().take(rows) {
                rebuild.push(row.clone(), value).expect("takes a row");
            }
            rebuild.stop().expect("stops");
        }
        let (store, _) = open(engine, directory.path());
        let mut rebuild = store.rebuild_from(b"snapshot 9").expect("resumes");
        left.for_each(|(row, value)| rebuild.push(row.clone(), value).expect("takes a row"));
        rebuild.finish(9).expect("finishes");
        assert_eq!(all(&store.read()), state);
        drop(store);
        let (store, opened) = open(engine, directory.path());
        assert_eq!(opened, Opened { applied: 9, rebuild_reason: None });
        assert_eq!(all(&store.read()), state);
    }
}

#[test]
fn switching_engines_forces_a_rebuild() {
    for (before, after) in [(tables as Choice, sled_rows as Choice), (sled_rows, tables)] {
        let directory = synced(before);
        let name = before(directory.path()).name();
        let (store, opened) = open(after, directory.path());
        let rebuild_reason = Some(RebuildReason::OtherEngine { before: name.into() });
        assert_eq!(opened, Opened { applied: 0, rebuild_reason });
        assert_eq!(apply(&store, &["a"]), 1);
    }
}

#[test]
fn the_formats_of_earlier_releases_are_rebuilt() {
    use crate::store::control_file::{ControlRead, ControlState};

    for (engine, before) in [
        (tables as Choice, "sled with value files"),
        (tables, "sled with blocks"),
        (tables, "sled with a digest"),
        (tables, "sled with runs"),
        (tables, "fjall without its journal"),
        (tables, "fjall"),
        (tables, "fjall with partitioned tables"),
        (tables, "fjall with tables"),
        (sled_rows, "sled"),
    ] {
        let directory = synced(engine);
        let file = RealFile::new(directory.path().join("store.trust"));
        let ControlRead::Found(state) = ControlState::read(&file).expect("reads") else {
            panic!("the control file is unusable")
        };
        ControlState { engine: before.into(), ..state }.write(&file).expect("writes");
        let rebuild_reason = Some(RebuildReason::OtherEngine { before: before.into() });
        assert_eq!(open(engine, directory.path()).1, Opened { applied: 0, rebuild_reason });
    }
}

#[test]
fn a_missing_directory_forces_a_rebuild() {
    for engine in BOTH {
        let directory = synced(engine);
        fs::remove_dir_all(directory.path().join("engine")).expect("removes");
        let (_, opened) = open(engine, directory.path());
        assert_eq!(
            opened,
            Opened { applied: 0, rebuild_reason: Some(RebuildReason::Emptied { synced_index: 3 }) }
        );
    }
}

#[test]
fn damage_to_sleds_own_files_needs_no_rebuild() {
    let directory = synced(tables);
    for name in ["conf", "db", "snap.0000000000000000", "snap.0000000000000001.generating"] {
        fs::write(directory.path().join("engine/index").join(name), [0x55; 999]).expect("writes");
    }
    let (store, opened) = open(tables, directory.path());
    assert_eq!(opened, Opened { applied: 3, rebuild_reason: None });
    assert_eq!(all(&store.read()).len(), 3);
}

#[test]
fn a_locked_engine_is_not_reported_as_corrupt() {
    for engine in BOTH {
        let directory = synced(engine);
        let (store, _) = open(engine, directory.path());
        let second = Store::open(options(), place(engine, directory.path(), "boot 1"));
        assert!(matches!(second, Err(StoreError::Io(_))));
        assert_eq!(all(&store.read()).len(), 3);
        drop(store);
        assert_eq!(open(engine, directory.path()).1.rebuild_reason, None);
    }
}

/// Returns all files below a directory.
fn files(directory: &Path) -> Vec<std::path::PathBuf> {
    let entries = fs::read_dir(directory).expect("lists").map(|entry| entry.expect("lists").path());
    entries.flat_map(|path| if path.is_dir() { files(&path) } else { vec![path] }).collect()
}

#[test]
fn readers_see_whole_entries_during_writes_and_flushes() {
    for engine in BOTH {
        readers_see_whole_entries(engine);
    }
}

fn readers_see_whole_entries(engine: Choice) {
    let directory = tempfile::tempdir().expect("a directory");
    let (store, _) = open(engine, directory.path());
    let number = |value: Option<Bytes>| -> u64 {
        let text = value.map(|value| String::from_utf8(value.to_vec()).expect("is a number"));
        text.map_or(0, |text| text.parse().expect("is a number"))
    };
    let last = 2_000;
    std::thread::scope(|scope| {
        scope.spawn(|| {
            while store.flushed() < last {
                store.flush_step(&|| u64::MAX).expect("flushes");
            }
        });
        for short in [true, false] {
            let store = &store;
            scope.spawn(move || {
                let mut before = 0;
                while before < last {
                    let frozen;
                    let read;
                    let (rows, applied): (&dyn Rows, u64) = if short {
                        read = store.read();
                        (&read, read.applied())
                    } else {
                        frozen = store.freeze();
                        (&frozen, frozen.applied())
                    };
                    let at = |name: &str| number(rows.get(&row(1, name)).expect("reads"));
                    assert_eq!((at("first"), at("second")), (applied, applied));
                    for value in all(rows).into_values() {
                        assert!(number(Some(value)) <= applied);
                    }
                    assert!(applied >= before, "{applied} after {before}");
                    before = applied;
                }
            });
        }
        for index in 1..=last {
            apply(&store, &["first", &format!("row {}", index % 50), "second"]);
        }
        store.freeze_for_flush();
    });
    assert_eq!((store.applied(), store.flushed()), (last, last));
}

#[test]
fn a_barrier_keeps_later_entries_out_of_the_engine() {
    for engine in BOTH {
        let directory = synced(engine);
        let (store, _) = open(engine, directory.path());
        apply(&store, &["before"]);
        let barrier = crate::store::FlushBarrier::new(&store);
        apply(&store, &["after"]);
        flush(&store);
        assert_eq!(store.flushed(), 4);
        drop(barrier);
        flush(&store);
        assert_eq!(store.flushed(), 5);
    }
}

#[test]
fn a_frozen_view_blocks_no_flush_and_keeps_its_state() {
    BOTH.into_iter().for_each(frozen_views_keep_their_state);
}

fn frozen_views_keep_their_state(engine: Choice) {
    let directory = synced(engine);
    let (store, _) = open(engine, directory.path());
    let (mut random, mut views) = (fastrand::Rng::with_seed(1), Vec::new());
    for step in 0..60 {
        let mut entry = store.entry();
        for _ in 0..random.usize(1..8) {
            match random.u8(..3) {
                0 => entry.delete(&random_row(&mut random)),
                _ => entry.put(&random_row(&mut random), step.to_string().into()),
            }
        }
        entry.commit(store.applied() + 1);
        store.freeze_for_flush();
        for _ in 0..random.u8(..3) {
            store.flush_step(&|| u64::MAX).expect("flushes");
        }
        if step % 10 == 0 {
            let state = all(&store.read());
            views.push((store.freeze(), state));
        }
        for (view, state) in &views {
            compare(view, state, &mut random, step);
        }
    }
    flush(&store);
    assert_eq!(store.flushed(), store.applied());
    views.iter().for_each(|(view, state)| assert_eq!(exported(view), *state));
}

#[test]
fn a_view_that_outlives_a_rebuild_deletes_no_new_file() {
    BOTH.into_iter().for_each(view_outlives_a_rebuild);
}

fn view_outlives_a_rebuild(engine: Choice) {
    let directory = synced(engine);
    let (store, _) = open(engine, directory.path());
    let ingest = |names: &[&str]| {
        apply(&store, names);
        flush(&store);
    };
    (0..4).for_each(|_| ingest(&["a", "b", "c", "d"]));
    let view = store.freeze();
    // A compaction replaces the view's tables, so they are deleted when the view ends.
    (0..30).for_each(|_| ingest(&["a", "b", "c", "d"]));
    store.reset_to_rows(50, []).expect("resets");
    (0..6).for_each(|_| ingest(&["e", "f", "g", "h"]));
    assert!(matches!(view.get(&row(1, "a")), Err(StoreError::Replaced)));
    drop(view);
    let state = all(&store.read());
    drop(store);
    let (store, opened) = open(engine, directory.path());
    assert_eq!(opened, Opened { applied: 56, rebuild_reason: None });
    assert_eq!(all(&store.read()), state);
}
