//! The rows while one log entry is applied: its changes lie over the store, unseen by others, until
//! they are committed as a whole.

use std::cell::RefCell;
use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use parking_lot::RwLockReadGuard;

use super::local_rows::{LOCAL_FIRST, retired};
use super::memtable::changes::{COPIED_BYTES_MAX, Sought};
use super::memtable::empty_ranges::EmptyRanges;
use super::memtable::entry_changes::{EntryChanges, Written};
use super::memtable::inline_key::Row;
use super::memtable::{LayerRef, Layers};
use super::merge::scan_merged;
use super::row_cache::CACHED_VALUE_BYTES_MAX;
use super::rows::{RowList, Rows, RowsMut, StoreError};
use super::shared::Shared;
use super::view::{clamp, present};

/// The changes of one log entry over the state before it. Dropped without a commit, it leaves
/// nothing behind.
pub struct EntryRows {
    shared: Arc<Shared>,
    changes: EntryChanges,
    /// The running parts, each within the one before,
    parts: Vec<Part>,
    /// how many there were,
    parts_begun: u32,
    /// and what they replaced in `changes`, in order: of each row what it was when the part began. A script may write one
    /// a million times.
    replaced: Vec<(Row, Option<Written>)>,
    fetched: RefCell<Fetched>,
    empty: EmptyRanges,
    retired: Vec<u32>,
}

/// A part that can be undone.
struct Part {
    /// From 1; later ones have higher numbers.
    number: u32,
    /// What it replaced is in `replaced` from here on.
    begin: usize,
}

/// Whether a row became this before the part began. Later numbers are of parts that have ended within it.
fn is_before(written: &Option<Written>, part: u32) -> bool {
    written.as_ref().is_none_or(|written| written.part < part)
}

/// Large values that an entry had the engine look up, which takes as long as to read a file: commands
/// that do not change the row would ask for it over and over. The engine's value of a row stays what
/// it is as long as no layer holds the row, and only entries add to layers.
#[derive(Default)]
struct Fetched {
    values: HashMap<Bytes, Bytes>,
    bytes: usize,
}

/// Bytes of such values that are kept for one entry.
const FETCHED_BYTES_MAX: usize = 128 << 20;

impl Fetched {
    fn keep(&mut self, row: &[u8], value: &Bytes) {
        let bytes = self.bytes + value.len();
        if value.len() > CACHED_VALUE_BYTES_MAX && bytes <= FETCHED_BYTES_MAX {
            self.bytes = bytes;
            self.values.insert(Bytes::copy_from_slice(row), value.clone());
        }
    }
}

impl EntryRows {
    pub(super) fn new(shared: Arc<Shared>) -> Self {
        EntryRows {
            shared,
            changes: EntryChanges::default(),
            parts: Vec::new(),
            parts_begun: 0,
            replaced: Vec::new(),
            fetched: RefCell::default(),
            empty: EmptyRanges::default(),
            retired: Vec::new(),
        }
    }

    /// Makes all changes visible at once, as the state at `index`, the one after the last.
    pub fn commit(mut self, index: u64) {
        assert!(self.parts.is_empty(), "entry {index} ends inside a part");
        let changes = std::mem::take(&mut self.changes);
        let mut layers = self.shared.layers.write();
        assert!(layers.ready, "entry {index} applied while the state is being replaced");
        layers.commit(index, changes.into_rows());
        layers.empty.extend(std::mem::take(&mut self.empty));
        self.retired.iter().for_each(|space| layers.empty.forget(space.to_be_bytes()));
        if layers.active_bytes() >= self.shared.options.layer_bytes {
            layers.freeze();
        }
    }

    /// Recursive, because a visitor of `scan` may read: waiting behind a waiting writer there would
    /// wait for ever.
    fn layers(&self) -> RwLockReadGuard<'_, Layers> {
        self.shared.layers.read_recursive()
    }

    /// What the engine has.
    fn fetch(&self, row: &[u8]) -> Result<Option<Bytes>, StoreError> {
        let mut fetched = self.fetched.borrow_mut();
        if let Some(value) = fetched.values.get(row) {
            return Ok(Some(value.clone()));
        }
        let value = self.shared.get_from_engine(row)?;
        value.iter().for_each(|value| fetched.keep(row, value));
        Ok(value)
    }

    fn set(&mut self, row: &[u8], value: Option<Bytes>) {
        let part = self.parts.last().map_or(0, |part| part.number);
        let before = self.changes.insert(row, Written { value, part });
        if part > 0 && is_before(&before, part) {
            self.replaced.push((Row::new(row), before));
        }
    }
}

/// A value cut out of a log entry would keep the whole entry in memory. Short ones are copied when they are
/// committed.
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
        let sought = Sought::new(row);
        if let Some(value) = self.changes.get(sought) {
            return Ok(value.clone());
        }
        let fetch = |row: &[u8]| self.fetch(row);
        self.shared.get_to_change(&self.layers(), sought, fetch)
    }

    fn peek(&self, row: &[u8], look: &mut dyn FnMut(&[u8])) -> Result<(), StoreError> {
        let sought = Sought::new(row);
        let mut look = |value: Option<&[u8]>| value.into_iter().for_each(&mut *look);
        if let Some(value) = self.changes.get(sought) {
            look(value.as_deref());
            return Ok(());
        }
        let fetch = |row: &[u8]| self.fetch(row);
        self.shared.peek_to_change(&self.layers(), sought, fetch, look)
    }

    fn scan(
        &self,
        first: &[u8],
        end: Option<&[u8]>,
        reverse: bool,
        visit: &mut dyn FnMut(&[u8], &Bytes) -> bool,
    ) -> Result<(), StoreError> {
        let mut layers = self.layers();
        if !layers.ask_for_order(first, end) {
            // Not within another scan: what that has found in order is so still. Nobody scans rows of
            // keys within a scan of others, which asks for no order; that would wait for itself.
            drop(layers);
            self.shared.put_in_order();
            layers = self.layers();
        }
        if !layers.ready {
            return Err(StoreError::Replaced);
        }
        let first = match reverse {
            true => first,
            false => layers.empty.first(self.empty.first(first)),
        };
        let maps = std::iter::once(LayerRef::Entry(&self.changes)).chain(layers.newest_first());
        let engine = &*self.shared.engine;
        let visit = &mut present(visit);
        let scanned = scan_merged(maps, engine, first, Some(clamp(end)), reverse, visit);
        self.shared.distrust_damage(scanned)
    }
}

impl RowsMut for EntryRows {
    fn put(&mut self, row: &[u8], value: Bytes) {
        assert!(*row < LOCAL_FIRST[..], "row {} is local", row.escape_ascii());
        self.empty.check(row);
        self.set(row, Some(owned(value)));
    }

    fn delete(&mut self, row: &[u8]) {
        assert!(*row < LOCAL_FIRST[..], "row {} is local", row.escape_ascii());
        self.set(row, None);
    }

    fn expect(&mut self, rows: &RowList) {
        self.changes.reserve(rows.len());
        self.shared.touch_to_change(&self.layers(), rows);
    }

    fn stays_empty(&mut self, first: Bytes, last: Bytes) {
        assert!(self.parts.is_empty(), "what is undone may come again");
        self.empty.note(first, last);
    }

    fn retire_space(&mut self, space: u32) {
        assert_ne!(space, super::LOCAL_SPACE, "the local space is not for retiring");
        self.retired.push(space);
        self.set(&retired(space), Some(Bytes::new()));
    }

    fn begin_part(&mut self) {
        self.parts_begun += 1;
        self.parts.push(Part { number: self.parts_begun, begin: self.replaced.len() });
    }

    fn keep_part(&mut self) {
        let Some(Part { begin, .. }) = self.parts.pop() else { panic!("no part to keep") };
        let outer = self.parts.last().map(|outer| outer.number);
        let replaced = self.replaced.drain(begin..);
        // The part around it remembers what it was itself.
        if let Some(outer) = outer {
            let new: Vec<_> = replaced.filter(|(_, before)| is_before(before, outer)).collect();
            self.replaced.extend(new);
        }
    }

    fn undo_part(&mut self) {
        let Some(Part { begin, .. }) = self.parts.pop() else { panic!("no part to undo") };
        for (row, before) in self.replaced.drain(begin..).rev() {
            match before {
                Some(written) => drop(self.changes.insert(&row, written)),
                None => self.changes.remove_last(&row),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::{Store, StoreOptions, StorePlace};
    use super::*;

    #[test]
    fn a_part_remembers_a_row_once_and_undoes_all_that_was_written() {
        let (store, _) =
            Store::open(StoreOptions::default(), StorePlace::in_memory()).expect("opens");
        let row = |number: u32| [b"\0\0\0\x01", &number.to_be_bytes()[..]].concat();
        let value = |number: u32| Bytes::from(number.to_be_bytes().to_vec());
        let mut rows = store.entry();
        rows.put(&row(0), value(0));
        rows.begin_part();
        rows.put(&row(1), value(1));
        for part in 0..200 {
            rows.begin_part();
            for write in 0..200 {
                rows.put(&row(write % 10), value(part * write));
            }
            match part % 2 {
                0 => rows.keep_part(),
                _ => rows.undo_part(),
            }
            assert!(rows.replaced.len() <= 11, "{} rows", rows.replaced.len());
        }
        assert_eq!(rows.get(&row(9)).expect("reads"), Some(value(198 * 199)));
        rows.undo_part();
        let found = [0, 1, 9].map(|number| rows.get(&row(number)).expect("reads"));
        assert_eq!(found, [Some(value(0)), None, None]);
    }

    #[test]
    fn a_large_value_is_fetched_once_for_an_entry_and_still_changes() {
        let options = StoreOptions { cache_bytes: 0, ..StoreOptions::default() };
        let (store, _) = Store::open(options, StorePlace::in_memory()).expect("opens");
        let row = |name: &str| Bytes::from([b"\0\0\0\x01", name.as_bytes()].concat());
        let value = |bytes: usize| Bytes::from(vec![7; bytes]);
        let mut rows = store.entry();
        rows.put(&row("large"), value(CACHED_VALUE_BYTES_MAX + 1));
        rows.put(&row("small"), value(CACHED_VALUE_BYTES_MAX));
        rows.put(&row("huge"), value(FETCHED_BYTES_MAX));
        rows.commit(1);
        store.freeze_for_drain();
        while store.drain_step(&|| 1).expect("drains").worked() {}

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
        assert_eq!(rows.get(&row("large")).expect("reads"), Some(value(1)), "of the layer");
    }
}
