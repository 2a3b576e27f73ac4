//! Flushes frozen memtables to the engine, and deletes the rows under discarded key prefixes.
//!
//! A flush takes the oldest memtable, or several if more are waiting, through the steps below. If
//! the process is killed between any two steps, startup restores the engine to a log entry
//! boundary.
//! 1. All rows are written to the flush journal, a redo log.
//! 2. The rows are applied in sorted batches. The first batch also sets a flush-in-progress row.
//!    The last batch removes that row and updates the row that holds the applied index.
//! 3. [`Engine::flush`] is called, because until then a kill may lose any suffix of the batches.
//! 4. The journal is removed and the memtables are dropped.
//!
//! If the engine supports [`Ingest`], a large flush is a single atomic ingestion that includes the
//! new applied index. With sled, a flush of any size is.

pub(super) mod journal;
mod reclaim;
mod spilling;
pub(super) mod state;

use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use bytes::Bytes;

use self::journal::Journal;
use self::spilling::spill_blocked;
use self::state::{ActiveFlush, Flusher, Progress};
use crate::planted::{Bug, plants};
use crate::store::change::Change;
use crate::store::disk_budget::DiskBudget;
use crate::store::engine::checksum::add_checksum;
use crate::store::engine::{Engine, Ingest};
use crate::store::local_rows::{FLUSHING, MARKER, retired_space};
use crate::store::memtable::changes::{ChangeRef, Changes, PREFETCH_ROWS};
use crate::store::rows::StoreError;
use crate::store::shared::{Shared, Store};
use crate::store::small_file::is_full_disk;

/// A write batch for the engine is cut off at this many bytes, regardless of its number of rows.
const BATCH_BYTES_MAX: usize = 1 << 20;

/// A bulk ingestion calls the throttling callback each time it has written this many rows, which
/// takes about a millisecond.
const INGEST_CHUNK_ROWS: usize = 1024;

/// The number of flushed rows added to the row cache per lock acquisition. It is small so that the
/// apply thread does not wait long for the lock.
const CACHE_CHUNK_ROWS: usize = 16;

/// How many rows of flushed databases are deleted for each row that a flush has written meanwhile,
/// before the next flush begins.
const PURGED_PER_FLUSHED: usize = 2;

/// The result of one call to [`Store::flush_step`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FlushProgress {
    /// No work can be done now.
    Idle,
    /// The call did part of a flush, and more work may remain.
    Worked,
    /// Work other than flushing was done: a step toward freeing the engine's disk space, or a
    /// memtable was spilled to a file.
    Maintenance,
    /// A flush completed. The engine holds the state at this index.
    Flushed(u64),
    /// The disk has no space for the journal, the ingestion or the spill file. Nothing was changed.
    DiskFull,
}

impl FlushProgress {
    /// Returns whether the step made progress, in which case another step may find more work.
    pub fn worked(self) -> bool {
        !matches!(self, FlushProgress::Idle | FlushProgress::DiskFull)
    }
}

/// The limits for one unit of flush work.
pub struct FlushLimits<'a> {
    /// Returns the index up to which the local transaction log is durable. See
    /// [`Store::flush_step`].
    pub log_durable: &'a dyn Fn() -> u64,
    /// The maximum total size of the memtables in one flush, and the maximum size of a spilled
    /// memtable.
    pub bytes_max: usize,
    /// A callback that a long flush step calls periodically, passing the time since the previous
    /// call. It may sleep to leave CPU and disk to other work, unless [`Store::flush_is_awaited`]
    /// is true.
    pub pause: &'a dyn Fn(Duration),
}

fn change_ref((row, value): &Change) -> ChangeRef<'_> {
    ChangeRef::new(row, value.as_ref())
}

fn local_index(row: &'static [u8], index: u64) -> Change {
    (Bytes::from_static(row), Some(add_checksum(row, &index.to_le_bytes())))
}

fn checksummed_change(row: Bytes, value: Option<&Bytes>) -> Change {
    let value = value.map(|value| add_checksum(&row, value));
    (row, value)
}

/// Returns the changes that complete a flush: they set the engine's applied index to `end` and
/// remove the flush-in-progress row.
pub(in crate::store) fn index_changes(end: u64) -> [Change; 2] {
    let end = if plants(Bug::IndexBehindRows) { end - 1 } else { end };
    [local_index(MARKER, end), (Bytes::from_static(FLUSHING), None)]
}

/// Applies a fully written flush journal to the engine. Some of its changes may already have been
/// applied.
pub(in crate::store) fn apply_journal(
    engine: &dyn Engine,
    journal: &Journal,
) -> Result<(), StoreError> {
    engine.apply(&[local_index(FLUSHING, journal.end)])?;
    for rows in journal.changes.chunks(256) {
        let batch: Vec<Change> = rows
            .iter()
            .map(|(row, value)| checksummed_change(row.clone(), value.as_ref()))
            .collect();
        engine.apply(&batch)?;
    }
    engine.apply(&index_changes(journal.end))?;
    engine.flush()
}

impl Store {
    /// Estimates the bytes that the next flush step writes before it pauses. The step may write
    /// more if it combines several memtables.
    pub fn flush_step_bytes(&self) -> usize {
        let in_progress = self.shared.flusher.lock().current.is_some();
        let memtables = self.shared.memtables.read();
        match memtables.frozen.front() {
            Some(memtable) if !in_progress => memtable.changes_bytes,
            _ => BATCH_BYTES_MAX,
        }
    }

    /// Returns the work that the engine has left, by name: the flushed databases and dropped indexes
    /// whose rows it still holds, and the tombstones that it has not compacted.
    pub fn backlogs(&self) -> [(&'static str, u64); 2] {
        let retired = self.shared.retired_spaces.load(Ordering::Relaxed);
        [("flushed_spaces", retired), ("tombstones", self.shared.engine.deleted_rows())]
    }

    /// Lets the engine compact its tombstones in the background, with at most `spare_bytes` of the disk.
    pub fn compact_tombstones(&self, spare_bytes: u64) -> Result<(), StoreError> {
        self.shared.record_corruption(self.shared.engine.compact_tombstones(spare_bytes))
    }

    /// Returns whether another thread is waiting for the current flush step to end.
    pub fn flush_is_awaited(&self) -> bool {
        self.shared.flush_waiters.load(Ordering::Relaxed) > 0
    }

    /// Asks the engine to release disk space that it no longer needs. Returns `false` if it cannot
    /// do so now. The work continues in the background and may free more, so call this again a few
    /// seconds later.
    pub fn reclaim_space(&self) -> Result<bool, StoreError> {
        // The lock prevents a rebuild from replacing the engine's files.
        let _drainer = self.shared.flusher.lock();
        self.shared.record_corruption(self.shared.engine.reclaim_space())
    }

    /// Performs one bounded unit of background work: flushes a batch of rows, deletes a batch of
    /// discarded rows, or spills a memtable whose flush is blocked by a long-lived view.
    /// `log_durable` returns the index up to which the local transaction log is durable. Memtables
    /// with later entries are not flushed.
    ///
    /// The log's tail may be truncated, and the replacement entries reach the memtables before they
    /// reach the log. `log_durable` is therefore called under the memtable lock, while no memtable
    /// can be added.
    pub fn flush_step(&self, log_durable: &dyn Fn() -> u64) -> Result<FlushProgress, StoreError> {
        self.flush_step_within(&FlushLimits { log_durable, bytes_max: usize::MAX, pause: &|_| () })
    }

    /// Like [`Store::flush_step`], but with a size limit and a callback for throttling.
    pub fn flush_step_within(&self, limits: &FlushLimits) -> Result<FlushProgress, StoreError> {
        let shared = &*self.shared;
        let mut flusher = shared.flusher.lock();
        let progress = flusher.step(shared, limits);
        shared.retired_spaces.store(flusher.retired.len() as u64, Ordering::Relaxed);
        shared.record_corruption(progress)
    }
}

impl Flusher {
    fn step(&mut self, shared: &Shared, limits: &FlushLimits) -> Result<FlushProgress, StoreError> {
        let Some(mut current) = self.current.take() else {
            if self.owed_rows > 0 && !self.retired.is_empty() {
                let progress = self.reclaimer.step(shared, &mut self.retired, limits.bytes_max);
                self.owed_rows = self.owed_rows.saturating_sub(self.reclaimer.done_rows);
                return progress;
            }
            return match self.start_memtables(shared, limits)? {
                FlushProgress::Idle => match spill_blocked(shared, limits)? {
                    FlushProgress::Maintenance => Ok(FlushProgress::Maintenance),
                    // Reclaim disk space even if spilling found the disk full.
                    none => {
                        match self.reclaimer.step(shared, &mut self.retired, limits.bytes_max)? {
                            FlushProgress::Idle => Ok(none),
                            reclaimed => Ok(reclaimed),
                        }
                    }
                },
                started => Ok(started),
            };
        };
        if !current.apply_batch(shared)? {
            self.current = Some(current);
            return Ok(FlushProgress::Worked);
        }
        shared.engine.flush()?;
        shared.journal.remove()?;
        let rows = current.changes.iter().map(|(row, _)| &row[..]);
        Ok(self.finish(shared, rows, current.memtables, current.end))
    }

    /// Drops the `count` oldest memtables, which the engine now holds.
    fn finish<'a>(
        &mut self,
        shared: &Shared,
        rows: impl Iterator<Item = &'a [u8]>,
        count: usize,
        end: u64,
    ) -> FlushProgress {
        // While retired rows wait, the flushes must not add rows faster than those are deleted.
        let (is_behind, mut flushed_rows) = (!self.retired.is_empty(), 0);
        self.retired.extend(rows.inspect(|_| flushed_rows += 1).filter_map(retired_space));
        self.owed_rows = if is_behind { PURGED_PER_FLUSHED * flushed_rows } else { 0 };
        // Freeing the memtables is slow, so they are dropped after the lock is released.
        let mut memtables = shared.memtables.write();
        let gone: Vec<_> = (0..count).map_while(|_| memtables.pop_oldest()).collect();
        shared.unflushed.releasing.store(0, Ordering::Relaxed);
        drop(memtables);
        drop(gone);
        tracing::debug!(end, "memtables flushed");
        FlushProgress::Flushed(end)
    }

    /// Starts to flush the oldest eligible memtables together, so that a row present in several is
    /// written once. A large flush is completed here by one bulk ingestion. For a smaller one, this
    /// call writes only the redo journal, and later calls write the rows to the engine.
    fn start_memtables(
        &mut self,
        shared: &Shared,
        limits: &FlushLimits,
    ) -> Result<FlushProgress, StoreError> {
        let (memtables, from) = {
            let memtables = shared.memtables.read();
            if !memtables.ready {
                return Ok(FlushProgress::Idle);
            }
            let pinned = memtables.pins.keys().next().copied().unwrap_or(u64::MAX);
            let log_durable = (limits.log_durable)();
            // Allow for two full memtables, each of which is slightly larger than the threshold at
            // which it was frozen.
            let two_bytes = shared.options.memtable_bytes / 4 * 9;
            let bytes_max = shared.options.combined_bytes_max.max(two_bytes).min(limits.bytes_max);
            let mut bytes = 0;
            let together = memtables.frozen.iter().take_while(|memtable| {
                let first = bytes == 0;
                bytes += memtable.changes_bytes.max(1);
                let fits = first || bytes <= bytes_max;
                memtable.end <= log_durable.min(pinned) && fits
            });
            (together.cloned().collect::<Vec<_>>(), memtables.flushed)
        };
        let Some(end) = memtables.last().map(|memtable| memtable.end) else {
            return Ok(FlushProgress::Idle);
        };
        assert!(from < end, "a flush must advance the marker: from {from} to {end}");
        tracing::debug!(from, end, "flushing memtables");
        let spilled: Vec<_> =
            memtables.iter().map(|memtable| memtable.read_spilled()).collect::<Result<_, _>>()?;
        let sorted = memtables.iter().zip(&spilled).map(|(memtable, spilled)| match spilled {
            Some(changes) => changes.iter().map(change_ref).collect(),
            None => memtable.changes.in_memory().map(Changes::sorted).unwrap_or_default(),
        });
        let changes: Vec<ChangeRef> = sorted.reduce(merged).unwrap_or_default();
        let in_memory = memtables.iter().filter(|memtable| memtable.changes.in_memory().is_some());
        let progress =
            Progress { memory_bytes: in_memory.map(|memtable| memtable.changes_bytes).sum() };
        if let Some(engine) = ingester_for(shared, &changes) {
            match ingest(shared, engine, &changes, (end, progress), limits.pause) {
                Err(StoreError::Io(error)) if is_full_disk(&error) => {
                    progress.report(&shared.unflushed, 0, changes.len());
                    return Ok(FlushProgress::DiskFull);
                }
                ingested => ingested?,
            }
            let rows = changes.iter().map(|change| change.row);
            return Ok(self.finish(shared, rows, memtables.len(), end));
        }
        let changes: Vec<Change> = changes.iter().map(ChangeRef::copy).collect();
        match shared.journal.write(&journal::encode(from, end, &changes)) {
            Err(error) if is_full_disk(&error) => {
                shared.journal.remove()?;
                return Ok(FlushProgress::DiskFull);
            }
            written => written?,
        }
        let memtables = memtables.len();
        self.current = Some(ActiveFlush { changes, memtables, progress, end, done: 0 });
        Ok(FlushProgress::Worked)
    }
}

impl ActiveFlush {
    /// Applies the next batch to the engine and returns whether it was the last.
    fn apply_batch(&mut self, shared: &Shared) -> Result<bool, StoreError> {
        let rows_max = shared.options.flush_batch_rows;
        let mut batch = Vec::with_capacity(rows_max + 2);
        let mut bytes = 0;
        for (row, value) in &self.changes[self.done..] {
            if batch.len() == rows_max || bytes >= BATCH_BYTES_MAX {
                break;
            }
            bytes += row.len() + value.as_ref().map_or(0, Bytes::len);
            batch.push(checksummed_change(row.clone(), value.as_ref()));
        }
        let done = self.done + batch.len();
        let complete = done == self.changes.len();
        if complete || plants(Bug::IndexBeforeRows) {
            batch.extend(index_changes(self.end));
        } else if self.done == 0 {
            batch.push(local_index(FLUSHING, self.end));
        }
        shared.engine.apply(&batch)?;
        for rows in self.changes[self.done..done].chunks(CACHE_CHUNK_ROWS) {
            cache_flushed(shared, &rows.iter().map(change_ref).collect::<Vec<_>>());
        }
        self.done = done;
        self.progress.report(&shared.unflushed, done, self.changes.len());
        Ok(complete)
    }
}

/// Returns the engine's interface for bulk ingestion, if the engine can ingest `changes` and there
/// are enough of them to make it worthwhile.
fn ingester_for<'a>(shared: &'a Shared, changes: &[ChangeRef]) -> Option<&'a dyn Ingest> {
    let engine = shared.engine.ingest()?;
    let longest = changes.iter().map(|change| change.row.len()).max().unwrap_or(0);
    let many = shared.ingests_into_runs
        || changes.len() >= shared.options.ingest_rows_min
        || changes.iter().map(ChangeRef::bytes).sum::<usize>() >= BATCH_BYTES_MAX;
    (many && longest <= engine.row_bytes_max()).then_some(engine)
}

/// Writes `changes` and the new applied index `end` to the engine in one atomic bulk ingestion.
fn ingest(
    shared: &Shared,
    engine: &dyn Ingest,
    changes: &[ChangeRef],
    (end, progress): (u64, Progress),
    pause: &dyn Fn(Duration),
) -> Result<(), StoreError> {
    let mut began = Instant::now();
    let mut pause = || {
        pause(began.elapsed());
        began = Instant::now();
    };
    let checksummed =
        |change: &ChangeRef| checksummed_change(Bytes::copy_from_slice(change.row), change.value);
    // Ingested rows must be sorted, so the row with the applied index is inserted at its position
    // among the store's internal rows.
    let marker_position = changes.partition_point(|change| *change.row < *MARKER);
    let (before, after) = changes.split_at(marker_position);
    let (all, mut bytes) = (changes.len(), 0);
    let before = before.chunks(PREFETCH_ROWS).enumerate().flat_map(|(number, changes)| {
        bytes += changes.iter().map(ChangeRef::bytes).sum::<usize>();
        if number % (INGEST_CHUNK_ROWS / PREFETCH_ROWS) == 0
            || bytes as u64 >= DiskBudget::SLICE_BYTES_MIN
        {
            bytes = 0;
            progress.report(&shared.unflushed, number * PREFETCH_ROWS, all);
            pause();
        }
        changes.iter().for_each(ChangeRef::touch);
        changes.iter().map(checksummed)
    });
    let [marker, _] = index_changes(end);
    engine.ingest(&mut before.chain([marker]).chain(after.iter().map(checksummed)))?;
    for changes in changes.chunks(INGEST_CHUNK_ROWS) {
        pause();
        for rows in changes.chunks(CACHE_CHUNK_ROWS) {
            cache_flushed(shared, rows);
        }
    }
    Ok(())
}

/// Adds flushed rows to the row cache, since recently written rows are likely to be read. Reads
/// check the memtables first, so a cached value is not used while any memtable holds the row.
fn cache_flushed(shared: &Shared, changes: &[ChangeRef]) {
    let _memtables = shared.memtables.read();
    shared.cache_rows(changes);
}

/// Merges two sorted lists of changes. If both contain a row, the newer change wins.
fn merged<'a>(older: Vec<ChangeRef<'a>>, newer: Vec<ChangeRef<'a>>) -> Vec<ChangeRef<'a>> {
    let mut all = Vec::with_capacity(older.len() + newer.len());
    let mut older = older.into_iter().peekable();
    for change in newer {
        while let Some(before) = older.next_if(|before| before.row <= change.row) {
            if before.row < change.row {
                all.push(before);
            }
        }
        all.push(change);
    }
    all.extend(older);
    all
}

#[test]
fn the_newer_change_of_a_row_wins() {
    let changes = |rows: &[(&'static str, &'static str)]| -> Vec<Change> {
        let value = |value: &'static str| (!value.is_empty()).then(|| Bytes::from(value));
        rows.iter().map(|(row, it)| (Bytes::from(*row), value(it))).collect()
    };
    let older = changes(&[("a", "1"), ("b", "1"), ("d", ""), ("e", "1"), ("g", "1")]);
    let newer = changes(&[("b", "2"), ("c", "2"), ("d", "2"), ("e", "")]);
    let all = changes(&[("a", "1"), ("b", "2"), ("c", "2"), ("d", "2"), ("e", ""), ("g", "1")]);
    fn refs(changes: &[Change]) -> Vec<ChangeRef<'_>> {
        changes.iter().map(change_ref).collect()
    }
    let check = |older, newer, all: &Vec<Change>| {
        let merged = merged(older, newer);
        let merged = merged.iter().map(ChangeRef::copy);
        assert_eq!(merged.collect::<Vec<_>>(), *all);
    };
    check(refs(&older), refs(&newer), &all);
    check(Vec::new(), refs(&newer), &newer);
    check(refs(&older), Vec::new(), &older);
}
