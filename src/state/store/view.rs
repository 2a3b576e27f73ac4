//! Read views: a short-lived view that holds the store's lock, and a long-lived ("frozen") view
//! that keeps showing the state at one log index while writes continue.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::{RwLockReadGuard, RwLockWriteGuard};

use super::engine::EngineRows;
use super::loader::{Loads, Missed, Purpose};
use super::local_rows::{
    LOCAL_FIRST, LOCAL_SPACE, RETIRED_END, RETIRED_FIRST, retired_space, space_range,
};
use super::memtable::changes::HashedKey;
use super::memtable::{FrozenMemtable, MemtableRef, Memtables};
use super::merge::scan_merged;
use super::rows::{RowList, Rows, StoreError};
use super::shared::{Shared, Store};

/// Limits the end of a scan so that it excludes the store's internal rows.
pub(super) fn clamp(end: Option<&[u8]>) -> &[u8] {
    end.map_or(&LOCAL_FIRST, |end| end.min(&LOCAL_FIRST))
}

/// Wraps a visitor so that it skips tombstones.
pub(super) fn skip_tombstones(
    visit: &mut dyn FnMut(&[u8], &Bytes) -> bool,
) -> impl FnMut(&[u8], Option<&Bytes>) -> bool {
    |row, value| value.is_none_or(|value| visit(row, value))
}

/// A short-lived read view of the store. It keeps the next log entry from committing its changes,
/// so it must be dropped quickly. Taking a second view on the same thread can deadlock.
pub struct ReadView<'a> {
    shared: &'a Shared,
    memtables: RwLockReadGuard<'a, Memtables>,
    may_wait: Cell<bool>,
    may_sort: Cell<bool>,
    deferred: RefCell<Option<Deferred>>,
}

/// The state of a view that leaves its engine reads to other threads.
struct Deferred {
    loads: Loads,
    /// Whether the read may start another load.
    may_load: bool,
    missed: Vec<Bytes>,
}

impl ReadView<'_> {
    /// Returns the index of the last log entry that is applied in this view.
    pub fn applied(&self) -> u64 {
        self.memtables.applied
    }

    /// Like [`Rows::load_missed`], for rows that were touched because log entries will write them.
    #[doc(hidden)]
    pub fn load_for_writes(&self, loads: &mut Loads) -> Missed {
        if let Some(deferred) = &mut *self.deferred.borrow_mut() {
            deferred.missed.retain(|row| self.shared.is_missing_for_write(&self.memtables, row));
        }
        self.load_missed(loads)
    }
}

impl Rows for ReadView<'_> {
    fn index(&self) -> Option<u64> {
        Some(self.applied())
    }

    fn get(&self, row: &[u8]) -> Result<Option<Bytes>, StoreError> {
        let mut deferred = self.deferred.borrow_mut();
        if self.may_wait.get() && deferred.is_none() {
            return self.shared.get(&self.memtables, row);
        }
        match (self.shared.get_from_memory(&self.memtables, row), &mut *deferred) {
            (Err(StoreError::NotInMemory), Some(deferred)) => {
                let value = deferred.loads.get(&self.memtables, row);
                if value.is_none() && self.may_wait.get() {
                    deferred.missed.push(Bytes::copy_from_slice(row));
                }
                value.ok_or(StoreError::NotInMemory)
            }
            (found, _) => found,
        }
    }

    fn defer_slow_reads(&self, loads: &Loads) {
        if !loads.is_empty() || self.shared.loads_in_background() {
            let (loads, may_load) = (loads.clone(), loads.may_grow());
            *self.deferred.borrow_mut() = Some(Deferred { loads, may_load, missed: Vec::new() });
        }
    }

    fn load_missed(&self, loads: &mut Loads) -> Missed {
        let deferred = self.deferred.take().filter(|deferred| !deferred.missed.is_empty());
        let Some(Deferred { may_load, missed, .. }) = deferred else { return Missed::Nothing };
        let start = || self.shared.start_load(&self.memtables, missed, Purpose::Read);
        let Some(load) = may_load.then(start).flatten() else { return Missed::TooMany };
        loads.push(load);
        Missed::Loading
    }

    fn disallow_engine_reads(&self) {
        self.may_wait.set(false);
    }

    fn disallow_sorting(&self) {
        self.may_sort.set(false);
    }

    fn touch(&self, rows: &RowList) {
        self.shared.touch(&self.memtables, rows);
        if let Some(Deferred { loads, may_load: true, missed }) = &mut *self.deferred.borrow_mut()
            && self.shared.loads_ahead()
        {
            let is_missing = |row: &&[u8]| {
                self.shared.is_missing(&self.memtables, row)
                    && loads.get(&self.memtables, row).is_none()
            };
            missed.extend(rows.iter().filter(is_missing).map(Bytes::copy_from_slice));
        }
    }

    fn scan(
        &self,
        first: &[u8],
        end: Option<&[u8]>,
        reverse: bool,
        visit: &mut dyn FnMut(&[u8], &Bytes) -> bool,
    ) -> Result<(), StoreError> {
        self.scan_with_removed(first, end, reverse, &mut skip_tombstones(visit))
    }

    fn scan_with_removed(
        &self,
        first: &[u8],
        end: Option<&[u8]>,
        reverse: bool,
        visit: &mut dyn FnMut(&[u8], Option<&Bytes>) -> bool,
    ) -> Result<(), StoreError> {
        if !self.memtables.ready {
            return Err(StoreError::Replaced);
        }
        if !self.may_sort.get() && !self.memtables.request_sort(first, end) {
            return Err(StoreError::WouldWait);
        }
        let maps = self.memtables.newest_first();
        let engine = &*self.shared.engine;
        let scanned = scan_merged(maps, engine, first, Some(clamp(end)), reverse, visit);
        self.shared.record_corruption(scanned)
    }
}

/// A long-lived read view of the store as of one log index. Its reads bypass the row cache. Unless the
/// engine has snapshots, memtables with later changes cannot be flushed while the view exists. Do
/// not create or drop it on a thread that holds a [`ReadView`].
pub struct FrozenView {
    shared: Arc<Shared>,
    applied: u64,
    generation: u64,
    /// The memtables that this view reads, newest first.
    memtables: Vec<Arc<FrozenMemtable>>,
    /// The rows below the memtables. Without it, `barrier` keeps the engine as it is.
    snapshot: Option<Box<dyn EngineRows>>,
    barrier: Option<FlushBarrier>,
}

impl Store {
    /// Returns a short-lived view of the current state.
    pub fn read(&self) -> ReadView<'_> {
        let memtables = self.shared.memtables.read();
        let [may_wait, may_sort] = [true, true].map(Cell::new);
        ReadView {
            shared: &self.shared,
            memtables,
            may_wait,
            may_sort,
            deferred: RefCell::default(),
        }
    }

    /// Returns a long-lived view of the current state. Panics during a rebuild. Only the thread
    /// that applies entries can be sure that no rebuild is running, so other threads use
    /// [`Store::freeze_if_ready`].
    pub fn freeze(&self) -> FrozenView {
        self.freeze_if_ready().expect("no rebuild is in progress")
    }

    /// Returns a long-lived view of the current state, or `None` during a rebuild.
    pub fn freeze_if_ready(&self) -> Option<FrozenView> {
        let mut memtables = self.shared.memtables.write();
        if !memtables.ready {
            return None;
        }
        let barrier = FlushBarrier::within(&self.shared, &mut memtables);
        // The engine may make a snapshot wait, which must not block readers. The read lock keeps a
        // rebuild from starting, and the view's memtables hide any rows of a half-done flush.
        let memtables = RwLockWriteGuard::downgrade(memtables);
        let mut view = FrozenView {
            shared: self.shared.clone(),
            applied: barrier.applied,
            generation: memtables.generation,
            memtables: memtables.frozen.iter().rev().cloned().collect(),
            snapshot: self.shared.engine.snapshot(),
            barrier: Some(barrier),
        };
        drop(memtables);
        view.barrier.take_if(|_| view.snapshot.is_some());
        Some(view)
    }
}

/// Keeps the entries that are applied from now on out of the engine, until it is dropped.
pub struct FlushBarrier {
    shared: Arc<Shared>,
    applied: u64,
}

impl FlushBarrier {
    /// Sets the barrier after the last applied entry.
    pub fn new(store: &Store) -> FlushBarrier {
        FlushBarrier::within(&store.shared, &mut store.shared.memtables.write())
    }

    /// Lets the later entries reach the engine, and makes the next start rebuild it without them.
    pub fn discard_store(self) -> Result<(), StoreError> {
        let reason = "the store has entries that may not be chosen";
        self.shared.update_control_file(|control| control.mark = reason.into())
    }

    fn within(shared: &Arc<Shared>, memtables: &mut Memtables) -> FlushBarrier {
        memtables.freeze();
        *memtables.pins.entry(memtables.applied).or_default() += 1;
        FlushBarrier { shared: shared.clone(), applied: memtables.applied }
    }
}

impl Drop for FlushBarrier {
    fn drop(&mut self) {
        let mut memtables = self.shared.memtables.write();
        let count =
            memtables.pins.get_mut(&self.applied).expect("this barrier's own pin is counted");
        *count -= 1;
        if *count == 0 {
            memtables.pins.remove(&self.applied);
        }
    }
}

impl FrozenView {
    /// Returns the index of the last log entry that is applied in this view.
    pub fn applied(&self) -> u64 {
        self.applied
    }

    /// Returns the address and the size of each memtable that this view keeps in memory, even after
    /// the store has flushed it.
    pub fn held_memtables(&self) -> Vec<(usize, usize)> {
        self.memtables.iter().map(|it| (Arc::as_ptr(it).addr(), it.bytes)).collect()
    }

    /// Returns the limit on the memtables of the store, which is about the most that one view holds.
    pub fn memtables_bytes_max(&self) -> usize {
        self.shared.options.memtables_bytes_max
    }

    /// Visits the rows that belong in a snapshot, in ascending order from `first`. It skips the
    /// store's internal rows, and the rows under discarded key prefixes, which are waiting to be
    /// deleted.
    pub fn export_rows(
        &self,
        first: &[u8],
        visit: &mut dyn FnMut(&[u8], &Bytes) -> bool,
    ) -> Result<(), StoreError> {
        // Sort each memtable into a temporary slice. Building the memtable's permanent sorted key
        // set would cost more, and would also make later memtables sort on insertion.
        let sorted: Vec<_> =
            self.memtables.iter().map(|memtable| memtable.changes.sorted()).collect();
        let memtables = sorted.iter().map(|changes| MemtableRef::Sorted(changes));
        let mut retired = BTreeSet::new();
        let collect_retired = &mut |row: &[u8], _: &Bytes| {
            retired.extend(retired_space(row));
            true
        };
        self.scan_memtables(memtables.clone(), RETIRED_FIRST, RETIRED_END, false, collect_retired)?;
        retired.insert(LOCAL_SPACE);
        let mut from = first.to_vec();
        let mut proceed = true;
        for space in retired {
            let (start, end) = space_range(space);
            self.scan_memtables(memtables.clone(), &from, &start, false, &mut |row, value| {
                proceed = visit(row, value);
                proceed
            })?;
            let Some(end) = end.filter(|_| proceed) else { break };
            from = from.max(end.to_vec());
        }
        Ok(())
    }

    /// Promises that nothing below `row` will be read from this view, so that files which only it
    /// still needs can be removed.
    #[doc(hidden)]
    pub fn release_below(&self, row: &[u8]) {
        self.snapshot.iter().for_each(|snapshot| snapshot.release_below(row));
    }

    fn engine(&self) -> &dyn EngineRows {
        self.snapshot.as_deref().unwrap_or(&*self.shared.engine)
    }

    /// Fails if the store was rebuilt, because the engine no longer holds this view's state.
    fn check(&self) -> Result<(), StoreError> {
        let memtables = self.shared.memtables.read_recursive();
        if memtables.generation == self.generation { Ok(()) } else { Err(StoreError::Replaced) }
    }

    fn scan_all(
        &self,
        first: &[u8],
        end: &[u8],
        reverse: bool,
        visit: &mut dyn FnMut(&[u8], &Bytes) -> bool,
    ) -> Result<(), StoreError> {
        let memtables =
            self.memtables.iter().map(|memtable| MemtableRef::Memory(&memtable.changes));
        self.scan_memtables(memtables, first, end, reverse, visit)
    }

    fn scan_memtables<'a>(
        &self,
        memtables: impl Iterator<Item = MemtableRef<'a>>,
        first: &[u8],
        end: &[u8],
        reverse: bool,
        visit: &mut dyn FnMut(&[u8], &Bytes) -> bool,
    ) -> Result<(), StoreError> {
        let visit = &mut skip_tombstones(visit);
        let scanned = scan_merged(memtables, self.engine(), first, Some(end), reverse, visit);
        // Check whether the store is being rebuilt only after the scan. If no rebuild has started
        // by now, all the scanned rows belong to this view.
        self.check()?;
        self.shared.record_corruption(scanned)
    }
}

impl Rows for FrozenView {
    fn index(&self) -> Option<u64> {
        Some(self.applied)
    }

    fn get(&self, row: &[u8]) -> Result<Option<Bytes>, StoreError> {
        let key = HashedKey::new(row);
        for memtable in &self.memtables {
            if let Some(value) = memtable.changes.get(key) {
                return Ok(value.clone());
            }
        }
        let value = self.shared.read_from(self.engine(), row);
        self.check()?;
        self.shared.record_corruption(value)
    }

    fn scan(
        &self,
        first: &[u8],
        end: Option<&[u8]>,
        reverse: bool,
        visit: &mut dyn FnMut(&[u8], &Bytes) -> bool,
    ) -> Result<(), StoreError> {
        self.scan_all(first, clamp(end), reverse, visit)
    }
}
