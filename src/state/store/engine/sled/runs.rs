//! Collects the changes of several flushes in sorted files, the *runs*, and merges them into sled together.
//!
//! One flush of scattered changes touches most blocks for a row or two each. A merge rewrites each block
//! once for all its runs. Reads check the runs from newest to oldest, and then sled.
//!
//! Invariants:
//! - A row of sled lists the runs. A run is written before it is listed, which makes it atomic.
//! - A merge takes the oldest runs, and they stay listed until it has ended. They hide every row that it
//!   changes, so readers never see a partial merge, and one that a kill interrupts simply begins again.
//! - A merge takes only runs that all [`Snapshot`]s hold.

mod run;
mod schedule;
#[cfg(test)]
mod tests;

use std::fs;
use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Weak};

use bytes::Bytes;
use parking_lot::{Mutex, RwLock};

use self::run::{Probe, Run, RunName, RunScan, RunWriter, detached, path_of};
use self::schedule::Backlog;
use super::appender::failed;
use super::large_values::LargeValues;
use super::value_log::TIGHT_GARBAGE_DIVISOR;
use crate::store::change::{Change, change_bytes};
use crate::store::disk_budget::DiskBudget;
use crate::store::engine::EngineRows;
use crate::store::merge::Merged;
use crate::store::rows::StoreError;

/// The row with the [`RunName`]s, oldest first, in postcard's encoding. It sorts after all rows of the
/// store, and before the adapter's other rows.
const LIST: &[u8] = b"\xff\xff\xff\xff\xfe";
/// While the backlog is at its limit, each byte of a new run pays for merging this many.
const MERGED_PER_WRITTEN: u64 = 2;

/// sled's rows below the runs of one moment.
pub(super) struct Layers {
    /// Oldest first.
    runs: Vec<Arc<Run>>,
    sled: Arc<LargeValues>,
    /// See [`Backlog::skips`].
    skips: Arc<AtomicU64>,
}

impl EngineRows for Layers {
    fn get(&self, row: &[u8]) -> Result<Option<Bytes>, StoreError> {
        let probe = Probe::new(row);
        let changed = self.runs.iter().rev().find_map(|run| run.get(probe).transpose());
        changed.unwrap_or_else(|| self.sled.get(row))
    }

    fn scan(
        &self,
        first: &[u8],
        end: Option<&[u8]>,
        reverse: bool,
        visit: &mut dyn FnMut(&[u8], Bytes) -> bool,
    ) -> Result<(), StoreError> {
        let end = Some(end.map_or(LIST, |end| end.min(LIST)));
        let mut newer = scan_runs(&self.runs, first, end, reverse)?;
        let mut continues = true;
        let mut visit = |row: &[u8], value: Option<Bytes>| {
            if value.is_none() {
                self.skips.fetch_add(1, Relaxed);
            }
            value.is_none_or(|value| visit(row, value))
        };
        self.sled.blocks().scan(first, end, reverse, &mut |row, stored| {
            while let Some((next, value)) = newer.next_through(row)? {
                continues = visit(&next, value.as_ref().map(detached));
                if next == row || !continues {
                    return Ok(continues);
                }
            }
            let value = self.sled.resolve(row, Bytes::copy_from_slice(stored))?;
            continues = visit(row, value);
            Ok(continues)
        })?;
        while continues && let Some((next, value)) = newer.next().transpose()? {
            continues = visit(&next, value.as_ref().map(detached));
        }
        Ok(())
    }
}

fn scan_runs(
    runs: &[Arc<Run>],
    first: &[u8],
    end: Option<&[u8]>,
    reverse: bool,
) -> Result<Merged<RunScan>, StoreError> {
    let (first, end) = (Bytes::copy_from_slice(first), end.map(Bytes::copy_from_slice));
    let scans = runs.iter().rev().map(|run| run.scan((&first, end.as_ref()), reverse));
    Merged::new(scans.collect::<Result<Vec<_>, _>>()?, reverse)
}

/// Layers whose rows do not change.
pub(super) struct Snapshot {
    layers: Arc<Layers>,
    /// The number of its newest run, or 0.
    _pin: Arc<u64>,
}

impl EngineRows for Snapshot {
    fn get(&self, row: &[u8]) -> Result<Option<Bytes>, StoreError> {
        self.layers.get(row)
    }

    fn scan(
        &self,
        first: &[u8],
        end: Option<&[u8]>,
        reverse: bool,
        visit: &mut dyn FnMut(&[u8], Bytes) -> bool,
    ) -> Result<(), StoreError> {
        self.layers.scan(first, end, reverse, visit)
    }
}

/// A sled database with its runs.
pub(super) struct Runs {
    pub sled: Arc<LargeValues>,
    directory: PathBuf,
    budget: DiskBudget,
    /// Lock order: `writer`, `pins`, `current`.
    writer: Mutex<Writer>,
    pins: Mutex<Vec<Weak<u64>>>,
    current: RwLock<Arc<Layers>>,
}

#[derive(Default)]
struct Writer {
    last_number: u64,
    synced_number: u64,
    /// The runs that are being merged, and their changes that sled still lacks.
    merge: Option<(Backlog, Merged<RunScan>)>,
}

/// Keeps the caller from taking a full disk for a failure that has changed nothing.
fn not_retryable(error: StoreError) -> StoreError {
    match error {
        StoreError::Io(error) => StoreError::Engine(format!("sled: {error}")),
        error => error,
    }
}

impl Runs {
    /// Opens the runs that `sled` lists, and removes the other files in `directory`.
    pub fn open(
        sled: LargeValues,
        directory: PathBuf,
        budget: DiskBudget,
    ) -> Result<Self, StoreError> {
        fs::create_dir_all(&directory)?;
        let names = sled.blocks().get(LIST)?.map_or(Ok(Vec::new()), |it| postcard::from_bytes(&it));
        let names: Vec<RunName> =
            names.map_err(|_| StoreError::Damaged("sled's list of runs is invalid".into()))?;
        for entry in fs::read_dir(&directory)? {
            let path = entry?.path();
            if !names.iter().any(|name| path == path_of(&directory, name.number)) {
                fs::remove_file(path).map_err(failed)?;
            }
        }
        let runs = names.iter().map(|name| Run::open(&directory, *name).map(Arc::new));
        let (runs, sled) = (runs.collect::<Result<_, _>>()?, Arc::new(sled));
        let last_number = names.last().map_or(0, |name| name.number);
        let writer = Mutex::new(Writer { last_number, ..Writer::default() });
        let current =
            RwLock::new(Arc::new(Layers { runs, sled: sled.clone(), skips: Arc::default() }));
        budget.set_engine_urgency(0.0);
        Ok(Runs { sled, directory, budget, writer, pins: Mutex::default(), current })
    }

    pub fn current(&self) -> Arc<Layers> {
        self.current.read().clone()
    }

    pub fn snapshot(&self) -> Snapshot {
        let mut pins = self.pins.lock();
        let layers = self.current();
        let pin = Arc::new(layers.runs.last().map_or(0, |run| run.name.number));
        pins.retain(|pin| pin.strong_count() > 0);
        pins.push(Arc::downgrade(&pin));
        Snapshot { layers, _pin: pin }
    }

    /// Returns the highest number of a run that all snapshots hold, if there are snapshots.
    fn pinned(&self) -> Option<u64> {
        self.pins.lock().iter().filter_map(|pin| pin.upgrade().map(|number| *number)).min()
    }

    pub fn tombstones(&self) -> u64 {
        self.current.read().runs.iter().map(|run| run.tombstones()).sum()
    }

    /// Applies a batch. It goes straight to sled, unless a run would hide it or a snapshot would see it.
    pub fn apply(&self, changes: &[Change]) -> Result<(), StoreError> {
        let writer = self.writer.lock();
        if self.current().runs.is_empty() && self.pinned().is_none() {
            return self.sled.apply(changes);
        }
        drop(writer);
        let mut changes = changes.to_vec();
        changes.sort_unstable_by(|one, other| one.0.cmp(&other.0));
        self.ingest(&mut changes.into_iter())
    }

    /// Adds sorted changes as a run. After [`StoreError::Io`], the rows are as they were.
    pub fn ingest(&self, changes: &mut dyn Iterator<Item = Change>) -> Result<(), StoreError> {
        let writer = &mut *self.writer.lock();
        self.combine_newest(writer)?;
        // Flushes that follow each other without a gap would otherwise leave no time for merging.
        let mut must_merge = self.backlog(&self.current().runs)?.urgency() >= 1.0;
        let (mut owed_bytes, mut merged_bytes) = (0, 0);
        writer.last_number += 1;
        let number = writer.last_number;
        let mut changes = changes.map(|change| {
            owed_bytes += MERGED_PER_WRITTEN * change_bytes(&change) as u64;
            while must_merge && merged_bytes < owed_bytes {
                match self.merge_step(writer).map_err(not_retryable)? {
                    Some(bytes) => merged_bytes += bytes,
                    None => must_merge = false,
                }
            }
            Ok(change)
        });
        let run = self.write_run(number, &mut changes)?;
        self.change_list(|runs| runs.push(run.into()))
    }

    fn write_run(
        &self,
        number: u64,
        changes: &mut dyn Iterator<Item = Result<Change, StoreError>>,
    ) -> Result<Run, StoreError> {
        let mut run = RunWriter::create(&self.directory, number, &self.budget)?;
        let written =
            changes.map(|change| run.push(change?)).find(Result::is_err).unwrap_or(Ok(()));
        // If the removal fails too, the next start removes the file.
        let remove = |_: &_| drop(fs::remove_file(path_of(&self.directory, number)));
        written.and_then(|()| run.finish()).inspect_err(remove)
    }

    /// Bounds the number of runs, however small the batches are and however long a snapshot lives.
    fn combine_newest(&self, writer: &mut Writer) -> Result<(), StoreError> {
        let merging = writer.merge.as_ref().map_or(0, |(merged, _)| merged.runs);
        loop {
            let layers = self.current();
            let count = layers.runs.len();
            let Some(pair @ [older, newer]) = layers.runs[merging..].last_chunk() else { break };
            if !self.backlog(&layers.runs)?.combines(older.name.bytes, newer.name.bytes) {
                break;
            }
            writer.last_number += 1;
            let mut run =
                self.write_run(writer.last_number, &mut scan_runs(pair, &[], None, false)?)?;
            run.waits_since = older.waits_since;
            self.change_list(|runs| drop(runs.splice(count - 2.., [run.into()])))?;
        }
        Ok(())
    }

    /// Stores a changed list of runs, and removes the files that it no longer has.
    fn change_list(&self, change: impl FnOnce(&mut Vec<Arc<Run>>)) -> Result<(), StoreError> {
        let before = self.current();
        let mut runs = before.runs.clone();
        change(&mut runs);
        let names: Vec<RunName> = runs.iter().map(|run| run.name).collect();
        let list = postcard::to_stdvec(&names).expect("a vector takes any length");
        let store = || {
            self.budget.set_engine_urgency(self.backlog(&runs)?.urgency());
            self.sled.blocks().write(vec![(Bytes::from_static(LIST), Some(list.into()))], true)?;
            self.sled.blocks().flush()?;
            *self.current.write() =
                Arc::new(Layers { runs, sled: self.sled.clone(), skips: before.skips.clone() });
            (before.runs.iter().map(|run| run.name.number))
                .filter(|number| names.iter().all(|name| name.number != *number))
                .try_for_each(|number| fs::remove_file(path_of(&self.directory, number)))
                .map_err(failed)
        };
        store().map_err(not_retryable)
    }

    fn backlog(&self, runs: &[Arc<Run>]) -> Result<Backlog, StoreError> {
        let Some(oldest) = runs.first() else { return Ok(Backlog::default()) };
        let disk = rustix::fs::statvfs(&self.directory).map_err(|error| failed(error.into()))?;
        Ok(Backlog {
            runs: runs.len(),
            bytes: runs.iter().map(|run| run.name.bytes).sum(),
            changes: runs.iter().map(|run| run.changes()).sum(),
            tombstones: runs.iter().map(|run| run.tombstones()).sum(),
            skips: self.current().skips.load(Relaxed),
            age: oldest.waits_since.elapsed(),
            blocks_bytes: self.sled.blocks().bytes(),
            free_bytes: disk.f_bavail.saturating_mul(disk.f_frsize),
        })
    }

    /// Returns those of the oldest `runs` that are due for a merge, if the disk has room for it.
    fn due(&self, runs: &[Arc<Run>]) -> Result<Option<Backlog>, StoreError> {
        let pinned = self.pinned().unwrap_or(u64::MAX);
        let runs = &runs[..runs.partition_point(|run| run.name.number <= pinned)];
        let (backlog, mut bytes) = (self.backlog(runs)?, 0);
        if !backlog.is_due() {
            return Ok(None);
        }
        let fitting = runs.iter().take_while(|run| {
            bytes += run.name.bytes;
            bytes <= backlog.merged_bytes_max()
        });
        Ok(Some(self.backlog(&runs[..fitting.count().max(1)])?).filter(Backlog::fits))
    }

    /// Merges the next changes into sled, and returns their size. Returns `None` if no merge is due.
    fn merge_step(&self, writer: &mut Writer) -> Result<Option<u64>, StoreError> {
        if let Some((merged, _)) = &writer.merge
            && merged.must_collect(self.sled.blocks().garbage_bytes())
            && self.sled.blocks().collect(TIGHT_GARBAGE_DIVISOR)? > 0
        {
            return Ok(Some(0));
        }
        let (merged, mut left) = match writer.merge.take() {
            Some(merge) => merge,
            None => {
                let runs = &self.current().runs;
                let Some(merged) = self.due(runs)? else { return Ok(None) };
                tracing::debug!(runs = merged.runs, "merging runs into sled");
                (merged, scan_runs(&runs[..merged.runs], &[], None, false)?)
            }
        };
        let (mut batch, mut bytes) = (Vec::new(), 0);
        while batch.len() < merged.step_changes()
            && bytes < DiskBudget::SLICE_BYTES_MIN
            && let Some(change) = left.next().transpose()?
        {
            bytes += change_bytes(&change) as u64;
            batch.push(change);
        }
        if batch.is_empty() {
            self.change_list(|runs| drop(runs.drain(..merged.runs)))?;
            self.current().skips.store(0, Relaxed);
            tracing::debug!(runs = merged.runs, "runs merged into sled");
        } else {
            self.sled.apply(&batch)?;
            writer.merge = Some((merged, left));
        }
        Ok(Some(bytes))
    }

    /// Does one step of merging or of garbage collection. Returns `false` if neither is due. A merge goes
    /// first, because it often empties the files that would be collected.
    pub fn compact(&self) -> Result<bool, StoreError> {
        let writer = &mut *self.writer.lock();
        Ok(self.merge_step(writer)?.is_some() || self.sled.collect_garbage()?)
    }

    /// Makes all files beside sled's own durable.
    pub fn sync(&self) -> Result<(), StoreError> {
        let mut writer = self.writer.lock();
        let layers = self.current();
        let mut unsynced = layers.runs.iter().filter(|run| run.name.number > writer.synced_number);
        unsynced.try_for_each(|run| run.sync())?;
        writer.synced_number = writer.last_number;
        self.sled.sync()
    }
}
