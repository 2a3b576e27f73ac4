//! Memtables: the in-memory maps of changes that overlay the engine.
//!
//! Log entries commit into the active memtable. When it is large enough, it is frozen and queued
//! for flushing.

pub(super) mod bulk;
pub(super) mod changes;
pub(super) mod empty_ranges;
pub(super) mod entry_changes;
mod history;
pub(super) mod inline_key;
pub(super) mod usage;

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use bytes::Bytes;
use parking_lot::Mutex;

use self::bulk::{is_bulk, may_be_bulk};
use self::changes::{COPIED_BYTES_MAX, ChangeRef, Changes, HashedKey, OwnedChange, PREFETCH_ROWS};
use self::empty_ranges::EmptyRanges;
use self::entry_changes::EntryChanges;
use self::history::History;
use self::usage::UsageCounters;
use crate::store::change::Change;

/// The number of rows that can be sorted in about a millisecond.
const QUICK_SORT_ROWS_MAX: usize = 4096;
/// The total size of the rows that can be sorted in about a millisecond.
const QUICK_SORT_BYTES_MAX: usize = 4 << 20;
/// After a scan has needed sorted keys, this many subsequent memtables keep their keys sorted on
/// insertion.
const PRESORTED_MEMTABLES: usize = 64;

/// If a log entry changes more rows than this, the first rows have left the CPU cache by the time
/// it commits, so the commit uses prefetching.
const CACHED_ROWS_MAX: usize = 128;

/// The approximate memory overhead per row.
const ROW_OVERHEAD_BYTES: usize = 200;
/// The additional overhead of a row that is sorted on insertion.
const SORTED_OVERHEAD_BYTES: usize = 100;

fn overhead_bytes(row: &[u8]) -> usize {
    ROW_OVERHEAD_BYTES + if is_bulk(row) { 0 } else { SORTED_OVERHEAD_BYTES }
}

fn value_bytes(value: &Option<Bytes>) -> usize {
    value.as_ref().map_or(0, Bytes::len)
}

/// An immutable memtable that is waiting to be flushed.
pub(in crate::store) struct FrozenMemtable {
    pub changes: Changes,
    /// The index of the last entry in this memtable.
    pub end: u64,
    /// Current memory use, in bytes.
    pub bytes: usize,
}

/// A readable reference to any kind of memtable.
#[derive(Clone, Copy)]
pub(in crate::store) enum MemtableRef<'a> {
    Memory(&'a Changes),
    /// A sorted slice of changes, for a reader that makes a single pass over them.
    Sorted(&'a [ChangeRef<'a>]),
    /// The changes that one log entry has made but not yet committed to the active memtable.
    Entry(&'a EntryChanges),
}

/// An iterator over changes in scan order.
pub(in crate::store) type ChangeIterator<'a> = Box<dyn Iterator<Item = Change> + 'a>;

impl<'a> MemtableRef<'a> {
    /// Returns the changes with `first <= row < end`. The caller must ensure that `first < end`.
    pub fn scan(self, first: &[u8], end: Option<&[u8]>, reverse: bool) -> ChangeIterator<'a> {
        let copy =
            |(row, value): (&[u8], &Option<Bytes>)| (Bytes::copy_from_slice(row), value.clone());
        match self {
            MemtableRef::Memory(changes) => {
                let range = changes.range(first, end);
                if reverse { Box::new(range.rev().map(copy)) } else { Box::new(range.map(copy)) }
            }
            MemtableRef::Sorted(changes) => {
                let before = |row: &[u8]| changes.partition_point(|change| *change.row < *row);
                let changes = &changes[before(first)..end.map_or(changes.len(), before)];
                let copy = |change: &ChangeRef| change.copy();
                if reverse {
                    return Box::new(changes.iter().rev().map(copy));
                }
                Box::new(changes.chunks(PREFETCH_ROWS).flat_map(move |changes| {
                    changes.iter().for_each(ChangeRef::touch);
                    changes.iter().map(copy)
                }))
            }
            MemtableRef::Entry(changes) => {
                let range = changes.range(first, end);
                if reverse { Box::new(range.rev().map(copy)) } else { Box::new(range.map(copy)) }
            }
        }
    }
}

/// All memtables of a store. `frozen` is ordered oldest first, with increasing `end`.
pub(in crate::store) struct Memtables {
    /// The index of the last applied entry.
    pub applied: u64,
    /// The index of the last entry whose changes have been completely flushed to the engine.
    pub flushed: u64,
    active: Changes,
    active_bytes: usize,
    /// How many of the next active memtables will keep their rows sorted as they are inserted,
    /// because scans are expected.
    presorted_memtables: usize,
    pub frozen: VecDeque<Arc<FrozenMemtable>>,
    frozen_bytes: usize,
    unflushed: Arc<UsageCounters>,
    /// Key ranges that are known to stay empty from index `applied` on, so that scans can skip
    /// their tombstones. Views of an older index must not use them.
    pub empty: EmptyRanges,
    /// The number of open long-lived views at each log index. Entries after the lowest such index
    /// must not be flushed, because these views read the engine and would see the newer changes.
    pub pins: BTreeMap<u64, usize>,
    pub history: Mutex<History>,
    /// Incremented whenever the store's entire contents are replaced. Views of an older generation
    /// are stale.
    pub generation: u64,
    /// False while the store's contents are being rebuilt.
    pub ready: bool,
}

impl Memtables {
    pub fn new(applied: u64, unflushed: Arc<UsageCounters>) -> Self {
        Memtables {
            applied,
            flushed: applied,
            active: Changes::default(),
            active_bytes: 0,
            presorted_memtables: 0,
            frozen: VecDeque::new(),
            frozen_bytes: 0,
            unflushed,
            empty: EmptyRanges::default(),
            pins: BTreeMap::new(),
            history: Mutex::default(),
            generation: 0,
            ready: true,
        }
    }

    fn publish_usage(&self) {
        self.unflushed.memory.store(self.active_bytes + self.frozen_bytes, Relaxed);
    }

    pub fn active_bytes(&self) -> usize {
        self.active_bytes
    }

    /// Makes the changes of the entry at `index` visible.
    pub fn commit(&mut self, index: u64, changes: Vec<OwnedChange>) {
        assert_eq!(
            index,
            self.applied + 1,
            "entry {index} does not follow applied index {}",
            self.applied
        );
        if self.history.get_mut().has_readers() {
            let mut history = self.history.lock();
            for changed in &changes {
                history.record(&changed.row, || self.peek(changed.key(), |value| value.cloned()));
            }
        }
        let is_large = changes.len() > CACHED_ROWS_MAX;
        let mut changes = changes.into_iter();
        while let Some(changed) = changes.next() {
            if is_large && changes.len().is_multiple_of(PREFETCH_ROWS) {
                changes
                    .as_slice()
                    .first_chunk()
                    .into_iter()
                    .for_each(|next| self.active.touch(next));
            }
            if changed.value.is_some() {
                self.empty.check(&changed.row);
            }
            let row_bytes = changed.row.len() + overhead_bytes(&changed.row);
            self.active_bytes += row_bytes + value_bytes(&changed.value);
            if let Some(old_value_bytes) = self.active.insert(changed) {
                self.active_bytes -= row_bytes + old_value_bytes;
            }
        }
        self.applied = index;
        self.publish_usage();
    }

    /// Returns the index of the last entry before those of the active memtable.
    pub fn frozen_end(&self) -> u64 {
        self.frozen.back().map_or(self.flushed, |memtable| memtable.end)
    }

    /// Returns the index up to which no reader keeps the memtables from being flushed.
    pub fn flushable(&self) -> u64 {
        self.history.lock().flushable().min(self.pins.keys().next().copied().unwrap_or(u64::MAX))
    }

    /// Freezes the active memtable. Does nothing if no entry was applied since the last freeze.
    pub fn freeze(&mut self) {
        let end = self.frozen_end();
        assert!(
            end <= self.applied,
            "memtables end at {end}, after applied index {}",
            self.applied
        );
        if end == self.applied {
            assert!(self.active.is_empty(), "{} rows belong to no entry", self.active.len());
            return;
        }
        // If the active memtable was scanned, the next memtables probably will be too.
        let asked = self.active.was_sort_requested();
        self.presorted_memtables =
            if asked { PRESORTED_MEMTABLES } else { self.presorted_memtables.saturating_sub(1) };
        let next = match self.presorted_memtables > 0 {
            true => Changes::presorted(),
            false => Changes::default(),
        };
        let changes = std::mem::replace(&mut self.active, next);
        let bytes = std::mem::take(&mut self.active_bytes);
        self.frozen_bytes += bytes;
        let memtable = FrozenMemtable { changes, end: self.applied, bytes };
        self.frozen.push_back(Arc::new(memtable));
    }

    /// Removes the oldest frozen memtable after it has been flushed.
    pub fn pop_oldest(&mut self) -> Option<Arc<FrozenMemtable>> {
        let memtable = self.frozen.pop_front()?;
        self.frozen_bytes -= memtable.bytes;
        self.flushed = memtable.end;
        self.publish_usage();
        Some(memtable)
    }

    /// Drops all memtables before a rebuild.
    pub fn clear(&mut self) {
        self.active.clear();
        self.active_bytes = 0;
        self.frozen.clear();
        self.frozen_bytes = 0;
        self.empty.clear();
        self.applied = 0;
        self.flushed = 0;
        self.generation += 1;
        self.publish_usage();
    }

    /// Looks up a row. Returns `None` if no memtable has it, and `Some(None)` for a tombstone. A
    /// key's short value is copied, because its reference count would cost one more CPU cache miss.
    /// Metadata rows are read so often that theirs is in the CPU cache.
    pub fn get(&self, key: HashedKey) -> Option<Option<Bytes>> {
        let owned = |value: &Bytes| match value.len() {
            ..=COPIED_BYTES_MAX if is_bulk(key.row()) => Bytes::copy_from_slice(value),
            _ => value.clone(),
        };
        self.peek(key, |value| value.map(owned))
    }

    /// Like `get`, but passes the value by reference, which is cheaper than cloning it.
    pub fn peek<R>(&self, key: HashedKey, look: impl FnOnce(Option<&Bytes>) -> R) -> Option<R> {
        let in_frozen = || self.frozen.iter().rev().find_map(|memtable| memtable.changes.get(key));
        self.active.get(key).or_else(in_frozen).map(|value| look(value.as_ref()))
    }

    /// Asks the memtables to sort their rows in preparation for a scan of `first <= row < end`.
    /// Returns whether the rows are already sorted or can be sorted quickly.
    pub fn request_sort(&self, first: &[u8], end: Option<&[u8]>) -> bool {
        if !may_be_bulk(first, end) {
            return true;
        }
        let frozen = self.frozen.iter().map(|memtable| (&memtable.changes, memtable.bytes));
        let (mut rows, mut bytes) = (0, 0);
        for (changes, memtable_bytes) in frozen.chain([(&self.active, self.active_bytes)]) {
            let unordered = changes.request_sort();
            rows += unordered;
            bytes += if unordered > 0 { memtable_bytes } else { 0 };
        }
        rows <= QUICK_SORT_ROWS_MAX && bytes <= QUICK_SORT_BYTES_MAX
    }

    /// Freezes the active memtable if it is unsorted, and returns all unsorted frozen memtables.
    pub fn freeze_unsorted(&mut self) -> Vec<Arc<FrozenMemtable>> {
        if self.active.request_sort() > 0 {
            self.freeze();
        }
        self.frozen.iter().filter(|memtable| !memtable.changes.is_sorted()).cloned().collect()
    }

    /// Prefetches the rows with these hashes from the in-memory memtables, and returns the hashes
    /// that were not found. It reads all table slots first and then all rows, because the CPU
    /// overlaps cache misses only if the loads are independent.
    pub fn touch(&self, hashes: Vec<u64>) -> Vec<u64> {
        let frozen = self.frozen.iter().rev().map(|memtable| &memtable.changes);
        let (mut found, mut left) = (Vec::with_capacity(hashes.len()), hashes);
        for changes in std::iter::once(&self.active).chain(frozen) {
            left.retain(|hash| {
                let changed = changes.with_hash(*hash);
                found.extend(changed);
                changed.is_none()
            });
            found.drain(..).for_each(OwnedChange::touch);
            if left.is_empty() {
                break;
            }
        }
        left
    }

    /// Returns the active memtable and those that end after `index`, newest first.
    pub fn newer_than(&self, index: u64) -> impl Iterator<Item = MemtableRef<'_>> {
        let frozen = self.frozen.iter().rev().take_while(move |memtable| memtable.end > index);
        let frozen = frozen.map(|memtable| MemtableRef::Memory(&memtable.changes));
        std::iter::once(MemtableRef::Memory(&self.active)).chain(frozen)
    }
}
