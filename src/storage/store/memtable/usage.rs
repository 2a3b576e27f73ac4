//! The memory use of the memtables, which drives flush scheduling and write stalls. The counters
//! are atomic, so that reading them does not need the memtable lock.

use std::sync::atomic::AtomicUsize;

/// The total size of all memtables, in bytes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct MemtableUsage {
    /// The memory that the memtables use, in bytes.
    pub memory_bytes: usize,
    /// The limit on the memory of all memtables, in bytes.
    pub memory_bytes_max: usize,
    /// The size of all unflushed changes in memory, which is above their size on disk.
    pub changes_bytes: usize,
    /// The part of [`MemtableUsage::memory_bytes`] that will soon be freed: the rows that the
    /// running flush has already written.
    pub releasing_bytes: usize,
}

impl MemtableUsage {
    /// Returns whether the limit is exceeded, so that writes must stall until a flush frees memory.
    pub fn is_full(&self) -> bool {
        self.memory_bytes > self.memory_bytes_max
    }

    /// Returns whether the memory limit is exceeded by more than the usual overshoot, which comes
    /// from log entries that are already in flight when a write stall begins.
    pub fn is_overfull(&self) -> bool {
        const IN_FLIGHT_BYTES: usize = 64 << 20;
        self.memory_bytes > self.memory_bytes_max.saturating_add(IN_FLIGHT_BYTES)
    }
}

#[derive(Default)]
pub(in crate::store) struct UsageCounters {
    pub memory: AtomicUsize,
    pub releasing: AtomicUsize,
}
