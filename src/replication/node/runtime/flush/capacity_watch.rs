//! Tells the store its number of keys, and logs when they are too many for its engine.

use std::time::{Duration, Instant};

use crate::keyspace::Meta;
use crate::store::Store;

const COUNT_INTERVAL: Duration = Duration::from_secs(1);
const WARNING_INTERVAL: Duration = Duration::from_secs(3600);

#[derive(Default)]
pub(super) struct CapacityWatch {
    counted_at: Option<Instant>,
    warned_at: Option<Instant>,
}

impl CapacityWatch {
    /// Counts the keys if that is due. It may wait for the store.
    pub fn poll(&mut self, store: &Store, now: Instant) {
        let is_due = |last: Option<Instant>, interval| last.is_none_or(|at| now >= at + interval);
        if !is_due(self.counted_at, COUNT_INTERVAL) {
            return;
        }
        self.counted_at = Some(now);
        // The read fails during a rebuild. The apply thread reports any other failure.
        let Ok(meta) = Meta::read(&store.read()) else { return };
        store.note_keys(meta.databases.iter().map(|database| database.keys).sum());
        if let Some(outgrown) = store.outgrown()
            && is_due(self.warned_at, WARNING_INTERVAL)
        {
            tracing::warn!("node is outgrowing its storage engine: {outgrown}");
            self.warned_at = Some(now);
        }
    }
}
