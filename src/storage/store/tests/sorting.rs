//! Tests that memtables are sorted on demand, and that no slow sort runs under the store's lock.

use super::*;
use crate::store::memtable::MemtableRef;
use crate::store::memtable::changes::Changes;

fn scan(rows: &dyn Rows) -> Result<Vec<Bytes>, StoreError> {
    let mut found = Vec::new();
    rows.scan(&[], None, false, &mut |row, _| {
        found.push(Bytes::copy_from_slice(row));
        true
    })?;
    Ok(found)
}

/// Scans while holding the store's lock. The scan fails if it would have to sort many memtable
/// rows.
fn scan_under_lock(store: &Store) -> Result<Vec<Bytes>, StoreError> {
    let view = store.read();
    view.disallow_sorting();
    scan(&view)
}

fn put(store: &Store, index: u64, names: std::ops::Range<usize>) {
    let mut entry = store.entry();
    for name in names {
        entry.put(&row(1, &format!("K{:06}", name * 7 % 100_003)), Bytes::from("v"));
    }
    entry.commit(index);
}

#[test]
fn a_locked_scan_refuses_a_large_sort_and_the_next_memtable_is_presorted() {
    let options = StoreOptions { memtable_bytes: 1 << 30, ..options() };
    let (store, _) = Persistent::default().open_with(options, "boot 1");
    put(&store, 1, 0..100);
    assert_eq!(scan_under_lock(&store).expect("few rows").len(), 100);
    // The scan requested sorting, so the following rows are sorted on insertion.
    put(&store, 2, 100..10_000);
    assert_eq!(scan_under_lock(&store).expect("already sorted").len(), 10_000);
    // Once enough memtables have been frozen without any scan, the store stops sorting rows as they
    // are inserted.
    let mut index = 3;
    for _ in 0..70 {
        store.freeze_for_flush();
        put(&store, index, 0..1);
        index += 1;
    }
    put(&store, index, 10_000..30_000);
    assert!(matches!(scan_under_lock(&store), Err(StoreError::WouldWait)));
    assert!(
        matches!(scan_under_lock(&store), Err(StoreError::WouldWait)),
        "a request alone does not sort"
    );
    let frozen = store.frozen_memtables();
    for _ in 0..3 {
        store.sort_memtables();
        assert_eq!(scan_under_lock(&store).expect("already sorted").len(), 30_000);
    }
    assert_eq!(store.frozen_memtables(), frozen + 1, "frozen once");
    put(&store, index + 1, 30_000..50_000);
    let all = scan_under_lock(&store).expect("sorted on insertion");
    assert!(all.len() == 50_000 && all.is_sorted());
}

#[test]
fn an_entry_scans_unsorted_memtables() {
    let options = StoreOptions { memtable_bytes: 1 << 30, ..options() };
    let (store, _) = Persistent::default().open_with(options, "boot 1");
    put(&store, 1, 0..10_000);
    store.freeze_for_flush();
    put(&store, 2, 10_000..20_000);
    let mut entry = store.entry();
    entry.put(&row(1, "first"), Bytes::new());
    let found = scan(&entry).expect("scans");
    assert!(found.len() == 20_001 && found.is_sorted());
    let found = std::cell::RefCell::new(Vec::new());
    // Scans can be nested.
    entry
        .scan(&[], None, false, &mut |_, _| {
            *found.borrow_mut() = scan(&entry).expect("scans");
            false
        })
        .expect("scans");
    assert_eq!(found.borrow().len(), 20_001);
    entry.commit(3);
    assert_eq!(scan_under_lock(&store).expect("already sorted").len(), 20_001);
}

#[test]
fn frozen_memtables_can_be_sorted_in_the_background() {
    let options = StoreOptions { memtable_bytes: 1 << 30, ..options() };
    let (store, _) = Persistent::default().open_with(options, "boot 1");
    put(&store, 1, 0..10_000);
    store.sort_frozen_memtables();
    assert!(
        matches!(scan_under_lock(&store), Err(StoreError::WouldWait)),
        "the active memtable was not sorted"
    );
    store.freeze_for_flush();
    assert!(matches!(scan_under_lock(&store), Err(StoreError::WouldWait)));
    store.sort_frozen_memtables();
    assert_eq!(scan_under_lock(&store).expect("already sorted").len(), 10_000);
}

#[test]
fn a_few_long_keys_count_as_a_large_sort() {
    let options = StoreOptions { memtable_bytes: 1 << 30, ..options() };
    let (store, _) = Persistent::default().open_with(options, "boot 1");
    let mut entry = store.entry();
    for name in 0..100 {
        entry.put(&row(1, &format!("{name:060000}")), Bytes::new());
    }
    entry.commit(1);
    assert!(matches!(scan_under_lock(&store), Err(StoreError::WouldWait)));
}

#[test]
fn a_sorted_slice_matches_its_memtable() {
    let name = |n: usize| Bytes::from(format!("{n:04}"));
    let changes: Changes = (0..500).map(|n| (name(n * 2), (n % 3 > 0).then(|| name(n)))).collect();
    let sorted = changes.sorted();
    let memtables = [MemtableRef::Memory(&changes), MemtableRef::Sorted(&sorted)];
    for (first, end) in [("", None), ("0100", Some("0167")), ("0101", Some("0102")), ("0998", None)]
    {
        for reverse in [false, true] {
            let [one, other] = memtables.map(|memtable| {
                let end = end.map(str::as_bytes);
                let rows = memtable.scan(first.as_bytes(), end, reverse);
                rows.collect::<Vec<_>>()
            });
            assert_eq!(one, other, "from {first} to {end:?}, reverse: {reverse}");
        }
    }
}

#[test]
fn scanning_non_bulk_rows_does_not_sort_bulk_rows() {
    let options = StoreOptions { memtable_bytes: 1 << 30, ..options() };
    let (store, _) = Persistent::default().open_with(options, "boot 1");
    put(&store, 1, 0..10_000);
    let mut entry = store.entry();
    [3, 1, 2].iter().for_each(|n| entry.put(&row(1, &format!("D{n}")), Bytes::new()));
    entry.commit(2);
    store.freeze_for_flush();
    put(&store, 3, 10_000..20_000);
    let non_bulk = |rows: &dyn Rows| {
        let mut found = Vec::new();
        let visit = &mut |row: &[u8], _: &Bytes| {
            found.push(Bytes::copy_from_slice(row));
            true
        };
        rows.scan(&row(1, "D1"), Some(&row(1, "E")), false, visit).expect("scans");
        found
    };
    let mut entry = store.entry();
    entry.delete(&row(1, "D2"));
    assert_eq!(non_bulk(&entry), [row(1, "D1"), row(1, "D3")]);
    entry.commit(4);
    let view = store.read();
    view.disallow_sorting();
    assert_eq!(non_bulk(&view), [row(1, "D1"), row(1, "D3")]);
    drop(view);
    assert_eq!(store.frozen_memtables(), 1, "the scan froze no memtable");
    assert!(
        matches!(scan_under_lock(&store), Err(StoreError::WouldWait)),
        "the bulk rows are still unsorted"
    );
    store.sort_memtables();
    assert_eq!(scan_under_lock(&store).expect("already sorted").len(), 20_002);
}
