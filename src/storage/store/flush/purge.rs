//! Deletes the rows of retired spaces, which are the row prefixes of flushed databases.
//!
//! The engine first drops the files that hold nothing else, and the remaining rows get tombstones.
//! No view can see the rows of a space that the engine records as retired. That record is removed
//! last, so the work starts over after a crash.

use bytes::Bytes;

use super::state::Flusher;
use crate::store::engine::checksum::add_checksum;
use crate::store::local_rows::{PURGED, retired, space_range};
use crate::store::portion::Part;
use crate::store::rows::StoreError;
use crate::store::shared::Shared;

/// Each step writes a file, so it joins this many of the batches that the options allow.
const BATCHES_PER_STEP: usize = 96;
const READ_BYTES_MAX: usize = 4 << 20;

impl Flusher {
    /// Deletes a bounded number of retired rows.
    pub(super) fn purge_step(&mut self, shared: &Shared) -> Result<(), StoreError> {
        let rows_max = shared.options.flush_batch_rows.saturating_mul(BATCHES_PER_STEP);
        let (mut rows, mut bytes, mut done, mut unfinished) = (Vec::new(), 0, Vec::new(), None);
        for (space, next) in self.retired.iter().take(shared.options.flush_batch_rows) {
            let (first, end) = space_range(*space);
            let end = end.as_ref().map(|end| &end[..]);
            if next.is_none() {
                shared.engine.drop_files_within(&first, end)?;
            }
            shared.engine.scan_part(
                next.as_deref().unwrap_or(&first),
                end,
                false,
                Part::Prefix,
                &mut |row, value| {
                    if rows.len() >= rows_max || bytes >= READ_BYTES_MAX {
                        unfinished = Some((*space, Some(row.to_vec())));
                        return false;
                    }
                    bytes += row.len() + value.map_or(0, |value| value.bytes.len());
                    rows.push(Bytes::copy_from_slice(row));
                    true
                },
            )?;
            if unfinished.is_some() {
                break;
            }
            done.push(*space);
        }
        self.owed_rows = self.owed_rows.saturating_sub(rows.len() + done.len());
        self.purged_index = shared.memtables.read().flushed;
        let purged = add_checksum(PURGED, &self.purged_index.to_le_bytes());
        let changes = (rows.into_iter().map(|row| (row, None)))
            .chain([(Bytes::from_static(PURGED), Some(purged))])
            .chain(done.iter().map(|space| (retired(*space), None)));
        self.write(shared, changes, self.sample.removals(&done))?;
        self.retired.retain(|space, _| done.binary_search(space).is_err());
        self.retired.extend(unfinished);
        Ok(())
    }
}
