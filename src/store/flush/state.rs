//! The state that is kept between calls to `Store::flush_step`.

use std::collections::BTreeSet;

use super::reclaim::Reclaimer;
use crate::store::change::Change;
use crate::store::engine::Engine;
use crate::store::local_rows::{RETIRED_END, RETIRED_FIRST, retired_space};
use crate::store::rows::StoreError;

/// The store's unfinished background work: the current memtable flush, and the deletion of
/// discarded rows.
#[derive(Default)]
pub(in crate::store) struct Flusher {
    pub(super) current: Option<ActiveFlush>,
    /// The key prefixes whose data has been discarded, as recorded in the storage engine. Their
    /// rows may still have to be deleted.
    pub(super) retired: BTreeSet<u32>,
    pub(super) reclaimer: Reclaimer,
}

/// A memtable flush whose changes are already in the journal and are being written to the storage
/// engine in batches.
pub(super) struct ActiveFlush {
    /// The merged changes of the memtables being flushed, in ascending order.
    pub(super) changes: Vec<Change>,
    /// The number of memtables being flushed.
    pub(super) memtables: usize,
    /// The in-memory size of the memtables being flushed.
    pub(super) memtables_bytes: usize,
    /// The engine's applied index after this flush.
    pub(super) end: u64,
    /// The number of changes already applied to the engine.
    pub(super) done: usize,
}

impl Flusher {
    pub fn new(engine: &dyn Engine) -> Result<Self, StoreError> {
        let mut flusher = Flusher::default();
        engine.scan(RETIRED_FIRST, Some(RETIRED_END), false, &mut |row, _| {
            flusher.retired.extend(retired_space(row));
            true
        })?;
        Ok(flusher)
    }

    /// Discards all state. Called when the engine is wiped.
    pub fn reset(&mut self) {
        *self = Flusher::default();
    }
}
