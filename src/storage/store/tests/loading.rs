//! Tests that rows which other threads load are never stale. The tests do the loading threads' work
//! themselves, so that they choose its order.

use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use super::*;

/// Returns a store whose engine counts as slow, and which has the named rows only in the engine.
fn slow_store(cache_bytes: u64, names: &[&str]) -> Store {
    let (store, _) =
        Persistent::default().open_with(StoreOptions { cache_bytes, ..options() }, "1");
    apply(&store, names);
    flush(&store);
    store.shared.clear_cache();
    store.shared.loader.has_threads.store(true, Ordering::Relaxed);
    slow_down(&store);
    store
}

fn slow_down(store: &Store) {
    (0..4).for_each(|_| store.shared.engine_reads.record(Duration::from_secs(1), None));
}

/// Makes one attempt to read the named rows.
fn attempt(store: &Store, loads: &mut Loads, names: &[&str]) -> Result<Vec<Option<Bytes>>, Missed> {
    let view = store.read();
    view.defer_slow_reads(loads);
    let values: Result<_, _> = names.iter().map(|name| view.get(&row(1, name))).collect();
    match view.load_missed(loads) {
        Missed::Nothing => Ok(values.expect("reads")),
        missed => Err(missed),
    }
}

#[test]
fn a_loaded_row_is_never_stale() {
    let names = ["a", "b", "c"];
    for seed in 0..200 {
        let mut random = fastrand::Rng::with_seed(seed);
        let store = slow_store([0, 200, 100_000][seed as usize % 3], &names);
        let mut written = [1; 3];
        let (mut readers, mut answers) = (vec![Loads::default(); 3], 0);
        for _ in 0..300 {
            let at = random.usize(..3);
            match random.u8(..12) {
                0 => written[at] = apply(&store, &[names[at]]),
                1 => store.freeze_for_flush(),
                2 | 3 => drop(store.flush_step(&|| u64::MAX).expect("flushes")),
                4 => store.shared.clear_cache(),
                5..8 => drop(store.shared.load_next()),
                _ if readers[at].is_pending() => {}
                _ => match attempt(&store, &mut readers[at], &names) {
                    Ok(values) => {
                        let expected = written.map(|index| Some(index.to_string().into()));
                        assert_eq!(values, expected, "seed {seed}");
                        (readers[at], answers) = (Loads::default(), answers + 1);
                    }
                    Err(Missed::TooMany) => readers[at] = Loads::default(),
                    Err(_) => {}
                },
            }
        }
        assert!(answers > 0, "seed {seed}");
    }
}

#[test]
fn a_load_does_not_overwrite_a_newer_value_in_the_cache() {
    let store = slow_store(100_000, &["a"]);
    let mut loads = Loads::default();
    assert_eq!(attempt(&store, &mut loads, &["a"]), Err(Missed::Loading));
    apply(&store, &["a"]);
    assert!(store.shared.load_next());
    assert_eq!(store.shared.engine_reads.misses().count, 1, "the old value was read");
    let cache = store.shared.cache.as_ref().expect("a cache");
    assert_eq!(cache.get(memtable::changes::HashedKey::new(&row(1, "a"))), None);
}

#[test]
fn touched_rows_are_loaded_together_and_wake_the_reader_once() {
    let store = slow_store(0, &["a", "b"]);
    let (mut loads, mut rows) = (Loads::default(), RowList::default());
    ["a", "b", "absent", "a"].iter().for_each(|name| rows.add(&[&row(1, name)]));
    let view = store.read();
    view.defer_slow_reads(&loads);
    view.touch(&rows);
    assert_eq!(view.load_missed(&mut loads), Missed::Loading);
    drop(view);
    let (wake, woken) = std::sync::mpsc::channel();
    loads.when_finished(move || wake.send(()).expect("the test waits"));
    let steps = [(); 4].map(|()| (store.shared.load_next(), woken.try_recv().is_ok()));
    assert_eq!(steps, [(true, false), (true, false), (true, true), (false, false)]);
    let one = Some(Bytes::from("1"));
    assert_eq!(
        attempt(&store, &mut loads, &["a", "b", "absent"]),
        Ok(vec![one.clone(), one, None])
    );
}

#[test]
fn rows_are_not_loaded_ahead_while_values_are_large() {
    let store = slow_store(100_000, &["a"]);
    let touch = || {
        let (view, mut loads, mut rows) = (store.read(), Loads::default(), RowList::default());
        view.defer_slow_reads(&loads);
        rows.add(&[&row(1, "a")]);
        view.touch(&rows);
        view.load_missed(&mut loads)
    };
    store.shared.engine_reads.record(Duration::from_secs(1), Some(1 << 20));
    assert_eq!(touch(), Missed::Nothing);
    assert_eq!(attempt(&store, &mut Loads::default(), &["a"]), Err(Missed::Loading));
    (0..20).for_each(|_| slow_down(&store));
    assert_eq!(touch(), Missed::Loading, "the values are small again");
}

#[test]
fn a_read_that_keeps_missing_is_sent_to_a_view_that_may_wait() {
    let names: Vec<String> = (0..40).map(|number| number.to_string()).collect();
    let names: Vec<&str> = names.iter().map(String::as_str).collect();
    let (store, mut loads) = (slow_store(0, &names), Loads::default());
    for _ in 0..32 {
        assert_eq!(attempt(&store, &mut loads, &names), Err(Missed::Loading));
        assert!(store.shared.load_next());
    }
    assert_eq!(attempt(&store, &mut loads, &names), Err(Missed::TooMany));
    store.stop_loading();
    assert_eq!(attempt(&store, &mut Loads::default(), &names), Err(Missed::TooMany));
}

#[test]
fn loaded_rows_have_a_limit_across_readers_that_leaves_room_for_small_reads() {
    const LARGE_BYTES: usize = 100_000;
    let options = StoreOptions { cache_bytes: 0, loaded_bytes_max: 4 * LARGE_BYTES, ..options() };
    let (store, _) = Persistent::default().open_with(options, "1");
    let mut entry = store.entry();
    entry.put(&row(1, "large"), vec![0; LARGE_BYTES - row(1, "large").len()].into());
    entry.put(&row(1, "small"), "1".into());
    entry.commit(1);
    flush(&store);
    store.shared.loader.has_threads.store(true, Ordering::Relaxed);
    slow_down(&store);
    let load = |name: &str| {
        let mut loads = Loads::default();
        assert_eq!(attempt(&store, &mut loads, &[name]), Err(Missed::Loading));
        assert!(store.shared.load_next());
        attempt(&store, &mut loads, &[name]).map(|_| loads)
    };
    let mut held: Vec<Loads> = (0..3).map(|_| load("large").expect("fits")).collect();
    assert_eq!(load("large").err(), Some(Missed::TooMany));
    assert!(load("small").is_ok());
    held.pop();
    assert!(load("large").is_ok(), "a finished read frees its share");
}

#[test]
fn a_speculation_reads_its_expected_rows_once_and_sees_its_own_changes() {
    let store = slow_store(100_000, &["a", "b"]);
    let mut rows = RowList::default();
    ["a", "b", "absent"].iter().for_each(|name| rows.add(&[&row(1, name)]));
    let mut entry = Speculation::new(&store, &|| true);
    std::thread::scope(|scope| {
        scope.spawn(|| store.serve_loads());
        entry.expect(&rows);
        entry.expect(&rows);
        store.stop_loading();
    });
    assert_eq!(store.shared.engine_reads.misses().count, 2);
    entry.delete(&row(1, "b"));
    let found = ["a", "b", "absent"].map(|name| entry.get(&row(1, name)).expect("reads"));
    assert_eq!(found, [Some("1".into()), None, None]);
    assert_eq!(store.entry().get(&row(1, "b")).expect("reads"), Some("1".into()));
    assert_eq!(store.shared.engine_reads.misses().count, 2);
}

#[test]
fn a_full_cache_whose_misses_take_long_is_reported() {
    let names: Vec<String> = (0..100).map(|number| number.to_string()).collect();
    let names: Vec<&str> = names.iter().map(String::as_str).collect();
    for (cache_bytes, is_reported) in [(2_000, true), (100_000, false)] {
        let (store, began) = (slow_store(cache_bytes, &names), Instant::now());
        names.iter().for_each(|name| drop(store.read().get(&row(1, name)).expect("reads")));
        for second in 0..=30 {
            assert_eq!(store.cache_shortage(), None);
            (0..4).for_each(|_| store.shared.engine_reads.record(Duration::from_secs(1), Some(1)));
            store.watch_cache(began + Duration::from_secs(second));
        }
        assert_eq!(store.cache_shortage().is_some(), is_reported, "{cache_bytes}");
    }
}

#[test]
fn a_scan_of_a_slow_disk_leaves_the_shared_thread() {
    let store = slow_store(0, &["a"]);
    let scan = |view: ReadView| view.scan(&row(1, ""), None, false, &mut |_, _| true);
    let view = store.read();
    view.defer_slow_reads(&Loads::default());
    assert!(matches!(scan(view), Err(StoreError::WouldWait)));
    let view = store.read();
    view.limit_disk_reads();
    assert!(scan(view).is_ok());
}
