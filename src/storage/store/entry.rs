//! The write transaction for one log entry. Its changes overlay the store and are invisible to
//! readers until they are committed atomically.

use std::cell::RefCell;
use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use parking_lot::RwLockReadGuard;

use super::absent_range::AbsentRange;
use super::id_index::SharedIdIndex;
use super::local_rows::{LOCAL_FIRST, retired, space_range};
use super::memtable::Memtables;
use super::memtable::bulk::{is_key, is_only_tag};
use super::memtable::changes::{COPIED_BYTES_MAX, HashedKey};
use super::memtable::empty_ranges::EmptyRanges;
use super::memtable::entry_changes::{EntryChanges, Undo, Written};
use super::memtable::inline_key::InlineKey;
use super::merge::{Range, values_only};
use super::neighbours::Neighbours;
use super::portion::{Part, Portion, VisitPortion};
use super::prefix_demand::Lookup;
use super::row_cache::{CACHED_VALUE_BYTES_MAX, cached_bytes};
use super::rows::{RowList, Rows, RowsMut, StoreError};
use super::shared::{Shared, Store};
use super::unlocked::Unlocked;

/// The uncommitted changes of one log entry, overlaid on the previous state. Dropping it without a
/// commit discards them.
pub struct EntryRows {
    shared: Arc<Shared>,
    changes: EntryChanges,
    /// The stack of open savepoints, outermost first.
    savepoints: Vec<Savepoint>,
    /// The number of savepoints created so far.
    savepoints_begun: u32,
    /// The undo log: the state of each row before its first write in an open savepoint. A row is
    /// recorded once per savepoint, because a script may write it a million times.
    undo_log: Vec<Undo>,
    fetched: RefCell<Fetched>,
    absent: Option<AbsentRange>,
    empty: EmptyRanges,
    retired: Vec<u32>,
}

/// An open savepoint.
struct Savepoint {
    /// The savepoint's number. Savepoints are numbered from 1 in order of creation.
    number: u32,
    /// The index in `undo_log` at which this savepoint's undo records start.
    begin: usize,
}

/// Returns whether the row has not been written since `savepoint` was opened, so that it needs an
/// undo record. A write with a higher savepoint number was made in a savepoint nested in
/// `savepoint`.
fn is_before(written: &Option<Written>, savepoint: u32) -> bool {
    written.as_ref().is_none_or(|written| written.savepoint < savepoint)
}

/// A per-log-entry cache of values read from the engine. The values cannot become stale: a row
/// changes in the engine only when a memtable that holds it is flushed, and no other log entry can
/// add to the memtables while this entry is being applied.
#[derive(Default)]
struct Fetched {
    /// The large values, which the row cache may not hold. Without them, each command that only reads
    /// such a row would load it again.
    values: HashMap<Bytes, Bytes>,
    bytes: usize,
    neighbours: Neighbours,
    /// The room in the row cache for the rows that `neighbours` has returned.
    walked_bytes: u64,
}

/// The nodes that an entry walks may take the row cache's size divided by this. More would displace
/// the rows of all other commands, and in the end each other.
const WALKED_DIVISOR: u64 = 4;

/// The values in [`Fetched`] may take as much as the memtables, within these bounds. The lower one
/// leaves room for the largest value.
const FETCHED_BYTES_MIN: usize = 16 << 20;
const FETCHED_BYTES_MAX: usize = 128 << 20;

impl Fetched {
    fn keep(&mut self, row: &[u8], value: &Bytes, bytes_max: usize) {
        let bytes = self.bytes + value.len();
        if value.len() > CACHED_VALUE_BYTES_MAX && bytes <= bytes_max {
            self.bytes = bytes;
            self.values.insert(Bytes::copy_from_slice(row), value.clone());
        }
    }
}

impl Store {
    /// Starts the write transaction for the next log entry. Only one may be open at a time.
    pub fn entry(&self) -> EntryRows {
        let open = self.shared.entry_open.swap(true, Ordering::AcqRel);
        assert!(!open, "two entries applied at once");
        EntryRows::new(self.shared.clone())
    }
}

impl EntryRows {
    fn new(shared: Arc<Shared>) -> Self {
        EntryRows {
            shared,
            changes: EntryChanges::default(),
            savepoints: Vec::new(),
            savepoints_begun: 0,
            undo_log: Vec::new(),
            fetched: RefCell::default(),
            absent: None,
            empty: EmptyRanges::default(),
            retired: Vec::new(),
        }
    }

    /// Makes all changes visible atomically. `index` must follow the last applied index.
    pub fn commit(mut self, index: u64) {
        assert!(self.savepoints.is_empty(), "entry {index} was committed with an open savepoint");
        let changes = std::mem::take(&mut self.changes);
        let mut memtables = self.shared.memtables.write();
        assert!(memtables.ready, "entry {index} was applied during a rebuild");
        memtables.commit(index, changes.into_rows());
        memtables.empty.extend(std::mem::take(&mut self.empty));
        self.retired.iter().for_each(|space| memtables.empty.forget(space.to_be_bytes()));
        if memtables.active_bytes() >= self.shared.options.memtable_bytes {
            memtables.freeze();
        }
    }

    fn memtables(&self) -> RwLockReadGuard<'_, Memtables> {
        self.shared.memtables.read_recursive()
    }

    /// Reads `part` of a row that is in no memtable from the engine, or from [`Fetched`].
    fn fetch(&self, row: &[u8], part: Part) -> Result<Option<Portion>, StoreError> {
        if self.absent.as_ref().is_some_and(|range| range.covers(row, &self.memtables())) {
            return Ok(None);
        }
        let mut fetched = self.fetched.borrow_mut();
        if let Some(value) = fetched.values.get(row) {
            return Ok(Some(Portion::whole(value.clone())));
        }
        if let Some(node) = fetched.neighbours.get(&self.shared, row, part) {
            fetched.walked_bytes += cached_bytes(row, part, Some(&node));
            if fetched.walked_bytes <= self.shared.options.cache_bytes / WALKED_DIVISOR {
                self.shared.cache_row(&self.memtables(), row, part, Some(&node));
            }
            return Ok(Some(node));
        }
        let found = self.shared.record_corruption(self.shared.read_engine(row, part))?;
        // Many commands read the same few rows, which most clusters never write.
        if found.is_none() && is_only_tag(row) {
            self.shared.cache_row(&self.memtables(), row, part, None);
        }
        let Some(value) = found.as_ref().filter(|value| value.has(Part::Whole)) else {
            return Ok(found);
        };
        if let Some(cache) = &self.shared.cache {
            let lookup = if part == Part::Whole { Lookup::Update } else { Lookup::Overwrite };
            cache.note_miss(row, &value.bytes, lookup);
        }
        // A key's row is about to be superseded, but many writes read the same branch or script. The
        // value cannot be stale, for the reason given at `Fetched`.
        if !is_key(row) {
            self.shared.cache_row(&self.memtables(), row, part, Some(value));
        }
        let bytes_max = self.shared.options.memtables_bytes_max;
        fetched.keep(row, &value.bytes, bytes_max.clamp(FETCHED_BYTES_MIN, FETCHED_BYTES_MAX));
        Ok(found)
    }

    fn set(&mut self, row: &[u8], value: Option<Bytes>) {
        let savepoint = self.savepoints.last().map_or(0, |savepoint| savepoint.number);
        let undo = self.changes.insert(row, Written { value, savepoint });
        if savepoint > 0 && is_before(&undo.before, savepoint) {
            self.undo_log.push(undo);
        }
    }

    /// Frees the values that this entry has written to a space that is being retired. An entry can
    /// fill and retire any number of spaces, and nothing reads their rows again.
    fn discard_changes_in(&mut self, space: u32) {
        let (first, end) = space_range(space);
        // The rows that were added last leave no tombstone.
        let begin = self.savepoints.last().map_or(0, |savepoint| savepoint.begin);
        while self.undo_log.len() > begin
            && let Some(undo) = self.undo_log.pop_if(|undo| {
                undo.before.is_none() && self.changes.row_of(undo).starts_with(&first)
            })
        {
            self.changes.undo(undo);
        }
        let changes = self.changes.range(&first, end.as_ref().map(|end| &end[..]));
        let written = changes.filter(|(_, value)| value.is_some());
        let rows: Vec<_> = written.map(|(row, _)| InlineKey::new(row)).collect();
        rows.iter().for_each(|row| self.set(row, None));
    }
}

fn assert_not_local(row: &[u8]) {
    let is_local = row.first_chunk() == Some(&LOCAL_FIRST);
    assert!(!is_local, "row {} is in the reserved local space", row.escape_ascii());
}

/// Copies a long value that is a slice of a log entry, because the slice would keep the whole entry
/// in memory. Short values are left alone here, because the commit copies them.
fn owned(value: Bytes) -> Bytes {
    match value.len() <= COPIED_BYTES_MAX || value.is_unique() {
        true => value,
        false => Bytes::copy_from_slice(&value),
    }
}

impl Drop for EntryRows {
    fn drop(&mut self) {
        self.shared.entry_open.store(false, Ordering::Release);
    }
}

impl Rows for EntryRows {
    fn get(&self, row: &[u8]) -> Result<Option<Bytes>, StoreError> {
        let key = HashedKey::new(row);
        if let Some(value) = self.changes.get(key) {
            return Ok(value.clone());
        }
        let found = self.shared.get_hashed(&self.memtables(), key);
        match found {
            Err(StoreError::NotInMemory) => {
                Ok(self.fetch(row, Part::Whole)?.map(|value| value.bytes))
            }
            found => found,
        }
    }

    fn peek_prefix(
        &self,
        row: &[u8],
        look: &mut dyn FnMut(&[u8], usize),
    ) -> Result<(), StoreError> {
        let key = HashedKey::new(row);
        if let Some(value) = self.changes.get(key) {
            value.iter().for_each(|value| look(value, value.len()));
            return Ok(());
        }
        let found = self.shared.peek_prefix(&self.memtables(), key, look);
        if matches!(found, Err(StoreError::NotInMemory)) {
            self.fetch(row, Part::Prefix)?
                .iter()
                .for_each(|value| look(&value.bytes, value.length));
            return Ok(());
        }
        found
    }

    fn scan(
        &self,
        first: &[u8],
        end: Option<&[u8]>,
        reverse: bool,
        visit: &mut dyn FnMut(&[u8], &Bytes) -> bool,
    ) -> Result<(), StoreError> {
        self.scan_part(first, end, reverse, Part::Whole, &mut values_only(visit))
    }

    fn scan_part(
        &self,
        first: &[u8],
        end: Option<&[u8]>,
        reverse: bool,
        part: Part,
        visit: &mut VisitPortion,
    ) -> Result<(), StoreError> {
        if !self.memtables().request_sort(first, end) {
            self.shared.sort_memtables();
        }
        let memtables = self.memtables();
        let first = if reverse { first } else { memtables.empty.first(self.empty.first(first)) };
        let first = InlineKey::new(first);
        // Tombstones differ between nodes.
        let visit = &mut |row: &[u8], value: Option<&Portion>| value.is_none() || visit(row, value);
        let (rows, range) =
            (Unlocked::new(&self.shared, memtables), Range::of(&first, end, reverse));
        rows.scan(Some(&self.changes), range, part, &|| Ok(()), visit)
    }
}

impl RowsMut for EntryRows {
    fn put(&mut self, row: &[u8], value: Bytes) {
        assert_not_local(row);
        self.empty.check(row);
        self.set(row, Some(owned(value)));
    }

    fn delete(&mut self, row: &[u8]) {
        assert_not_local(row);
        self.set(row, None);
    }

    fn expect(&mut self, rows: &RowList) {
        self.changes.reserve(rows.len());
        self.shared.prefetch_for_write(&self.memtables(), rows);
        self.absent = AbsentRange::find(&self.shared, rows);
    }

    fn declare_empty(&mut self, first: Bytes, last: Bytes) {
        assert!(self.savepoints.is_empty(), "a rollback could refill a range declared empty");
        self.empty.note(first, last);
    }

    fn id_index(&self) -> SharedIdIndex {
        self.shared.id_index.clone()
    }

    fn retire_space(&mut self, space: u32) {
        assert_ne!(space, super::LOCAL_SPACE, "the local space cannot be retired");
        self.discard_changes_in(space);
        self.retired.push(space);
        self.set(&retired(space), Some(Bytes::new()));
    }

    fn begin_savepoint(&mut self) {
        self.savepoints_begun += 1;
        self.savepoints
            .push(Savepoint { number: self.savepoints_begun, begin: self.undo_log.len() });
    }

    fn release_savepoint(&mut self) {
        let Some(Savepoint { begin, .. }) = self.savepoints.pop() else {
            panic!("no savepoint to release")
        };
        let Some(outer) = self.savepoints.last() else { return self.undo_log.truncate(begin) };
        // The enclosing savepoint gets the undo records. It does not need those of the rows that it
        // wrote itself, because it already has older ones.
        let is_needless = |undo: &mut Undo| !is_before(&undo.before, outer.number);
        self.undo_log.extract_if(begin.., is_needless).for_each(drop);
    }

    fn rollback_savepoint(&mut self) {
        let Some(Savepoint { begin, .. }) = self.savepoints.pop() else {
            panic!("no savepoint to roll back")
        };
        self.undo_log.drain(begin..).rev().for_each(|undo| self.changes.undo(undo));
    }
}

#[cfg(test)]
mod tests {
    use super::super::{StoreLocation, StoreOptions};
    use super::*;

    #[test]
    fn a_savepoint_records_each_row_once_and_rolls_back_all_writes() {
        let (store, _) =
            Store::open(StoreOptions::default(), StoreLocation::in_memory()).expect("opens");
        let row = |number: u32| [b"\0\0\0\x01", &number.to_be_bytes()[..]].concat();
        let value = |number: u32| Bytes::from(number.to_be_bytes().to_vec());
        let mut rows = store.entry();
        rows.put(&row(0), value(0));
        rows.begin_savepoint();
        rows.put(&row(1), value(1));
        for savepoint in 0..200 {
            rows.begin_savepoint();
            for write in 0..200 {
                rows.put(&row(write % 10), value(savepoint * write));
            }
            match savepoint % 2 {
                0 => rows.release_savepoint(),
                _ => rows.rollback_savepoint(),
            }
            assert!(rows.undo_log.len() <= 11, "{} rows", rows.undo_log.len());
        }
        assert_eq!(rows.get(&row(9)).expect("reads"), Some(value(198 * 199)));
        rows.rollback_savepoint();
        let found = [0, 1, 9].map(|number| rows.get(&row(number)).expect("reads"));
        assert_eq!(found, [Some(value(0)), None, None]);
    }

    #[test]
    fn retiring_a_space_frees_the_values_of_the_entry_and_can_be_rolled_back() {
        let (store, _) =
            Store::open(StoreOptions::default(), StoreLocation::in_memory()).expect("opens");
        let row = |space: u32, name: u8| [&space.to_be_bytes()[..], &[name]].concat();
        let value = Bytes::from_static(b"value");
        let mut rows = store.entry();
        rows.put(&row(1, 0), value.clone());
        rows.begin_savepoint();
        for space in 1..100 {
            for row in [row(space, 1), row(200, space as u8), row(space, 2)] {
                rows.put(&row, value.clone());
            }
            rows.retire_space(space);
        }
        let retired: Vec<_> = rows.changes.range(&row(1, 0), Some(&row(200, 0))).collect();
        assert!(retired.iter().all(|(_, value)| value.is_none()));
        assert_eq!(retired.len(), 100, "the last row of each space leaves no tombstone");
        assert_eq!(rows.get(&row(200, 99)).expect("reads"), Some(value.clone()));
        rows.rollback_savepoint();
        let left: Vec<_> = rows.changes.range(&[], None).collect();
        assert_eq!(left, [(&row(1, 0)[..], &Some(value))]);
    }

    #[test]
    fn a_tree_node_that_an_entry_reads_stays_in_memory() {
        let (store, _) =
            Store::open(StoreOptions::default(), StoreLocation::in_memory()).expect("opens");
        let (key, node) = (b"\0\0\0\x01Kkey", b"\0\0\0\x01Lone");
        let mut rows = store.entry();
        [key, node].iter().for_each(|row| rows.put(*row, Bytes::from_static(b"value")));
        rows.commit(1);
        store.freeze_for_flush();
        while store.flush_step(&|| 1).expect("flushes").worked() {}
        store.shared.clear_cache();

        let rows = store.entry();
        let is_cached_by_reading = |row: &[u8]| {
            assert!(rows.get(row).expect("reads").is_some());
            !store.shared.is_missing(&rows.memtables(), row, Part::Whole)
        };
        assert!(is_cached_by_reading(node) && !is_cached_by_reading(key));
    }

    #[test]
    fn an_absent_setting_is_read_from_the_engine_once_and_can_be_written() {
        let (store, _) =
            Store::open(StoreOptions::default(), StoreLocation::in_memory()).expect("opens");
        let (setting, value) = (b"\0\0\0\0u", Bytes::from_static(b"value"));
        let mut rows = store.entry();
        assert_eq!(rows.get(setting).expect("reads"), None);
        assert!(!store.shared.is_missing(&rows.memtables(), setting, Part::Whole));
        rows.put(setting, value.clone());
        rows.commit(1);
        store.freeze_for_flush();
        while store.flush_step(&|| 1).expect("flushes").worked() {}
        assert_eq!(store.entry().get(setting).expect("reads"), Some(value));
    }

    #[test]
    fn a_large_value_is_fetched_once_per_entry_and_can_be_overwritten() {
        let options = StoreOptions { cache_bytes: 0, ..StoreOptions::default() };
        let (store, _) = Store::open(options, StoreLocation::in_memory()).expect("opens");
        let row = |name: &str| Bytes::from([b"\0\0\0\x01", name.as_bytes()].concat());
        let value = |bytes: usize| Bytes::from(vec![7; bytes]);
        let mut rows = store.entry();
        rows.put(&row("large"), value(CACHED_VALUE_BYTES_MAX + 1));
        rows.put(&row("small"), value(CACHED_VALUE_BYTES_MAX));
        rows.put(&row("huge"), value(FETCHED_BYTES_MAX));
        rows.commit(1);
        store.freeze_for_flush();
        while store.flush_step(&|| 1).expect("flushes").worked() {}

        let mut rows = store.entry();
        let kept = |rows: &EntryRows| {
            let fetched = rows.fetched.borrow();
            (fetched.values.keys().cloned().collect::<Vec<_>>(), fetched.bytes)
        };
        for _ in 0..2 {
            for name in ["large", "small", "huge", "absent"] {
                let bytes = rows.get(&row(name)).expect("reads").map(|value| value.len());
                let expected = store.read().get(&row(name)).expect("reads");
                assert_eq!(bytes, expected.map(|value| value.len()), "{name}");
            }
            assert_eq!(kept(&rows), (vec![row("large")], CACHED_VALUE_BYTES_MAX + 1));
        }
        rows.delete(&row("large"));
        assert_eq!(rows.get(&row("large")).expect("reads"), None);
        rows.put(&row("large"), value(1));
        assert_eq!(rows.get(&row("large")).expect("reads"), Some(value(1)));
        rows.commit(2);
        let rows = store.entry();
        assert_eq!(
            rows.get(&row("large")).expect("reads"),
            Some(value(1)),
            "read from the memtable"
        );
    }
}
