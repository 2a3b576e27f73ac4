//! The memory limits and batch sizes of a store.

use std::path::PathBuf;

use super::shared::Store;

/// The memory limits and batch sizes of a store. The defaults are suitable unless memory is scarce.
#[derive(Clone, Debug)]
pub struct StoreOptions {
    /// The memory of the process from which the other limits were derived, or 0. It is only
    /// reported.
    pub memory_bytes: u64,
    /// The size at which the active memtable is frozen.
    pub memtable_bytes: usize,
    /// The memory limit for all memtables together. See [`super::MemtableUsage`].
    pub memtables_bytes_max: usize,
    /// Memtables are flushed together up to this total size, or up to the size of two full
    /// memtables if that is larger. A flush may hold a copy of them.
    pub combined_bytes_max: usize,
    /// This has no effect, because no view keeps an engine on disk from being flushed to.
    pub spill_directory: Option<PathBuf>,
    /// The size of the row cache, or 0 to disable it.
    pub cache_bytes: u64,
    /// The limit on the rows that all clients together hold after loading them from a slow disk. A
    /// read that finds no room waits for its turn on a view that may block.
    pub loaded_bytes_max: usize,
    /// The number of rows in one batch of the deletion of a flushed database.
    pub flush_batch_rows: usize,
    /// This has no effect, because every flush is a bulk ingestion.
    pub ingest_rows_min: usize,
}

/// The memtables' memory limit beside a small row cache.
const MEMTABLES_BYTES_MIN: usize = 512 << 20;

/// The upper bound on the memtables' memory limit. It bounds the log that a restart must replay.
const MEMTABLES_BYTES_MAX: usize = 2 << 30;

/// The number of full memtables that fit in the memory limit.
const MEMTABLES: usize = 8;

impl Default for StoreOptions {
    fn default() -> Self {
        StoreOptions::with_cache(64 << 20)
    }
}

impl StoreOptions {
    /// Returns options with a row cache of `cache_bytes`. Memtables get half as much memory, within
    /// fixed bounds: a large working set usually means many writes, and larger memtables make for
    /// fewer flushes.
    pub fn with_cache(cache_bytes: u64) -> StoreOptions {
        let half = usize::try_from(cache_bytes / 2).unwrap_or(usize::MAX);
        let memtables_bytes_max = half.clamp(MEMTABLES_BYTES_MIN, MEMTABLES_BYTES_MAX);
        StoreOptions {
            memory_bytes: 0,
            memtable_bytes: memtables_bytes_max / MEMTABLES,
            memtables_bytes_max,
            combined_bytes_max: MEMTABLES_BYTES_MIN / 4,
            spill_directory: None,
            cache_bytes,
            loaded_bytes_max: MEMTABLES_BYTES_MIN / 4,
            flush_batch_rows: 256,
            ingest_rows_min: 16 << 10,
        }
    }

    /// Lowers the memtables' memory limit to `bytes`, if it is higher, and the limits that follow
    /// from it.
    pub fn with_memtables_at_most(self, bytes: usize) -> StoreOptions {
        StoreOptions {
            memtable_bytes: self.memtable_bytes.min(bytes / MEMTABLES),
            memtables_bytes_max: self.memtables_bytes_max.min(bytes),
            combined_bytes_max: self.combined_bytes_max.min(bytes / 2),
            loaded_bytes_max: self.loaded_bytes_max.min(bytes / 4),
            ..self
        }
    }
}

impl Store {
    /// Returns the limits with which the store was opened.
    pub fn options(&self) -> &StoreOptions {
        &self.shared.options
    }

    /// Returns how much the engine's own cache holds, if the engine reports that.
    pub fn engine_cache_bytes(&self) -> Option<u64> {
        self.shared.engine.cached_bytes()
    }
}
