//! Tests what reads of the files cost, and that they hold up no writes.

use super::*;

fn bytes_read_by(read: impl FnOnce()) -> u64 {
    growth_of("rchar: ", read)
}

/// Returns how much one of the kernel's counts for this thread grows during `read`.
fn growth_of(count: &str, read: impl FnOnce()) -> u64 {
    let total = || -> u64 {
        let counts = fs::read_to_string("/proc/thread-self/io").expect("the kernel counts");
        counts.lines().find_map(|line| line.strip_prefix(count)?.parse().ok()).expect("a count")
    };
    let before = total();
    read();
    total() - before
}

#[test]
fn prefixes_are_read_without_their_large_values() {
    let value =
        |number: u8| Bytes::from(vec![number; if number.is_multiple_of(3) { 200 } else { 50_000 }]);
    let key = |number: u8| row(1, &format!("K{number:03}"));
    let directory = tempfile::tempdir().expect("a directory");
    let (store, _) = open(tables, directory.path());
    // The runs overlap, so they are merged.
    for index in 1..=6 {
        let mut entry = store.entry();
        (index - 1..120).step_by(6).for_each(|number| entry.put(&key(number), value(number)));
        entry.commit(index.into());
        flush(&store);
    }
    store.close(6).expect("closes");
    drop(store);
    // A speculation reads no more than the row cache can keep.
    let options = StoreOptions { cache_bytes: 1 << 20, ..options() };
    let (store, _) =
        Store::open(options, place(tables, directory.path(), "boot 1")).expect("opens");
    let check = |rows: &dyn Rows| {
        store.shared.clear_cache();
        let mut seen = 0;
        let mut look = |prefix: &[u8], length: usize| {
            let value = value(seen % 120);
            assert!(prefix.len() >= VALUE_PREFIX_BYTES && value.starts_with(prefix));
            assert_eq!(length, value.len());
            seen += 1;
        };
        let bytes = bytes_read_by(|| {
            let visit = &mut |_: &[u8], value: Option<&Portion>| {
                value.inspect(|value| look(&value.bytes, value.length)).is_some()
            };
            rows.scan_part(&[], None, false, Part::Prefix, visit).expect("scans");
            (0..120).for_each(|number| rows.peek_prefix(&key(number), &mut look).expect("reads"));
        });
        assert!(seen == 240 && bytes < 200_000, "{seen} rows, {bytes} bytes");
        assert_eq!(rows.get(&key(1)).expect("reads"), Some(value(1)));
        assert!(all(rows) == (0..120).map(|number| (key(number), value(number))).collect());
    };
    check(&store.read());
    check(&store.freeze());
    check(&store.entry());
    check(&Speculation::new(&store, &|| true));
}

#[test]
fn entries_are_applied_and_flushed_in_the_middle_of_a_scan() {
    let names: Vec<String> = (0..60).map(|number| format!("K{number:02}")).collect();
    let every = |step: usize| names.iter().step_by(step).map(String::as_str).collect::<Vec<_>>();
    for (engine, reverse) in BOTH.into_iter().flat_map(|engine| [(engine, false), (engine, true)]) {
        let directory = tempfile::tempdir().expect("a directory");
        let location = place(engine, directory.path(), "boot 1");
        let (store, _) = Store::open(StoreOptions::default(), location).expect("opens");
        apply(&store, &every(2));
        flush(&store);
        apply(&store, &every(3));
        store.freeze_for_flush();
        apply(&store, &every(5));
        let (before, mut seen) = (all(&store.read()), Model::new());
        let visit = &mut |row: &[u8], value: &Bytes| {
            assert!(!store.shared.memtables.is_locked());
            apply(&store, &every(1));
            flush(&store);
            seen.insert(Bytes::copy_from_slice(row), value.clone()).is_none()
        };
        store.read().scan(&[], None, reverse, visit).expect("scans");
        assert_eq!((seen, store.flushed()), (before, 2));
    }
}

#[test]
fn only_a_scan_that_asks_for_them_visits_flushed_tombstones() {
    let names: Vec<String> = (0..600).map(|number| format!("K{number:03}")).collect();
    let directory = tempfile::tempdir().expect("a directory");
    let location = place(tables, directory.path(), "boot 1");
    let (store, _) = Store::open(StoreOptions::default(), location).expect("opens");
    apply(&store, &names.iter().map(String::as_str).collect::<Vec<_>>());
    flush(&store);
    let mut entry = store.entry();
    entry.delete(&row(1, "K000"));
    entry.commit(store.applied() + 1);
    flush(&store);
    for (part, name, has_value) in
        [(Part::WholeOrTombstone, "K000", false), (Part::Whole, "K001", true)]
    {
        let mut first = None;
        let visit = &mut |row: &[u8], value: Option<&Portion>| {
            first = Some((Bytes::copy_from_slice(row), value.is_some()));
            false
        };
        store.read().scan_part(&row(1, "K"), None, false, part, visit).expect("scans");
        assert_eq!(first, Some((row(1, name), has_value)));
    }
}

fn node(number: u32) -> Vec<u8> {
    [&row(1, "Lcollection")[..], &number.to_be_bytes()].concat()
}

/// Returns a store with a cache of `cache_bytes`, whose nodes have these sizes and are only in its tables.
fn with_cold_nodes(directory: &Path, cache_bytes: u64, sizes: &[usize]) -> Store {
    let options = StoreOptions { cache_bytes, ..StoreOptions::default() };
    let (store, _) = Store::open(options, place(tables, directory, "boot 1")).expect("opens");
    let mut entry = store.entry();
    for (number, bytes) in (0..).zip(sizes) {
        entry.put(&node(number), vec![number as u8; *bytes].into());
    }
    entry.commit(1);
    flush(&store);
    store.shared.clear_cache();
    store
}

#[test]
fn the_prefix_of_a_large_node_is_read_without_the_rest() {
    let directory = tempfile::tempdir().expect("a directory");
    let store = with_cold_nodes(directory.path(), 0, &[20_000; 100]);
    let bytes = bytes_read_by(|| {
        for number in 0..100 {
            let look =
                &mut |prefix: &[u8], length| assert_eq!((prefix[64], length), (number, 20_000));
            store.read().peek_prefix(&node(number.into()), look).expect("reads");
        }
    });
    assert!(bytes < 100_000, "{bytes}");
}

#[test]
fn even_the_first_large_value_is_read_only_in_its_turn() {
    let directory = tempfile::tempdir().expect("a directory");
    let store = with_cold_nodes(directory.path(), 0, &[100_000, 2 << 20]);
    let (turn, _) = store.shared.read_in_turn(&node(0), Part::Whole, &|| true);
    assert!(turn.is_none());
    let asked = std::cell::Cell::new(false);
    let bytes = bytes_read_by(|| {
        // The row is no longer wanted once its turn has come.
        let (turn, read) =
            store.shared.read_in_turn(&node(1), Part::Whole, &|| !asked.replace(true));
        assert!(turn.is_some() && read.is_none());
    });
    assert!(bytes < 20_000, "{bytes}");
    let (turn, read) = store.shared.read_in_turn(&node(1), Part::Whole, &|| true);
    let value = read.expect("is wanted").expect("reads").expect("exists");
    assert!(turn.is_some() && value.bytes == vec![1; 2 << 20]);
}

#[test]
fn a_speculation_gets_no_value_that_is_too_large_for_it_or_for_the_cache() {
    let directory = tempfile::tempdir().expect("a directory");
    let store = with_cold_nodes(directory.path(), 32 << 20, &[1_500_000, 3 << 20]);
    for (number, is_small, overflow, values_read) in [
        (0, true, Some(Overflow::LargeValue), 1),
        (0, true, Some(Overflow::LargeValue), 0),
        (0, false, None, 0),
        (1, false, Some(Overflow::Caches), 2),
    ] {
        let rows = Speculation::new(&store, &|| true).small(is_small);
        let bytes =
            bytes_read_by(|| assert_eq!(rows.get(&node(number)).is_ok(), overflow.is_none()));
        assert_eq!((rows.overflow(), bytes / 1_500_000), (overflow, values_read), "{number}");
    }
}

#[test]
fn a_command_on_more_rows_than_the_cache_holds_reads_them_once() {
    const NODES: u32 = 2000;
    let directory = tempfile::tempdir().expect("a directory");
    let store = with_cold_nodes(directory.path(), 1 << 20, &[1500; NODES as usize]);
    for numbers in [Vec::from_iter(0..NODES), Vec::from_iter((0..NODES).rev())] {
        store.shared.clear_cache();
        let read_all = |rows: &dyn Rows| {
            numbers.iter().try_for_each(|number| {
                let value = rows.get(&node(*number))?;
                assert!(value.expect("exists") == vec![*number as u8; 1500]);
                Ok::<(), StoreError>(())
            })
        };
        let bytes = bytes_read_by(|| {
            let ahead = Speculation::new(&store, &|| true);
            assert!(read_all(&ahead).is_err() && ahead.overflow() == Some(Overflow::Caches));
            drop(ahead);
            read_all(&store.entry()).expect("reads");
        });
        assert!(bytes < u64::from(NODES) * 1500 * 3 / 2, "{bytes}");
    }
}

#[test]
fn the_prefixes_of_more_nodes_than_the_cache_holds_are_loaded_ahead() {
    let directory = tempfile::tempdir().expect("a directory");
    let store = with_cold_nodes(directory.path(), 1 << 20, &[1500; 2000]);
    let peek_all = |rows: &dyn Rows| {
        (0..2000).try_for_each(|number| {
            rows.peek_prefix(&node(number), &mut |prefix, length| {
                assert_eq!((prefix[0], length), (number as u8, 1500));
            })
        })
    };
    let again = Speculation::new(&store, &|| true).after_loading(1 << 20);
    assert!(peek_all(&again).is_err() && again.overflow() == Some(Overflow::Caches));
    peek_all(&Speculation::new(&store, &|| true)).expect("reads");
    let entry = store.entry();
    let bytes = bytes_read_by(|| peek_all(&entry).expect("reads"));
    assert!(bytes < 1500, "{bytes}");
    assert!(entry.get(&node(7)).expect("reads").expect("exists") == vec![7; 1500]);
}

#[test]
fn a_walk_over_neighbouring_nodes_takes_few_reads_and_sees_every_change() {
    let directory = tempfile::tempdir().expect("a directory");
    let store = with_cold_nodes(directory.path(), 0, &[1500; 2000]);
    let mut entry = store.entry();
    entry.put(&node(1001), "new".into());
    entry.delete(&node(1002));
    entry.commit(2);
    let entry = store.entry();
    let get = |number| entry.get(&node(number)).expect("reads");
    let reads = growth_of("syscr: ", || {
        (0..=1000)
            .for_each(|number| assert!(get(number).expect("exists") == vec![number as u8; 1500]));
    });
    assert!(reads < 300, "{reads}");
    // The last scan has read the old values of these nodes.
    flush(&store);
    assert_eq!([1001, 1002].map(get), [Some("new".into()), None]);
}

#[test]
fn a_frozen_view_uses_the_cache_except_for_rows_that_have_changed_since() {
    let directory = tempfile::tempdir().expect("a directory");
    let store = with_cold_nodes(directory.path(), 256 << 20, &[1500; 1000]);
    let reads_of_all = |view: &FrozenView| {
        growth_of("syscr: ", || {
            for number in 0..1000 {
                let value = view.get(&node(number)).expect("reads");
                assert!(value.expect("exists") == vec![number as u8; 1500], "{number}");
            }
        })
    };
    let view = store.freeze().for_client();
    assert!(reads_of_all(&view) > 300 && reads_of_all(&view) < 20);

    let mut entry = store.entry();
    entry.put(&node(1), "new".into());
    entry.delete(&node(2));
    entry.put(&node(1000), "added".into());
    entry.commit(2);
    flush(&store);
    // The view neither sees the new values nor brings the old ones back into the cache.
    for _ in 0..2 {
        assert!(reads_of_all(&view) < 20);
        assert_eq!(view.get(&node(1000)).expect("reads"), None);
        let current = [1, 2, 1000].map(|number| store.read().get(&node(number)).expect("reads"));
        assert_eq!(current, [Some("new".into()), None, Some("added".into())]);
    }
}

#[test]
fn a_long_read_of_more_than_the_cache_leaves_the_rows_of_others_in_it() {
    let directory = tempfile::tempdir().expect("a directory");
    let store = with_cold_nodes(directory.path(), 1 << 20, &[1500; 4000]);
    (0..600).for_each(|number| drop(store.read().get(&node(number)).expect("reads")));
    let view = store.freeze().for_client();
    (600..4000).for_each(|number| drop(view.get(&node(number)).expect("reads")));
    let memtables = store.shared.memtables.read();
    assert!(!(0..600).any(|number| store.shared.is_missing(
        &memtables,
        &node(number),
        Part::Whole
    )));
}

#[test]
fn a_bulk_reader_reads_a_node_once_for_many_lookups() {
    let directory = tempfile::tempdir().expect("a directory");
    let store = with_cold_nodes(directory.path(), 0, &[1500; 10]);
    let view = store.freeze();
    let rows = view.in_bulk();
    let reads = growth_of("syscr: ", || {
        for number in (0..10).cycle().take(1000) {
            let value = rows.get(&node(number)).expect("reads");
            assert!(value.expect("exists") == vec![number as u8; 1500]);
        }
    });
    assert!(reads < 100, "{reads}");
}
