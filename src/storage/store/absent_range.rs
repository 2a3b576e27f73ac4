//! Shows with one scan of the engine that many new rows are absent.
//!
//! Every write looks up its key first. For a new key that lookup always reaches the engine, and costs
//! more than the write itself. Keys that are created in order, such as numbered ones, lie in one gap
//! between the engine's rows.

use super::memtable::Memtables;
use super::portion::Part;
use super::rows::RowList;
use super::shared::Shared;

/// A scan costs about as much as this many lookups.
const ROWS_MIN: usize = 8;
/// The rows may differ only in this many last bytes. Others are unlikely to lie in one gap.
const VARYING_BYTES_MAX: usize = 3;
/// There is no scan if the engine holds more deleted rows than this. They may all lie in the range,
/// as `k:100000` lies between `k:0` and `k:9`, and every write would wait while they are skipped.
const DELETED_ROWS_MAX: u64 = 20_000;

/// An inclusive range in which the engine had no row.
pub(super) struct AbsentRange {
    first: Vec<u8>,
    last: Vec<u8>,
    /// [`Memtables::flushed`] before the scan.
    flushed: u64,
}

impl AbsentRange {
    /// Returns the range from the first to the last of `rows`, if they are neighbours that are not in
    /// memory, and the engine has no row there. The lookups meet any error again.
    pub fn find(shared: &Shared, rows: &RowList) -> Option<AbsentRange> {
        let (first, last) = (rows.iter().next()?, rows.iter().last()?);
        let fixed = &first[..first.len().saturating_sub(VARYING_BYTES_MAX)];
        let are_neighbours = first.len() == last.len() && last.starts_with(fixed);
        if rows.len() < ROWS_MIN || !are_neighbours || !rows.iter().is_sorted() {
            return None;
        }
        let memtables = shared.memtables.read_recursive();
        if ![first, last].iter().all(|row| shared.is_missing(&memtables, row, Part::Prefix)) {
            return None;
        }
        let flushed = memtables.flushed;
        drop(memtables);
        if shared.engine.deleted_rows() > DELETED_ROWS_MAX {
            return None;
        }
        let mut is_empty = true;
        let end = [last, &[0]].concat();
        let scanned =
            shared.engine.scan_part(first, Some(&end), false, Part::Prefix, &mut |_, _| {
                is_empty = false;
                false
            });
        let range = || AbsentRange { first: first.to_vec(), last: last.to_vec(), flushed };
        (scanned.is_ok() && is_empty).then(range)
    }

    /// Returns whether `row` is known to be absent from the engine. The caller must have found it in
    /// no memtable before. A flush that has ended since the scan may have added rows to the range.
    pub fn covers(&self, row: &[u8], memtables: &Memtables) -> bool {
        memtables.flushed == self.flushed && (&self.first[..]..=&self.last[..]).contains(&row)
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;
    use crate::store::{EngineChoice, Rows, RowsMut, Store, StoreLocation, StoreOptions};

    fn row(number: u8) -> [u8; 5] {
        [0, 0, 0, 1, number]
    }

    #[test]
    fn many_deleted_rows_are_not_scanned() {
        let mut expected = RowList::default();
        (10..=20).for_each(|number| expected.add(&[&row(number)]));
        let directory = tempfile::tempdir().expect("a directory");
        let engine = EngineChoice::Tables {
            directory: directory.path().join("store"),
            cache_bytes: 1 << 20,
        };
        let location = StoreLocation { engine, ..StoreLocation::in_memory() };
        let (store, _) = Store::open(StoreOptions::default(), location).expect("opens");
        assert!(AbsentRange::find(&store.shared, &expected).is_some());
        // The engine keeps only the tombstones of rows that it has.
        for value in [Some(Bytes::new()), None] {
            let rows = (0..=DELETED_ROWS_MAX).map(|at| [&row(15)[..], &at.to_be_bytes()].concat());
            let changes: Vec<_> = rows.map(|row| (row.into(), value.clone())).collect();
            store.shared.engine.apply(&changes).expect("applies");
        }
        assert!(AbsentRange::find(&store.shared, &expected).is_none());
    }

    #[test]
    fn no_row_is_hidden_wherever_it_is_and_whenever_it_is_flushed() {
        let mut expected = RowList::default();
        (10..=20).for_each(|number| expected.add(&[&row(number)]));
        for number in [9, 10, 15, 20, 21] {
            for is_flushed_before in [false, true] {
                let options = StoreOptions { cache_bytes: 0, ..StoreOptions::default() };
                let (store, _) = Store::open(options, StoreLocation::in_memory()).expect("opens");
                let mut rows = store.entry();
                rows.put(&row(number), Bytes::new());
                rows.commit(1);
                store.freeze_for_flush();
                let flush = || while store.flush_step(&|| 1).expect("flushes").worked() {};
                if is_flushed_before {
                    flush();
                }
                let has_range = AbsentRange::find(&store.shared, &expected).is_some();
                let is_in_memory_between = number == 15 && !is_flushed_before;
                assert_eq!(has_range, is_in_memory_between || [9, 21].contains(&number));
                let mut rows = store.entry();
                rows.expect(&expected);
                flush();
                let exists = |number: &u8| rows.get(&row(*number)).expect("reads").is_some();
                assert_eq!((0..30).filter(exists).collect::<Vec<_>>(), [number]);
            }
        }
    }
}
