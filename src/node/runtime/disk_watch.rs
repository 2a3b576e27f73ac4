//! Decides when the disk counts as nearly full, early enough that the memtables can still be
//! flushed.
//!
//! Unflushed memtables go to the engine even if writes are refused, so disk space of their size
//! must stay free in addition to the configured reserve. A snapshot may use most of the reserve,
//! because it lets log compaction free more than that once the store has flushed. It may not use
//! the space kept for the memtables. Other programs, or nodes that share the disk, may fill the
//! disk too. The memtables then stay in memory, because an engine that runs out of space stops the
//! node.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use crate::disk::Disk;

/// Writes resume only once an extra margin is free, so that a disk at the limit does not change
/// state with every write. The margin is the reserve divided by this value.
const MARGIN_DIVISOR: u64 = 8;
/// Snapshots and flushes must leave some disk space free: the configured disk reserve divided by
/// this value.
const KEPT_FREE_DIVISOR: u64 = 4;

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
#[derive(Clone, Copy, Debug)]
pub(super) struct DiskUsage {
    pub free_bytes: u64,
    pub reserve_bytes: u64,
    /// The size of the changes in unflushed memtables.
    pub unflushed_bytes: u64,
    /// The log could not preallocate its next segment file.
    pub lacks_segment: bool,
}

impl DiskUsage {
    /// Returns whether disk space is low enough that optional files, such as spare log segments,
    /// should be removed. This happens well before writes are refused.
    pub fn is_scarce(&self) -> bool {
        let reserve_bytes = self.reserve_bytes.saturating_mul(2);
        self.free_bytes < self.unflushed_bytes.saturating_add(reserve_bytes)
    }
}

/// The latest assessment of whether the disk is running out of space. Clones share it.
#[derive(Clone, Debug, Default)]
pub(super) struct DiskWatch {
    nearly_full: Arc<AtomicBool>,
    too_full_for_snapshots: Arc<AtomicBool>,
    scarce: Arc<AtomicBool>,
}

impl DiskWatch {
    /// Updates the assessment of disk space from `usage`. Returns `Some(is_nearly_full)` if that
    /// state has changed, and `None` otherwise.
    pub fn update(&self, usage: DiskUsage) -> Option<bool> {
        self.scarce.store(usage.is_scarce(), Ordering::SeqCst);
        let DiskUsage { free_bytes, reserve_bytes, unflushed_bytes, lacks_segment } = usage;
        let before = self.nearly_full.load(Ordering::SeqCst);
        let margin = if before { reserve_bytes / MARGIN_DIVISOR } else { 0 };
        let needed = unflushed_bytes.saturating_add(reserve_bytes).saturating_add(margin);
        let now = lacks_segment || free_bytes < needed;
        self.nearly_full.store(now, Ordering::SeqCst);
        let needed_after_snapshot =
            unflushed_bytes.saturating_add(reserve_bytes / KEPT_FREE_DIVISOR);
        self.too_full_for_snapshots.store(free_bytes < needed_after_snapshot, Ordering::SeqCst);
        (now != before).then_some(now)
    }

    /// Returns whether disk space was low at the latest measurement; see [`DiskUsage::is_scarce`].
    pub fn is_scarce(&self) -> bool {
        self.scarce.load(Ordering::SeqCst)
    }

    /// Returns whether a snapshot that is being written must be cancelled to free its space.
    pub fn is_too_full_for_snapshots(&self) -> bool {
        self.too_full_for_snapshots.load(Ordering::SeqCst)
    }
}

/// Returns how many bytes flushes may write, given that a fraction of the disk reserve,
/// `reserve_bytes`, must stay free.
fn flush_budget_bytes(free_bytes: u64, reserve_bytes: u64) -> u64 {
    free_bytes.saturating_sub(reserve_bytes / KEPT_FREE_DIVISOR)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn look(watch: &DiskWatch, free_bytes: u64, lacks_segment: bool) -> Option<bool> {
        watch.update(DiskUsage {
            free_bytes,
            reserve_bytes: 80,
            unflushed_bytes: 100,
            lacks_segment,
        })
    }

    #[test]
    fn unflushed_bytes_stay_free_in_addition_to_the_reserve() {
        let watch = DiskWatch::default();
        assert_eq!(look(&watch, 180, false), None);
        assert_eq!(look(&watch, 179, false), Some(true));
        assert_eq!(look(&watch, 189, false), None, "the margin is not free yet");
        assert_eq!(look(&watch, 190, false), Some(false));
        let all = u64::MAX;
        let usage = DiskUsage {
            free_bytes: 1,
            reserve_bytes: all,
            unflushed_bytes: all,
            lacks_segment: false,
        };
        assert_eq!(watch.update(usage), Some(true));
    }

    #[test]
    fn space_is_scarce_before_writes_are_refused() {
        let usage = |free_bytes: u64| DiskUsage {
            free_bytes,
            reserve_bytes: 80,
            unflushed_bytes: 100,
            lacks_segment: false,
        };
        assert_eq!([usage(259).is_scarce(), usage(260).is_scarce()], [true, false]);
    }

    #[test]
    fn a_missing_next_segment_counts_as_a_full_disk() {
        let watch = DiskWatch::default();
        assert_eq!(look(&watch, 1000, true), Some(true));
        assert_eq!(look(&watch, 1000, true), None);
        assert_eq!(look(&watch, 1000, false), Some(false));
    }

    #[test]
    fn a_snapshot_may_use_the_reserve_but_not_the_space_for_memtables() {
        let watch = DiskWatch::default();
        look(&watch, 120, false);
        assert!(!watch.is_too_full_for_snapshots());
        look(&watch, 119, false);
        assert!(watch.is_too_full_for_snapshots());
    }

    #[test]
    fn flushing_leaves_a_part_of_the_reserve() {
        assert_eq!([19, 20, 27].map(|free_bytes| flush_budget_bytes(free_bytes, 80)), [0, 0, 7]);
    }
}
