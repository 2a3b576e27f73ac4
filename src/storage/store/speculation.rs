//! Rows on which writes are executed ahead of their turn, only to load what they read into the caches.

use std::cell::{Cell, RefCell};
use std::time::Instant;

use bytes::Bytes;

use super::engine_reads::DiskWaits;
use super::memtable::changes::HashedKey;
use super::memtable::entry_changes::{EntryChanges, Written};
use super::merge::{Range, values_only};
use super::neighbours::Neighbours;
use super::portion::{LARGE_VALUE_BYTES, Part, Portion, VisitPortion};
use super::row_cache::{cached_bytes, large_row_bytes_max};
use super::rows::{RowList, Rows, RowsMut, StoreError};
use super::shared::{Shared, Store};
use super::unlocked::Unlocked;

/// The number of expected rows that are loaded together. The reads of clients queue behind them.
const PARALLEL_ROWS: usize = 8;

/// A speculation loads at most the row cache's size divided by this. Further rows would displace its
/// first ones, and the real execution would read all of them again.
const CACHE_DIVISOR: u64 = 2;
/// On a slow disk it goes on up to the node's memory divided by this, because the kernel keeps the blocks.
const MEMORY_DIVISOR: u64 = 4;

/// What has stopped a speculation that needs too much memory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Overflow {
    /// It is [small](Speculation::small), and has met a large value.
    LargeValue,
    /// The caches cannot keep what it reads, so another attempt is useless.
    Caches,
}

/// Changes on top of the store's state at one index, which are never committed. It holds no lock.
///
/// Once it is stopped, all reads fail with [`StoreError::WouldWait`].
pub struct Speculation<'a> {
    shared: &'a Shared,
    applied: u64,
    rows: Unlocked<'a>,
    changes: EntryChanges,
    may_continue: &'a dyn Fn() -> bool,
    is_stopped: Cell<bool>,
    is_small: bool,
    neighbours: RefCell<Neighbours>,
    loaded_bytes: Cell<u64>,
    overflow: Cell<Option<Overflow>>,
}

impl<'a> Speculation<'a> {
    /// Begins on the present state. It stops if `may_continue` returns false after a wait for the disk,
    /// if it delays a flush, or at an [`Overflow`].
    pub fn new(store: &'a Store, may_continue: &'a dyn Fn() -> bool) -> Speculation<'a> {
        let shared = &*store.shared;
        let memtables = shared.memtables.read();
        let (applied, rows) = (memtables.applied, Unlocked::new(shared, memtables));
        Speculation {
            shared,
            applied,
            rows,
            changes: EntryChanges::default(),
            may_continue,
            is_stopped: Cell::new(false),
            is_small: false,
            neighbours: RefCell::default(),
            loaded_bytes: Cell::new(0),
            overflow: Cell::new(None),
        }
    }

    /// Says whether it is one of so many that their commands must not hold large values, or copies of them.
    pub fn small(self, is_small: bool) -> Speculation<'a> {
        Speculation { is_small, ..self }
    }

    /// Counts the [bytes](Speculation::loaded_bytes) that earlier attempts at the same work have loaded, so that
    /// this one does not displace them.
    pub fn after_loading(self, bytes: u64) -> Speculation<'a> {
        Speculation { loaded_bytes: Cell::new(bytes), ..self }
    }

    /// Returns the room that its rows take in the row cache.
    pub fn loaded_bytes(&self) -> u64 {
        self.loaded_bytes.get()
    }

    /// Returns the overflow that has stopped it, if any.
    pub fn overflow(&self) -> Option<Overflow> {
        self.overflow.get()
    }

    /// Returns whether writes to `store` may have to wait for the disk at all.
    pub fn may_help(store: &Store) -> bool {
        let rows_bytes = store.shared.rows_bytes.load(std::sync::atomic::Ordering::Relaxed);
        store.shared.engine_reads.are_slow() || rows_bytes > store.shared.options.cache_bytes
    }

    fn check(&self) -> Result<(), StoreError> {
        if self.is_stopped.get() { Err(StoreError::WouldWait) } else { Ok(()) }
    }

    fn after_wait(&self) -> Result<(), StoreError> {
        if !(self.may_continue)() || self.rows.delays_flush() {
            self.is_stopped.set(true);
        }
        self.check()
    }

    fn get_part(&self, row: &[u8], part: Part) -> Result<Option<Portion>, StoreError> {
        self.check()?;
        if let Some(value) = self.changes.get(HashedKey::new(row)) {
            return Ok(value.clone().map(Portion::whole));
        }
        match self.rows.find(row, part) {
            Err(StoreError::NotInMemory) => {}
            found => return self.admit(found?, part),
        }
        let before = DiskWaits::of_thread();
        let value = self.load(row, part)?;
        if before.since().count > 0 {
            self.after_wait()?;
        }
        Ok(value)
    }

    fn load(&self, row: &[u8], part: Part) -> Result<Option<Portion>, StoreError> {
        let walked = self.neighbours.borrow_mut().get(self.shared, row, part);
        let (_turn, read) = match walked {
            Some(node) => (None, Some(Ok(Some(node)))),
            None => self.shared.read_in_turn(row, part, &|| true),
        };
        let value = self.rows.keep(row, part, read.ok_or(StoreError::WouldWait)?)?;
        self.loaded_bytes.update(|loaded| loaded + cached_bytes(row, part, value.as_ref()));
        self.admit(value, part)
    }

    /// Passes a value on to the command, unless that is an [`Overflow`].
    fn admit(&self, value: Option<Portion>, part: Part) -> Result<Option<Portion>, StoreError> {
        let (options, loaded_bytes) = (&self.shared.options, self.loaded_bytes.get());
        let bytes = value.as_ref().filter(|_| part != Part::Prefix).map_or(0, |it| it.length);
        let is_large = bytes > LARGE_VALUE_BYTES;
        let has_room = loaded_bytes <= options.cache_bytes / CACHE_DIVISOR
            || loaded_bytes <= options.memory_bytes / MEMORY_DIVISOR
                && self.shared.engine_reads.are_slow();
        let overflow =
            if !has_room || is_large && bytes > large_row_bytes_max(options.cache_bytes as usize) {
                Overflow::Caches
            } else if is_large && self.is_small {
                Overflow::LargeValue
            } else {
                return Ok(value);
            };
        self.overflow.set(Some(overflow));
        self.is_stopped.set(true);
        Err(StoreError::WouldWait)
    }

    fn load_together(&self, rows: &RowList) -> Result<(), StoreError> {
        let mut rows = rows.iter();
        while self.shared.loads_in_background() {
            self.check()?;
            let (memtables, began) = (self.rows.lock()?, Instant::now());
            let missing =
                rows.by_ref().filter(|row| self.shared.is_missing(&memtables, row, Part::Prefix));
            let missing: Vec<_> = missing.take(PARALLEL_ROWS).map(Bytes::copy_from_slice).collect();
            if missing.len() < 2 {
                break;
            }
            let Some(load) = self.shared.start_load(&memtables, missing, Part::Prefix) else {
                break;
            };
            drop(memtables);
            load.wait();
            DiskWaits::add(began.elapsed());
            self.after_wait()?;
        }
        Ok(())
    }
}

impl Rows for Speculation<'_> {
    fn index(&self) -> Option<u64> {
        Some(self.applied)
    }

    fn get(&self, row: &[u8]) -> Result<Option<Bytes>, StoreError> {
        Ok(self.get_part(row, Part::Whole)?.map(|value| value.bytes))
    }

    fn peek_prefix(
        &self,
        row: &[u8],
        look: &mut dyn FnMut(&[u8], usize),
    ) -> Result<(), StoreError> {
        self.get_part(row, Part::Prefix)?.iter().for_each(|value| look(&value.bytes, value.length));
        Ok(())
    }

    fn touch(&self, rows: &RowList) {
        // The next read meets any error again.
        let _ = self.load_together(rows);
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
        self.check()?;
        if !self.rows.lock()?.request_sort(first, end) {
            self.shared.sort_memtables();
        }
        let visit = &mut |row: &[u8], value: Option<&Portion>| value.is_none() || visit(row, value);
        // A range may have become empty only since, but then no later entry reads its rows either.
        let first =
            if reverse { first.to_vec() } else { self.rows.lock()?.empty.first(first).to_vec() };
        let range = Range::of(&first, end, reverse);
        self.rows.scan(Some(&self.changes), range, part, &|| self.after_wait(), visit)
    }
}

impl RowsMut for Speculation<'_> {
    fn put(&mut self, row: &[u8], value: Bytes) {
        self.changes.insert(row, Written { value: Some(value), savepoint: 0 });
    }

    fn delete(&mut self, row: &[u8]) {
        self.changes.insert(row, Written { value: None, savepoint: 0 });
    }

    fn expect(&mut self, rows: &RowList) {
        self.touch(rows);
    }

    fn is_speculative(&self) -> bool {
        true
    }

    fn retire_space(&mut self, _space: u32) {}

    fn begin_savepoint(&mut self) {}

    fn release_savepoint(&mut self) {}

    /// Rollbacks are rare, so there is no undo log, and the caller starts over.
    fn rollback_savepoint(&mut self) {
        self.is_stopped.set(true);
    }
}
