//! The state that is kept between calls to `Store::flush_step`, and its one way to write a batch.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::iter;
use std::sync::atomic::Ordering::SeqCst;

use crate::store::change::Change;
use crate::store::engine::checksum::verify_checksum;
use crate::store::engine::{Engine, GarbageLimit, write_batch};
use crate::store::local_rows::{PURGED, RETIRED_END, RETIRED_FIRST, index_of, retired_space};
use crate::store::rows::StoreError;
use crate::store::shared::Shared;
use crate::store::size_sample::{SampleUpdate, SizeSample};

/// Unless the caller sets a limit, the obsolete rows may take the live ones divided by this.
const GARBAGE_DIVISOR: u64 = 5;

#[derive(Default)]
pub(in crate::store) struct Flusher {
    /// The spaces that the engine records as retired, and the row at which their purge continues.
    pub(super) retired: BTreeMap<u32, Option<Vec<u8>>>,
    /// How many retired rows must be deleted before the next flush begins.
    pub owed_rows: usize,
    /// See [`crate::store::StoreSpace::purged_index`].
    pub(super) purged_index: u64,
    pub(super) sample: SizeSample,
    /// The last arguments of [`crate::store::Store::limit_garbage`].
    pub garbage_and_free_bytes: Option<(u64, u64)>,
}

impl Flusher {
    pub fn new(engine: &dyn Engine) -> Result<Self, StoreError> {
        let mut flusher = Flusher { sample: SizeSample::read(engine)?, ..Flusher::default() };
        engine.scan(RETIRED_FIRST, Some(RETIRED_END), false, &mut |row, _| {
            flusher.retired.extend(retired_space(row).map(|space| (space, None)));
            true
        })?;
        if let Some(stored) = engine.get(PURGED)? {
            flusher.purged_index = index_of(&verify_checksum(PURGED, &stored)?).unwrap_or(0);
        }
        Ok(flusher)
    }

    /// Writes sorted changes atomically, with their effect on the sample and with further `updates`.
    pub(super) fn write(
        &mut self,
        shared: &Shared,
        changes: impl Iterator<Item = Change>,
        updates: Vec<SampleUpdate>,
    ) -> Result<(), StoreError> {
        let updates = RefCell::new(updates);
        let changes =
            changes.inspect(|change| updates.borrow_mut().extend(self.sample.update_for(change)));
        // The rows of the sample sort after all others.
        let sampled = iter::once_with(|| {
            SampleUpdate::sort(&mut updates.borrow_mut());
            updates.borrow().clone()
        });
        let sampled = sampled.flatten().map(SampleUpdate::change);
        write_batch(&*shared.engine, &mut changes.chain(sampled))?;
        updates.into_inner().into_iter().for_each(|update| self.sample.apply(update));
        self.publish_size(shared)
    }

    /// Tells the engine and other threads how large the live rows are.
    pub fn publish_size(&self, shared: &Shared) -> Result<(), StoreError> {
        let rows_bytes = self.sample.bytes();
        // A thread that sees the rows shrink also sees the purge that has caused it.
        shared.purged_index.store(self.purged_index, SeqCst);
        shared.rows_bytes.store(rows_bytes, SeqCst);
        // The sample lacks the rows of an unfinished rebuild.
        if !shared.memtables.read().ready {
            return shared.engine.limit_garbage(GarbageLimit::NONE);
        }
        let default = (rows_bytes / GARBAGE_DIVISOR, u64::MAX);
        let (garbage_bytes_max, free_bytes) = self.garbage_and_free_bytes.unwrap_or(default);
        // Any less garbage may exist only in the estimate, and then no merge could remove it.
        let garbage_bytes_max = garbage_bytes_max.max(2 * self.sample.error_bytes());
        shared.engine.limit_garbage(GarbageLimit { rows_bytes, garbage_bytes_max, free_bytes })
    }
}
