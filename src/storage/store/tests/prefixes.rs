//! Tests of the prefixes that the row cache keeps of the rows that it evicts.

use bytes::Bytes;

use crate::store::{Part, Rows, RowsMut, Store, StoreLocation, StoreOptions, VALUE_PREFIX_BYTES};

/// The cache holds about half of this many whole rows.
const KEYS: u32 = 2000;

fn key(number: u32) -> Vec<u8> {
    [&b"\0\0\0\x01K"[..], &number.to_be_bytes()[..]].concat()
}

fn write(store: &Store, changes: impl IntoIterator<Item = (u32, Option<Bytes>)>) {
    let mut rows = store.entry();
    for (number, value) in changes {
        match value {
            Some(value) => rows.put(&key(number), value),
            None => rows.delete(&key(number)),
        }
    }
    rows.commit(store.applied() + 1);
    store.freeze_for_flush();
    while store.flush_step(&|| u64::MAX).expect("flushes").worked() {}
}

fn open(cache_bytes: u64) -> Store {
    let options = StoreOptions { cache_bytes, ..StoreOptions::default() };
    Store::open(options, StoreLocation::in_memory()).expect("opens").0
}

fn fill(store: &Store) {
    write(store, (0..KEYS).map(|number| (number, Some(vec![7; 1000].into()))));
}

fn whole_rows(store: &Store) -> usize {
    let memtables = store.shared.memtables.read();
    (0..KEYS)
        .filter(|number| !store.shared.is_missing(&memtables, &key(*number), Part::Whole))
        .count()
}

#[test]
fn overwrites_of_more_rows_than_the_cache_holds_do_not_read_the_engine() {
    let store = open(1 << 20);
    for _ in 0..3 {
        fill(&store);
        let (rows, mut bytes) = (store.entry(), 0);
        for row in (0..KEYS).map(key) {
            assert!(!store.shared.is_missing(&store.shared.memtables.read(), &row, Part::Prefix));
            rows.peek_prefix(&row, &mut |_, value_bytes| bytes += value_bytes).expect("reads");
        }
        assert_eq!((bytes, store.shared.engine_reads.misses().count), (2_000_000, 0));
    }
}

#[test]
fn prefixes_give_way_to_lookups_that_need_the_values() {
    for is_update in [false, true] {
        let (store, mut random) = (open(1 << 20), fastrand::Rng::with_seed(1));
        fill(&store);
        assert!(whole_rows(&store) < 850);
        for _ in 0..20 {
            for row in (0..KEYS).map(|_| key(random.u32(..KEYS))) {
                let value =
                    if is_update { store.entry().get(&row) } else { store.read().get(&row) };
                assert_eq!(value.expect("reads").map(|value| value.len()), Some(1000));
            }
            if is_update {
                fill(&store);
            }
        }
        assert!(whole_rows(&store) > 950, "{is_update}: {}", whole_rows(&store));
    }
}

#[test]
fn prefixes_give_way_to_short_rows() {
    let (store, short) = (open(1 << 20), KEYS..KEYS + 5500);
    fill(&store);
    write(&store, short.clone().map(|number| (number, Some(vec![7; 100].into()))));
    let misses = [(); 50].map(|()| {
        let before = store.shared.engine_reads.misses().count;
        short.clone().for_each(|number| drop(store.read().get(&key(number)).expect("reads")));
        store.shared.engine_reads.misses().count - before
    });
    assert!(misses[0] > 500 && misses[49] == 0, "{misses:?}");
}

#[test]
fn a_prefix_is_never_stale_and_never_taken_for_the_value() {
    let (store, mut random) = (open(8000), fastrand::Rng::with_seed(1));
    let (mut model, mut prefixes) = (vec![None::<Bytes>; 50], 0);
    for _ in 0..5000 {
        let number = random.u32(..50);
        let expected = &mut model[number as usize];
        match random.u8(..8) {
            0 => assert_eq!(store.read().get(&key(number)).expect("reads"), *expected),
            1..4 => {
                let value = vec![random.u8(..); random.usize(..1000)];
                *expected = (random.u8(..8) > 0).then(|| value.into());
                write(&store, [(number, expected.clone())]);
            }
            _ => {
                let mut length = None;
                let mut look = |prefix: &[u8], bytes: usize| {
                    assert!(expected.as_ref().is_some_and(|value| value.starts_with(prefix)));
                    assert!(prefix.len() >= bytes.min(VALUE_PREFIX_BYTES));
                    prefixes += usize::from(prefix.len() < bytes);
                    length = Some(bytes);
                };
                store.entry().peek_prefix(&key(number), &mut look).expect("reads");
                assert_eq!(length, expected.as_ref().map(Bytes::len));
            }
        }
    }
    assert!(prefixes > 500, "{prefixes}");
}
