//! An index in memory that names the rows of a queue in which an id may be. AK.ONCE fills it, and
//! the store keeps it between log entries, and empties it when a snapshot replaces the rows.
//!
//! It keeps 32 bits of each id, so it may name a row without that id, but never misses the right
//! one. A queue is given as the range of its rows' numbers.

use std::ops::Range;
use std::sync::Arc;

use parking_lot::Mutex;

/// A handle to an [`IdIndex`].
pub type SharedIdIndex = Arc<Mutex<IdIndex>>;

/// How many buckets drop their expired ids for each row that has left the queue. All buckets have
/// had their turn after 8,192 rows, so the index holds at most about a million expired ids.
const BUCKETS_SWEPT_PER_ROW: u64 = 8;
const BUCKETS: u64 = 1 << u16::BITS;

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

    fn drop_expired(&mut self, queue: &Range<u64>) {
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
fn number_in(queue: &Range<u64>, row: u32) -> Option<u64> {
    let offset = u64::from(row.wrapping_sub(queue.start as u32));
    Some(queue.start + offset).filter(|number| *number < queue.end)
}

/// Returns the number of an id's bucket, and its fingerprint. An id is a hash, so both are uniform.
fn split(id: &[u8; 16]) -> (u16, u16) {
    (u16::from_be_bytes([id[0], id[1]]), u16::from_be_bytes([id[2], id[3]]))
}

/// The pages of the keyspace's list of deleted keys, by the hashes in them.
#[derive(Default)]
pub struct PageIndex {
    /// The number of the latest page with each hash.
    pub pages: foldhash::HashMap<u64, u64>,
    /// The first page that has yet to be added.
    pub next_page: u64,
}

/// The rows of a queue, by the ids in them.
#[derive(Default)]
pub struct IdIndex {
    buckets: foldhash::HashMap<u16, Bucket>,
    /// The bounds of the queue at the last update.
    first: u64,
    next: u64,
    /// The next bucket to drop its expired ids.
    sweep_at: u16,
    /// Another index that is valid for as long as the store keeps its rows.
    pub deleted_names: PageIndex,
}

impl IdIndex {
    /// Forgets rows that have left `queue`, and returns the rows that have yet to be added. The
    /// numbers may start over after a call with an empty queue.
    pub fn advance(&mut self, queue: &Range<u64>) -> Range<u64> {
        if queue.is_empty() {
            if self.next > 0 {
                let deleted_names = std::mem::take(&mut self.deleted_names);
                *self = IdIndex { deleted_names, ..IdIndex::default() };
            }
            return 0..0;
        }
        self.sweep(queue);
        self.next.max(queue.start)..queue.end
    }

    /// Records that the ids of all rows below `next` have been added.
    pub fn complete_below(&mut self, next: u64) {
        self.next = next;
    }

    /// Returns the numbers of the rows in `queue` that may have `id`.
    pub fn rows_of(&self, id: &[u8; 16], queue: &Range<u64>) -> Vec<u64> {
        let (bucket, fingerprint) = split(id);
        // Nearly every id is new, and `contains` finds that out with vector instructions.
        let bucket = self.buckets.get(&bucket).filter(|it| it.fingerprints.contains(&fingerprint));
        let ids = bucket.into_iter().flat_map(|it| it.fingerprints.iter().zip(&it.rows));
        let matching = ids.filter(|(other, _)| **other == fingerprint);
        matching.filter_map(|(_, row)| number_in(queue, *row)).collect()
    }

    /// Adds an id of the row with the number `row`. Rows must be added in ascending order.
    pub fn insert(&mut self, id: &[u8; 16], row: u64) {
        let (bucket, fingerprint) = split(id);
        self.buckets.entry(bucket).or_default().push(fingerprint, row);
    }

    fn sweep(&mut self, queue: &Range<u64>) {
        let expired_rows = queue.start.saturating_sub(self.first);
        self.first = queue.start;
        for _ in 0..expired_rows.saturating_mul(BUCKETS_SWEPT_PER_ROW).min(BUCKETS) {
            if let Some(bucket) = self.buckets.get_mut(&self.sweep_at) {
                bucket.drop_expired(queue);
            }
            self.sweep_at = self.sweep_at.wrapping_add(1);
        }
    }

    /// Returns the number of ids that the index has memory for.
    pub fn capacity(&self) -> usize {
        self.buckets.values().map(|bucket| bucket.rows.capacity()).sum()
    }
}
