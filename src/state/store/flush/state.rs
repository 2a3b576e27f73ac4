//! The state that is kept between calls to `Store::flush_step`.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;

use super::reclaim::Reclaimer;
use crate::store::change::Change;
use crate::store::engine::Engine;
use crate::store::local_rows::{RETIRED_END, RETIRED_FIRST, retired_space};
use crate::store::memtable::usage::UsageCounters;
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
    /// How many retired rows must be deleted before the next flush begins.
    pub(in crate::store) owed_rows: usize,
}

/// A memtable flush whose changes are already in the journal and are being written to the storage
/// engine in batches.
pub(super) struct ActiveFlush {
    /// The merged changes of the memtables being flushed, in ascending order.
    pub(super) changes: Vec<Change>,
    /// The number of memtables being flushed.
    pub(super) memtables: usize,
    pub(super) progress: Progress,
    /// The engine's applied index after this flush.
    pub(super) end: u64,
    /// The number of changes already applied to the engine.
    pub(super) done: usize,
}

/// The size from which a flush computes its progress.
#[derive(Clone, Copy)]
pub(super) struct Progress {
    /// The size of the memtables being flushed, without the spilled ones.
    pub(super) memory_bytes: usize,
}

impl Progress {
    /// Publishes that `rows` out of `all` rows have been written to the engine.
    pub fn report(&self, usage: &UsageCounters, rows: usize, all: usize) {
        let part = rows as f64 / all.max(1) as f64;
        let bytes = (self.memory_bytes as f64 * part) as usize;
        usage.releasing.store(bytes, Ordering::Relaxed);
    }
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
