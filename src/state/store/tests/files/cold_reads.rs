//! Tests what reads of the files cost, and that they hold up no writes.

use super::*;

fn bytes_read_by(read: impl FnOnce()) -> u64 {
    let total = || -> u64 {
        let counts = fs::read_to_string("/proc/thread-self/io").expect("the kernel counts");
        counts.lines().find_map(|line| line.strip_prefix("rchar: ")?.parse().ok()).expect("a count")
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
    let (store, _) = open(tables, directory.path());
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
