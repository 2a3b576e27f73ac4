//! Decides when the disk counts as nearly full, early enough that the memtables can still be
//! flushed.
//!
//! Unflushed memtables go to the engine even if writes are refused, so disk space of their size
//! must stay free in addition to the configured reserve. A snapshot may use most of the reserve,
//! because it lets log compaction free more than that once the store has flushed. Only a small
//! one may use the space kept for the memtables. Other programs, or nodes that share the disk, may fill the
//! disk too. The memtables then stay in memory, because an engine that runs out of space stops the
//! node.

use std::path::PathBuf;
use std::sync::Arc;

use parking_lot::Mutex;

use crate::disk::Disk;
use crate::node::condition::DiskSpace;

/// Writes resume only once an extra margin is free, so that a disk at the limit does not change
/// state with every write. The margin is the needed space divided by this value.
const MARGIN_DIVISOR: u64 = 8;
/// Snapshots and flushes must leave some disk space free: the configured disk reserve divided by
/// this value.
const KEPT_FREE_DIVISOR: u64 = 4;
/// A disk is exhausted once half of the reserve is used, and less than this is free.
const EXHAUSTED_BYTES_MAX: u64 = 8 << 30;
/// Background jobs leave half of the reserve to writes, but no more than this.
const LEFT_TO_WRITES_BYTES_MAX: u64 = 128 << 20;
/// A flush in progress pauses while the disk has fewer than this many bytes available for it.
pub(super) const FLUSH_BUDGET_BYTES_MIN: u64 = 1 << 20;
/// Flushed rows can take this many times their size in the engine's files.
const ENGINE_FACTOR: u64 = 3;

/// The node's directory, and the space that must stay free in it.
#[derive(Clone)]
pub(super) struct DataDirectory {
    pub disk: Arc<dyn Disk>,
    pub directory: PathBuf,
    pub reserve_bytes: u64,
}

impl DataDirectory {
    /// Returns the free space in bytes.
    ///
    /// # Errors
    /// The file system cannot be queried.
    pub fn free_bytes(&self) -> Result<u64, String> {
        let free_bytes = self.disk.bytes_free(&self.directory);
        free_bytes.map_err(|error| format!("{}: {error}", self.directory.display()))
    }

    /// Returns the number of bytes that flushes may write.
    ///
    /// # Errors
    /// See [`DataDirectory::free_bytes`].
    pub fn flush_budget_bytes(&self) -> Result<u64, String> {
        Ok(flush_budget_bytes(self.free_bytes()?, self.reserve_bytes))
    }
}

/// The free space on the disk, and the demands on it.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct DiskUsage {
    pub free_bytes: u64,
    pub reserve_bytes: u64,
    /// The size of the changes in unflushed memtables.
    pub unflushed_bytes: u64,
    /// The space that the next flush needs for its journal or run, besides that for the engine.
    pub journal_bytes: u64,
    /// Whether a snapshot is being written, whose space is soon free again.
    pub is_writing_snapshot: bool,
    /// The space for the next snapshot, while the node has no older one that it could replace.
    pub snapshot_bytes: u64,
    /// The log could not preallocate its next segment file.
    pub lacks_segment: bool,
}

impl DiskUsage {
    /// Returns whether disk space is low enough that optional files, such as spare log segments,
    /// should be removed. This happens well before writes are refused.
    pub fn is_scarce(&self) -> bool {
        self.lacks(self.reserve_bytes.saturating_mul(2).saturating_add(self.snapshot_bytes))
    }

    /// Returns whether the flush of the memtables may have to wait for space.
    pub fn blocks_flush(&self) -> bool {
        let step_bytes = self.unflushed_bytes.max(FLUSH_BUDGET_BYTES_MIN);
        flush_budget_bytes(self.free_bytes, self.reserve_bytes) < step_bytes
    }

    /// Returns whether less than `bytes` would be free after flushing the memtables.
    fn lacks(&self, bytes: u64) -> bool {
        self.free_bytes < self.unflushed_bytes.saturating_add(bytes)
    }

    /// Returns the space that must stay free after flushing the memtables, for writes to be accepted.
    fn needed_bytes(&self) -> u64 {
        let for_flush_bytes = self.reserve_bytes / KEPT_FREE_DIVISOR + self.journal_bytes;
        self.reserve_bytes.saturating_add(self.snapshot_bytes).max(for_flush_bytes)
    }

    /// Returns whether more data from a background job could make the disk nearly full.
    fn is_tight(&self) -> bool {
        let margin_bytes = (self.reserve_bytes / 2).min(LEFT_TO_WRITES_BYTES_MAX)
            + (ENGINE_FACTOR - 1).saturating_mul(self.unflushed_bytes);
        self.lacks(self.needed_bytes().saturating_add(margin_bytes))
    }

    /// Classifies the free space. It needs a margin to improve on `before`.
    fn space(&self, before: DiskSpace) -> DiskSpace {
        let lacks = |bytes: u64, lacked: bool| {
            self.lacks(bytes.saturating_add(if lacked { bytes / MARGIN_DIVISOR } else { 0 }))
        };
        let kept_free_bytes = self.reserve_bytes / KEPT_FREE_DIVISOR;
        let last_bytes = match self.is_writing_snapshot && before != DiskSpace::Exhausted {
            true => kept_free_bytes / 2,
            false => self.reserve_bytes / 2,
        };
        let last_bytes = last_bytes.min(EXHAUSTED_BYTES_MAX);
        if self.lacks_segment || lacks(last_bytes, before == DiskSpace::Exhausted) {
            DiskSpace::Exhausted
        } else if lacks(self.needed_bytes(), before.is_short()) {
            DiskSpace::NearlyFull
        } else {
            DiskSpace::Enough
        }
    }
}

/// The latest measurement of the disk, and its assessment. Clones share them.
#[derive(Clone, Debug, Default)]
pub(super) struct DiskWatch(Arc<Mutex<(DiskUsage, DiskSpace)>>);

impl DiskWatch {
    /// Records a measurement. Returns the new assessment if that has changed.
    pub fn update(&self, usage: DiskUsage) -> Option<DiskSpace> {
        let mut latest = self.0.lock();
        let (before, now) = (latest.1, usage.space(latest.1));
        *latest = (usage, now);
        (now != before).then_some(now)
    }

    /// Returns whether disk space was low at the latest measurement; see [`DiskUsage::is_scarce`].
    pub fn is_scarce(&self) -> bool {
        self.0.lock().0.is_scarce()
    }

    /// Returns whether less than the reserve was free at the latest measurement.
    pub fn is_nearly_full(&self) -> bool {
        self.0.lock().1.is_short()
    }

    /// Returns whether background jobs must add no data; see [`DiskUsage::is_tight`]. That is also the
    /// case before the first measurement.
    pub fn is_tight(&self) -> bool {
        let (usage, _) = *self.0.lock();
        usage.free_bytes == 0 || usage.is_tight()
    }

    /// Returns the free space with which a nearly full disk would accept writes again.
    pub fn needed_bytes(&self) -> u64 {
        let (usage, _) = *self.0.lock();
        let bytes = usage.needed_bytes();
        bytes.saturating_add(bytes / MARGIN_DIVISOR).saturating_add(usage.unflushed_bytes)
    }

    /// Returns the free space at the latest measurement.
    pub fn free_bytes(&self) -> u64 {
        self.0.lock().0.free_bytes
    }

    /// Returns the part of the reserve that snapshots and flushes must leave.
    pub fn kept_free_bytes(&self) -> u64 {
        (self.0.lock().0.reserve_bytes / KEPT_FREE_DIVISOR).min(EXHAUSTED_BYTES_MAX)
    }

    /// Returns whether all memtables could be flushed at the latest measurement.
    pub fn has_room_to_flush(&self) -> bool {
        let (usage, _) = *self.0.lock();
        !usage.lacks(usage.journal_bytes.saturating_mul(2))
    }

    /// Returns whether a snapshot that began with `free_before_bytes` must be cancelled to free its
    /// space. It may always take half of that, because only a snapshot frees the space of deleted data.
    pub fn is_too_full_for_snapshot(&self, free_before_bytes: u64) -> bool {
        let (usage, _) = *self.0.lock();
        usage.lacks(usage.reserve_bytes / KEPT_FREE_DIVISOR)
            && usage.free_bytes <= free_before_bytes / 2
    }
}

/// Returns how many bytes of changes a flush may take, given that a fraction of the disk reserve,
/// `reserve_bytes`, must stay free. A flush writes them twice: to its journal and to the engine.
fn flush_budget_bytes(free_bytes: u64, reserve_bytes: u64) -> u64 {
    free_bytes.saturating_sub(reserve_bytes / KEPT_FREE_DIVISOR) / 2
}

#[cfg(test)]
mod tests {
    use super::*;

    use DiskSpace::{Enough, Exhausted, NearlyFull};

    fn usage(free_bytes: u64) -> DiskUsage {
        DiskUsage { free_bytes, reserve_bytes: 80, unflushed_bytes: 100, ..DiskUsage::default() }
    }

    #[test]
    fn unflushed_bytes_stay_free_in_addition_to_the_reserve() {
        let watch = DiskWatch::default();
        let changes = [180, 179, 189, 190, 139, 144, 145].map(|it| watch.update(usage(it)));
        let expected =
            [None, Some(NearlyFull), None, Some(Enough), Some(Exhausted), None, Some(NearlyFull)];
        assert_eq!(changes, expected);
        let huge = DiskUsage { reserve_bytes: u64::MAX, unflushed_bytes: u64::MAX, ..usage(1) };
        assert_eq!(watch.update(huge), Some(Exhausted));
    }

    #[test]
    fn jobs_stop_adding_data_before_writes_are_refused() {
        assert_eq!([usage(419).is_tight(), usage(420).is_tight()], [true, false]);
        let watch = DiskWatch::default();
        watch.update(DiskUsage { snapshot_bytes: 800, ..usage(900) });
        assert_eq!(watch.needed_bytes(), 1090);
        assert_eq!(watch.update(DiskUsage { snapshot_bytes: 800, ..usage(1089) }), None);
        assert_eq!(watch.update(DiskUsage { snapshot_bytes: 800, ..usage(1090) }), Some(Enough));
    }

    #[test]
    fn space_is_scarce_before_writes_are_refused() {
        assert_eq!([usage(259).is_scarce(), usage(260).is_scarce()], [true, false]);
    }

    #[test]
    fn a_missing_segment_or_space_for_a_second_snapshot_counts_as_a_full_disk() {
        assert_eq!(DiskUsage { lacks_segment: true, ..usage(1000) }.space(Enough), Exhausted);
        assert_eq!(DiskUsage { snapshot_bytes: 821, ..usage(1000) }.space(Enough), NearlyFull);
        assert_eq!(DiskUsage { snapshot_bytes: 820, ..usage(1000) }.space(Enough), Enough);
    }

    #[test]
    fn a_disk_without_room_for_the_journal_of_a_flush_is_nearly_full() {
        let space =
            |free_bytes| DiskUsage { journal_bytes: 100, ..usage(free_bytes) }.space(Enough);
        assert_eq!([space(219), space(220)], [NearlyFull, Enough]);
    }

    #[test]
    fn the_file_of_an_unfinished_snapshot_does_not_exhaust_the_disk() {
        let usage = DiskUsage { is_writing_snapshot: true, ..usage(120) };
        assert_eq!([usage.space(NearlyFull), usage.space(Exhausted)], [NearlyFull, Exhausted]);
    }

    #[test]
    fn only_a_small_snapshot_may_use_the_space_for_memtables() {
        let watch = DiskWatch::default();
        watch.update(usage(120));
        assert!(!watch.is_too_full_for_snapshot(1000));
        watch.update(usage(119));
        assert!(watch.is_too_full_for_snapshot(238) && !watch.is_too_full_for_snapshot(237));
    }

    #[test]
    fn flushing_leaves_a_part_of_the_reserve() {
        assert_eq!([19, 20, 34].map(|free_bytes| flush_budget_bytes(free_bytes, 80)), [0, 0, 7]);
    }
}
