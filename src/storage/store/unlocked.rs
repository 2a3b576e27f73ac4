//! Reads the state at one log index without holding the memtables' lock, so that nobody waits with a
//! reader for the disk.
//!
//! Later entries leave the values that they replace in the memtables' history, and are not flushed
//! while the reader lasts. Unlike a frozen view, it freezes no memtable, and uses the row cache.

use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::RwLockReadGuard;

use super::change::Change;
use super::engine_reads::wait_in_scan;
use super::memtable::changes::HashedKey;
use super::memtable::entry_changes::EntryChanges;
use super::memtable::{ChangeIterator, MemtableRef, Memtables};
use super::merge::{Merged, Range};
use super::portion::{Part, Portion, VisitPortion};
use super::rows::StoreError;
use super::shared::Shared;

/// The range of the number of changes that a scan copies under the lock. It grows with the scan.
const COPIED_CHANGES_MIN: usize = 4;
const COPIED_CHANGES_MAX: usize = 256;

/// A reader of the state at one index. Its thread must not hold the memtables' lock.
pub(super) struct Unlocked<'a> {
    shared: &'a Shared,
    /// The reader's number in the history.
    number: u64,
    generation: u64,
    frozen_end: u64,
}

impl<'a> Unlocked<'a> {
    /// Begins to read the state that `memtables` show, and releases them.
    pub fn new(shared: &'a Shared, memtables: RwLockReadGuard<Memtables>) -> Unlocked<'a> {
        let frozen_end = memtables.frozen_end();
        let number = memtables.history.lock().begin(frozen_end);
        // A rebuild keeps its generation when it ends, and a reader from its time must stay invalid.
        let generation = if memtables.ready { memtables.generation } else { u64::MAX };
        Unlocked { shared, number, generation, frozen_end }
    }

    /// Locks the present memtables, unless a rebuild has replaced this reader's state.
    pub fn lock(&self) -> Result<RwLockReadGuard<'a, Memtables>, StoreError> {
        let memtables = self.shared.memtables.read();
        if memtables.generation == self.generation {
            Ok(memtables)
        } else {
            Err(StoreError::Replaced)
        }
    }

    /// Returns whether a frozen memtable cannot be flushed before this reader ends.
    pub fn delays_flush(&self) -> bool {
        self.shared.memtables.read().frozen_end() > self.frozen_end
    }

    /// Returns a row, or [`StoreError::NotInMemory`] if it must be [loaded](Unlocked::load).
    pub fn find(&self, row: &[u8], part: Part) -> Result<Option<Portion>, StoreError> {
        let (memtables, key) = (self.lock()?, HashedKey::new(row));
        let earlier = memtables.history.lock().earlier(self.number, row);
        match earlier.unwrap_or_else(|| memtables.get(key)) {
            Some(value) => Ok(value.map(Portion::whole)),
            None => self.shared.cached_part(key, part).ok_or(StoreError::NotInMemory),
        }
    }

    /// Reads a row that is not in memory from the engine, and caches it.
    pub fn load(&self, row: &[u8], part: Part) -> Result<Option<Portion>, StoreError> {
        self.keep(row, part, self.shared.read_engine(row, part))
    }

    /// Caches and returns the result of reading a row that was not in memory.
    pub fn keep(
        &self,
        row: &[u8],
        part: Part,
        value: Result<Option<Portion>, StoreError>,
    ) -> Result<Option<Portion>, StoreError> {
        // A rebuild removes the files under a read, which is no damage.
        let memtables = self.lock()?;
        if let Ok(value) = &value {
            self.shared.cache_row(&memtables, row, part, value.as_ref());
        }
        drop(memtables);
        self.shared.record_corruption(value)
    }

    /// Scans the rows with the `own` changes of the caller on top. An error of `after_wait`, which is
    /// called after each wait for the disk, ends the scan.
    pub fn scan(
        &self,
        own: Option<&EntryChanges>,
        range: Range,
        part: Part,
        after_wait: &dyn Fn() -> Result<(), StoreError>,
        visit: &mut VisitPortion,
    ) -> Result<(), StoreError> {
        // These may be flushed during the scan, behind the engine's cursor.
        let older: Vec<Arc<_>> = (self.lock()?.frozen.iter().rev())
            .filter(|memtable| memtable.end <= self.frozen_end)
            .cloned()
            .collect();
        if range.is_empty() {
            return Ok(());
        }
        let Range { first, end, reverse } = range;
        let own = own.map(|changes| MemtableRef::Entry(changes).scan(first, Some(end), reverse));
        let older = older.iter().map(|memtable| MemtableRef::Memory(&memtable.changes));
        let older = older.map(|memtable| memtable.scan(first, Some(end), reverse));
        let sources = own.into_iter().chain([self.newer_changes(range)]).chain(older).collect();
        let scanned = Merged::new(sources, reverse)
            .visit_above(|visit| self.shared.scan_engine(range, part, after_wait, visit), visit);
        drop(self.lock()?);
        self.shared.record_corruption(scanned)
    }

    /// Returns the changes that the active memtable had when this reader began.
    fn newer_changes(&self, range: Range) -> ChangeIterator<'_> {
        let (mut rest, reverse) = (Some((range.first.to_vec(), range.end.to_vec())), range.reverse);
        let mut count = COPIED_CHANGES_MIN;
        let copy_some = move || {
            let (first, end) = rest.take().filter(|(first, end)| first < end)?;
            let memtables = self.lock().ok()?;
            let newer = memtables.newer_than(self.frozen_end);
            let sources = newer.map(|memtable| memtable.scan(&first, Some(&end), reverse));
            let mut changes: Vec<Change> =
                Merged::new(sources.collect(), reverse).take(count).collect();
            rest = changes.get(count - 1).map(|(last, _)| {
                if reverse { (first, last.to_vec()) } else { ([&last[..], &[0]].concat(), end) }
            });
            count = (4 * count).min(COPIED_CHANGES_MAX);
            let history = memtables.history.lock();
            changes.retain_mut(|(row, value)| match history.earlier(self.number, row) {
                Some(Some(earlier)) => {
                    *value = earlier;
                    true
                }
                Some(None) => false,
                None => true,
            });
            Some(changes)
        };
        Box::new(std::iter::from_fn(copy_some).flatten())
    }
}

impl Shared {
    /// Scans the engine alone, and measures its waits for the disk. The values have their checksums.
    pub fn scan_engine(
        &self,
        Range { first, end, reverse }: Range,
        part: Part,
        after_wait: &dyn Fn() -> Result<(), StoreError>,
        visit: &mut dyn FnMut(&[u8], Option<Portion>) -> bool,
    ) -> Result<(), StoreError> {
        let (mut began, mut waited, mut checked) = (Instant::now(), Duration::ZERO, Ok(()));
        self.engine.scan_part(first, Some(end), reverse, part, &mut |row, value| {
            let value_bytes = value.as_ref().map_or(0, |value| value.bytes.len());
            if let Some(wait) = wait_in_scan(began.elapsed(), value_bytes) {
                (waited, checked) = (waited + wait, after_wait());
            }
            let continues = checked.is_ok() && visit(row, value);
            began = Instant::now();
            continues
        })?;
        waited += wait_in_scan(began.elapsed(), 0).unwrap_or_default();
        self.engine_reads.record(waited, None);
        checked
    }
}

impl Drop for Unlocked<'_> {
    fn drop(&mut self) {
        self.shared.memtables.read_recursive().history.lock().end(self.number);
    }
}
