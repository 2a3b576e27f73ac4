//! Frees the disk space of retired spaces, which are the row prefixes of flushed databases.
//!
//! If the retired rows are the smaller part of the store, they are *purged*: deleted in batches, so
//! that the engine can reuse their space. Otherwise the store is *rewritten*: the other rows are
//! copied to new files, and the old files are deleted. The engines know the size of neither part,
//! so both are read in turns until the smaller one ends.
//!
//! No view can see the rows of a space that the engine records as retired. That record is removed
//! last, so the work starts over after a crash.

use std::collections::{BTreeSet, VecDeque};

use bytes::Bytes;

use super::{BATCH_BYTES_MAX, FlushProgress};
use crate::store::change::Change;
use crate::store::engine::Rewrite;
use crate::store::local_rows::{retired, space_range};
use crate::store::rows::StoreError;
use crate::store::shared::Shared;

/// A rewrite must free about this much disk space.
const FREED_BYTES_MIN: u64 = 16 << 20;
/// Up to this many bytes of remaining rows are copied even if the retired rows are fewer. The
/// files may still be large, because of keys that were deleted before the database was flushed.
const SMALL_BYTES: u64 = 4 << 20;
/// A rewrite is abandoned when less disk space than this is available to it.
const FREE_BYTES_MIN: usize = 16 << 20;
/// A rewrite begins only if this many times the size of its rows is free. The engine's files are
/// larger than the rows, and the log and the flushes need space meanwhile.
const COPY_SPACE_FACTOR: u64 = 4;
/// A purge joins this many batches if each write to the engine may take a file of its own.
const BATCHES_PER_RUN: usize = 16;
const NO_SPACE: &str = "the disk has no space for a copy of the remaining data";

/// The unfinished work on retired spaces.
#[derive(Default)]
pub(in crate::store) struct Reclaimer {
    /// The spaces that `phase` works on. Those that are retired meanwhile wait for the next round.
    spaces: BTreeSet<u32>,
    phase: Phase,
    /// The rest of the space that is being purged. A scan from its start would pass all tombstones again.
    purged: Option<RowReader>,
    /// The rows that the last step has deleted. A step of another phase counts as a batch.
    pub done_rows: usize,
}

#[derive(Default)]
enum Phase {
    Measure {
        remaining: RowReader,
        retired: RowReader,
    },
    Copy(RowReader),
    #[default]
    Purge,
}

/// Reads ranges of the engine's rows in batches.
struct RowReader {
    ranges: VecDeque<(Vec<u8>, Option<Vec<u8>>)>,
    /// The size of the rows that have been read.
    bytes: u64,
}

impl RowReader {
    fn within(spaces: &BTreeSet<u32>) -> RowReader {
        let ranges = spaces.iter().map(|space| space_range(*space));
        let ranges = ranges.map(|(first, end)| (first.to_vec(), end.map(Vec::from)));
        RowReader { ranges: ranges.collect(), bytes: 0 }
    }

    fn outside(spaces: &BTreeSet<u32>) -> RowReader {
        let (mut ranges, mut next) = (VecDeque::new(), Some(Vec::new()));
        for (first, end) in RowReader::within(spaces).ranges {
            ranges.extend(std::mem::replace(&mut next, end).map(|from| (from, Some(first))));
        }
        ranges.extend(next.map(|from| (from, None)));
        RowReader { ranges, bytes: 0 }
    }

    fn is_done(&self) -> bool {
        self.ranges.is_empty()
    }

    fn read(&mut self, shared: &Shared) -> Result<Vec<Change>, StoreError> {
        self.read_batches(shared, 1)
    }

    fn read_batches(&mut self, shared: &Shared, count: usize) -> Result<Vec<Change>, StoreError> {
        let Some((first, end)) = self.ranges.pop_front() else { return Ok(Vec::new()) };
        let (mut rows, mut bytes, mut has_room) = (Vec::new(), 0, true);
        shared.engine.scan(&first, end.as_deref(), false, &mut |row, value| {
            bytes += row.len() + value.len();
            rows.push((Bytes::copy_from_slice(row), Some(value)));
            has_room =
                rows.len() < count * shared.options.flush_batch_rows && bytes < BATCH_BYTES_MAX;
            has_room
        })?;
        self.bytes += bytes as u64;
        if let Some((last, _)) = rows.last().filter(|_| !has_room) {
            self.ranges.push_front(([last, &[0][..]].concat(), end));
        }
        Ok(rows)
    }
}

impl Reclaimer {
    /// Does one bounded step of work, and removes the spaces that are done from `all_retired`. No
    /// flush may be in progress. `free_bytes` is the disk space that a rewrite may use.
    pub fn step(
        &mut self,
        shared: &Shared,
        all_retired: &mut BTreeSet<u32>,
        free_bytes: usize,
    ) -> Result<FlushProgress, StoreError> {
        let rewrite = shared.engine.rewrite();
        self.done_rows = shared.options.flush_batch_rows;
        if self.spaces.is_empty() {
            if all_retired.is_empty() {
                let worked = shared.engine.collect_garbage()?;
                return Ok(if worked { FlushProgress::Maintenance } else { FlushProgress::Idle });
            }
            self.spaces = all_retired.clone();
            if rewrite.is_some_and(|rewrite| rewrite.disk_bytes() >= FREED_BYTES_MIN) {
                let (remaining, retired) =
                    (RowReader::outside(&self.spaces), RowReader::within(&self.spaces));
                self.phase = Phase::Measure { remaining, retired };
            }
        }
        self.phase = match (std::mem::take(&mut self.phase), rewrite) {
            (Phase::Measure { remaining, retired }, Some(rewrite)) => {
                self.measure(shared, rewrite, remaining, retired, free_bytes)?
            }
            (Phase::Copy(rows), Some(rewrite)) => copy(shared, rewrite, rows, free_bytes)?,
            _ => self.purge(shared, all_retired).map(|()| Phase::Purge)?,
        };
        Ok(FlushProgress::Maintenance)
    }

    fn measure(
        &self,
        shared: &Shared,
        rewrite: &dyn Rewrite,
        mut remaining: RowReader,
        mut retired: RowReader,
        free_bytes: usize,
    ) -> Result<Phase, StoreError> {
        if !remaining.is_done() {
            match remaining.bytes <= retired.bytes.max(SMALL_BYTES) {
                true => remaining.read(shared)?,
                false if retired.is_done() => return Ok(Phase::Purge),
                false => retired.read(shared)?,
            };
            return Ok(Phase::Measure { remaining, retired });
        }
        if rewrite.disk_bytes() < 2 * remaining.bytes + FREED_BYTES_MIN {
            return Ok(Phase::Purge);
        }
        if (free_bytes as u64) < remaining.bytes.saturating_mul(COPY_SPACE_FACTOR) {
            return abandon(rewrite, &NO_SPACE);
        }
        match rewrite.begin() {
            Ok(()) => Ok(Phase::Copy(RowReader::outside(&self.spaces))),
            Err(error) => abandon(rewrite, &error),
        }
    }

    /// Deletes one batch of retired rows. After a rewrite none are left, and only the records of
    /// their spaces are removed.
    fn purge(
        &mut self,
        shared: &Shared,
        all_retired: &mut BTreeSet<u32>,
    ) -> Result<(), StoreError> {
        let Some(&space) = self.spaces.first() else { return Ok(()) };
        let mut rest = self.purged.take().unwrap_or_else(|| RowReader::within(&[space].into()));
        let batches = if shared.ingests_into_runs { BATCHES_PER_RUN } else { 1 };
        let deleted: Vec<Change> =
            rest.read_batches(shared, batches)?.into_iter().map(|(row, _)| (row, None)).collect();
        self.done_rows = deleted.len();
        if !deleted.is_empty() {
            shared.engine.apply(&deleted)?;
        }
        self.purged = Some(rest).filter(|rest| !rest.is_done());
        if self.purged.is_none() {
            shared.engine.apply(&[(retired(space), None)])?;
            self.spaces.remove(&space);
            all_retired.remove(&space);
        }
        Ok(())
    }
}

/// Copies one batch of the remaining rows, or commits the copy if it is complete.
fn copy(
    shared: &Shared,
    rewrite: &dyn Rewrite,
    mut rows: RowReader,
    free_bytes: usize,
) -> Result<Phase, StoreError> {
    if free_bytes < FREE_BYTES_MIN {
        return abandon(rewrite, &NO_SPACE);
    }
    let next = match rows.is_done() {
        true => match rewrite.commit() {
            // The next start may open either the copy or the old files, so neither can be kept current.
            Err(error @ StoreError::Damaged(_)) => return Err(error),
            committed => committed.map(|()| Phase::Purge),
        },
        false => rewrite.copy(&rows.read(shared)?).map(|()| Phase::Copy(rows)),
    };
    next.or_else(|error| abandon(rewrite, &error))
}

/// Falls back to purging. A failure of the copy does not affect the engine that is in use.
fn abandon(rewrite: &dyn Rewrite, reason: &dyn std::fmt::Display) -> Result<Phase, StoreError> {
    tracing::warn!(
        %reason,
        "the store's files cannot be shrunk now; new data will reuse the flushed database's space"
    );
    rewrite.abandon().map(|()| Phase::Purge)
}
