//! A store into which a backup is replayed, or a file imported. It has no clients, so it writes as little as it can.

use super::options::StoreOptions;
use super::rows::StoreError;
use super::shared::Store;
use super::space::StoreSpace;

/// The most memory that moves from the row cache to the memtable.
const MOVED_BYTES_MAX: u64 = 512 << 20;

impl StoreOptions {
    /// Returns options with the same memory, but with one large memtable, so that the engine gets few runs to
    /// merge. The caller must flush each frozen memtable before it applies the next entry.
    pub fn for_replay(self) -> StoreOptions {
        let moved_bytes = (self.cache_bytes / 2).min(MOVED_BYTES_MAX);
        self.with_one_memtable(moved_bytes)
    }

    /// Like [`StoreOptions::for_replay`], but without a row cache. An import rarely reads a flushed row, so
    /// caching each would be wasted.
    pub fn for_import(self) -> StoreOptions {
        let moved_bytes = self.cache_bytes.min(MOVED_BYTES_MAX);
        StoreOptions { cache_bytes: 0, ..self.with_one_memtable(moved_bytes) }
    }

    fn with_one_memtable(self, moved_bytes: u64) -> StoreOptions {
        let memtables_bytes_max = self.memtables_bytes_max + moved_bytes as usize;
        StoreOptions {
            cache_bytes: self.cache_bytes - moved_bytes,
            memtable_bytes: memtables_bytes_max / 4 * 3,
            memtables_bytes_max,
            ..self
        }
    }
}

impl Store {
    /// Lets obsolete rows stay until the files have doubled. A node merges all files five times as often.
    pub fn keep_garbage(&self) -> Result<(), StoreError> {
        self.limit_garbage(u64::MAX, u64::MAX)
    }

    /// Ends [`Store::keep_garbage`], and merges while the files exceed the live rows by more than half.
    pub fn drop_garbage(&self) -> Result<(), StoreError> {
        let mut flusher = self.shared.flusher.lock();
        flusher.garbage_and_free_bytes = None;
        flusher.publish_size(&self.shared)?;
        drop(flusher);
        let is_large = |space: StoreSpace| space.files_bytes > space.rows_bytes / 2 * 3;
        while is_large(StoreSpace::of(self)) && self.flush_step(&|| u64::MAX)?.worked() {}
        Ok(())
    }

    /// Closes the store as the state at `index`, as if the entries up to there had changed nothing.
    pub fn close_at(&self, index: u64) -> Result<(), StoreError> {
        let mut memtables = self.shared.memtables.write();
        assert!(index >= memtables.applied, "the store is already beyond entry {index}");
        memtables.applied = index;
        drop(memtables);
        self.close(index)
    }
}
