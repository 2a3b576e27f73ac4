//! An index in memory that names the rows of the queue in which an id of AK.ONCE may be.
//!
//! It keeps 32 bits of each id, so it may name a row without that id, but never misses the right
//! one. It learns only committed rows, which never change. A discarded log entry therefore leaves
//! it valid.

use super::OnceId;
use super::queue::{OnceQueue, QueueRow};
use crate::planted::{Bug, plants};
use crate::store::{Rows, StoreError};

/// How many buckets drop their expired ids for each row that has left the queue. All buckets have
/// had their turn after 8,192 rows, so the index holds at most about a million expired ids.
const BUCKETS_SWEPT_PER_ROW: u64 = 8;
const BUCKETS: u64 = 1 << u16::BITS;
/// How often a long update logs its progress. That many rows take one to ten seconds.
const ROWS_PER_LOG_LINE: u64 = 100_000;

/// The ids whose first 16 bits are equal, oldest first. A search reads only the fingerprints.
#[derive(Default)]
struct Bucket {
    /// The next 16 bits of each id.
    fingerprints: Vec<u16>,
    /// The lower 32 bits of the number of each id's row.
    rows: Vec<u32>,
}

impl Bucket {
    fn push(&mut self, fingerprint: u16, row: u64) {
        if self.rows.len() == self.rows.capacity() {
            // Doubling would leave up to half of the memory unused.
            let more = self.rows.len() / 8 + 8;
            self.fingerprints.reserve_exact(more);
            self.rows.reserve_exact(more);
        }
        self.fingerprints.push(fingerprint);
        self.rows.push(row as u32);
    }

    fn drop_expired(&mut self, queue: &OnceQueue) {
        let expired = self.rows.iter().take_while(|row| number_in(queue, **row).is_none()).count();
        self.fingerprints.drain(..expired);
        self.rows.drain(..expired);
        if self.rows.len() < self.rows.capacity() / 2 {
            self.fingerprints.shrink_to_fit();
            self.rows.shrink_to_fit();
        }
    }
}

/// Returns the number of the row with these lower bits, unless that row has left the queue.
fn number_in(queue: &OnceQueue, row: u32) -> Option<u64> {
    let offset = u64::from(row.wrapping_sub(queue.first as u32));
    Some(queue.first + offset).filter(|number| *number < queue.next)
}

/// Returns the number of an id's bucket, and its fingerprint. An id is a hash, so both are uniform.
fn split(id: &OnceId) -> (u16, u16) {
    (u16::from_be_bytes([id[0], id[1]]), u16::from_be_bytes([id[2], id[3]]))
}

#[derive(Default)]
pub(super) struct OnceIndex {
    buckets: foldhash::HashMap<u16, Bucket>,
    /// The bounds of the queue at the last update.
    first: u64,
    next: u64,
    /// The next bucket to drop its expired ids.
    sweep_at: u16,
}

impl OnceIndex {
    /// Brings the index up to date. It must be called before every log entry, so that it notices
    /// each time that the queue is empty and its numbers start over.
    pub fn update(&mut self, rows: &dyn Rows, queue: &OnceQueue) -> Result<(), StoreError> {
        if queue.is_empty() {
            if self.next > 0 {
                *self = OnceIndex::default();
            }
            return Ok(());
        }
        self.sweep(queue);
        if plants(Bug::OnceIndexNotRebuilt) {
            self.next = self.next.max(queue.next.saturating_sub(8));
        }
        for number in self.next.max(queue.first)..queue.next {
            let rows_left = queue.next - number;
            if rows_left.is_multiple_of(ROWS_PER_LOG_LINE) {
                tracing::info!(rows_left, "indexing the ids of AK.ONCE");
            }
            QueueRow::read(rows, number)?.for_each(|id, _| self.insert(id, number))?;
            self.next = number + 1;
        }
        Ok(())
    }

    /// Returns the numbers of the rows in `queue` that may have `id`.
    pub fn rows_of(&self, id: &OnceId, queue: &OnceQueue) -> Vec<u64> {
        let (bucket, fingerprint) = split(id);
        // Nearly every id is new, and `contains` finds that out with vector instructions.
        let bucket = self.buckets.get(&bucket).filter(|it| it.fingerprints.contains(&fingerprint));
        let ids = bucket.into_iter().flat_map(|it| it.fingerprints.iter().zip(&it.rows));
        let matching = ids.filter(|(other, _)| **other == fingerprint);
        matching.filter_map(|(_, row)| number_in(queue, *row)).collect()
    }

    fn insert(&mut self, id: &OnceId, row: u64) {
        let (bucket, fingerprint) = split(id);
        self.buckets.entry(bucket).or_default().push(fingerprint, row);
    }

    fn sweep(&mut self, queue: &OnceQueue) {
        let expired_rows = queue.first.saturating_sub(self.first);
        self.first = queue.first;
        for _ in 0..expired_rows.saturating_mul(BUCKETS_SWEPT_PER_ROW).min(BUCKETS) {
            if let Some(bucket) = self.buckets.get_mut(&self.sweep_at) {
                bucket.drop_expired(queue);
            }
            self.sweep_at = self.sweep_at.wrapping_add(1);
        }
    }

    /// Returns the number of ids that the index has memory for.
    #[cfg(test)]
    pub fn capacity(&self) -> usize {
        self.buckets.values().map(|bucket| bucket.rows.capacity()).sum()
    }
}
