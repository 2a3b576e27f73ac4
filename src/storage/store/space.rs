//! The store's part in a node's account of disk space.

use std::sync::atomic::Ordering::SeqCst;

use super::engine::EngineSpace;
use super::rows::StoreError;
use super::shared::Store;

/// The disk space of a store.
#[derive(Clone, Copy, Debug, Default)]
pub struct StoreSpace {
    /// The size of the engine's files.
    pub files_bytes: u64,
    /// The estimated size of the live rows that have been flushed.
    pub rows_bytes: u64,
    /// The free space that a merge needs.
    pub working_bytes: u64,
    /// The engine's applied index when it last deleted rows of a flushed database, or 0.
    pub purged_index: u64,
    /// Whether more such rows are still to be deleted.
    pub is_purging: bool,
}

impl StoreSpace {
    /// Returns the space of `store`. This never waits for a flush.
    pub fn of(store: &Store) -> StoreSpace {
        let EngineSpace { files_bytes, working_bytes } = store.shared.engine.space();
        let is_purging = store.shared.retired_spaces.load(SeqCst) > 0;
        let rows_bytes = store.shared.rows_bytes.load(SeqCst);
        let purged_index = store.shared.purged_index.load(SeqCst);
        StoreSpace { files_bytes, rows_bytes, working_bytes, purged_index, is_purging }
    }
}

impl Store {
    /// Makes the engine merge its files while they hold more than `garbage_bytes_max` of obsolete
    /// rows. It may use `free_bytes` for that.
    pub fn limit_garbage(&self, garbage_bytes_max: u64, free_bytes: u64) -> Result<(), StoreError> {
        let mut flusher = self.shared.flusher.lock();
        flusher.garbage_and_free_bytes = Some((garbage_bytes_max, free_bytes));
        self.shared.record_corruption(flusher.publish_size(&self.shared))
    }

    /// Asks the engine to release disk space that it no longer needs. Returns `false` if it cannot
    /// do so now. The work continues in the background and may free more, so call this again a few
    /// seconds later.
    pub fn reclaim_space(&self) -> Result<bool, StoreError> {
        // The lock prevents a rebuild from replacing the engine's files.
        let _flusher = self.shared.flusher.lock();
        self.shared.record_corruption(self.shared.engine.reclaim_space())
    }
}
