//! The ids that AK.ONCE has used, and their expiry.
//!
//! ```text
//! row:    space 0, tag `K`, id            the record of one id, which `command` interprets
//! row:    space 0, tag `O`                the queue; absent while it equals its default
//! value:  ttl_seconds u64, first u64, next u64, first_ms u64
//! row:    space 0, tag `O`, number u64    some ids of one log entry, first <= number < next
//! value:  the replicated clock of that entry u64, then the ids
//! ```
//!
//! The queue lists every id once, in the order of storage, so expiry needs no scan. An id counts
//! until its row is deleted, which is never before its time.

use bytes::{Buf, Bytes};

use super::Keyspace;
use super::row_keys::{PREFIX_BYTES, TAG_KEY, prefix};
use crate::planted::{Bug, plants};
use crate::store::{RowList, Rows, RowsMut, StoreError};

/// A hash of a user's name and an id that this user has chosen.
pub type OnceId = [u8; 16];

const QUEUE_ROW: [u8; 5] = [0, 0, 0, 0, b'O'];
/// The most ids in one row of the queue. All nodes must use the same value.
const IDS_PER_ROW_MAX: usize = 256;
/// How long expired ids wait for a clock entry. Calls of AK.ONCE delete them too, so a busy cluster
/// needs no clock entries for them.
const CLOCK_ENTRY_DELAY_MS: u64 = 100;

/// The setting `once-ttl-seconds`, and the bounds of the queue of ids.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OnceQueue {
    /// How long an id is kept. A change also applies to the ids that are already stored.
    pub ttl_seconds: u64,
    first: u64,
    next: u64,
    /// When the ids of the first row were stored, on the replicated clock.
    first_ms: u64,
}

impl Default for OnceQueue {
    fn default() -> OnceQueue {
        OnceQueue { ttl_seconds: 600, first: 0, next: 0, first_ms: 0 }
    }
}

impl OnceQueue {
    pub(super) fn read(rows: &(impl Rows + ?Sized)) -> Result<OnceQueue, StoreError> {
        let row = rows.get(&QUEUE_ROW)?.ok_or_else(damaged)?;
        let (&[ttl_seconds, first, next, first_ms], []) = row.as_chunks::<8>() else {
            return Err(damaged());
        };
        let [ttl_seconds, first, next, first_ms] =
            [ttl_seconds, first, next, first_ms].map(u64::from_be_bytes);
        Ok(OnceQueue { ttl_seconds, first, next, first_ms })
    }

    /// Returns when the first ids expire, or `None` if there are none.
    fn expiry_ms(&self) -> Option<u64> {
        let ttl_ms = if plants(Bug::OnceIdExpiresEarly) { 200 } else { self.ttl_seconds * 1000 };
        (self.first < self.next).then(|| self.first_ms.saturating_add(ttl_ms))
    }

    /// Returns when a clock entry should delete ids.
    pub(super) fn due_ms(&self) -> Option<u64> {
        self.expiry_ms().map(|ms| ms.saturating_add(CLOCK_ENTRY_DELAY_MS))
    }
}

/// What the current log entry has done with ids.
#[derive(Default)]
pub(super) struct OnceChanges {
    /// The queue before the entry.
    before: OnceQueue,
    /// The new ids, which join the queue at the end of the entry.
    stored: Vec<OnceId>,
    /// How many more expired ids the entry may delete. It can be negative, because a row of the
    /// queue is deleted whole.
    deletions_left: i64,
}

impl OnceChanges {
    pub(super) fn new(before: OnceQueue) -> OnceChanges {
        OnceChanges { before, ..OnceChanges::default() }
    }
}

fn damaged() -> StoreError {
    StoreError::Damaged("invalid row in the queue of AK.ONCE".into())
}

/// The row has the tag of keys, because memtables do not sort such rows on insertion.
fn id_row(id: &OnceId) -> [u8; PREFIX_BYTES + size_of::<OnceId>()] {
    let mut row = [0; PREFIX_BYTES + size_of::<OnceId>()];
    row[..PREFIX_BYTES].copy_from_slice(&prefix(0, TAG_KEY));
    row[PREFIX_BYTES..].copy_from_slice(id);
    row
}

fn queue_row(number: u64) -> Vec<u8> {
    [&QUEUE_ROW[..], &number.to_be_bytes()].concat()
}

impl Keyspace<'_> {
    /// Adds the row of an id to a list that [`Keyspace::expect`] will prefetch.
    pub fn add_once_id_to_prefetch(&self, rows: &mut RowList, id: &OnceId) {
        rows.add(&[&id_row(id)]);
    }

    /// Returns the record of an id, if the id has been used.
    pub fn once_record(&self, id: &OnceId) -> Result<Option<Bytes>, StoreError> {
        self.rows.get(&id_row(id))
    }

    /// Stores the record of an unused id. No savepoint may be open.
    pub fn put_once_record(&mut self, id: OnceId, record: Bytes) {
        assert!(!self.has_savepoint(), "a rollback would leave the id in the queue");
        self.rows.put(&id_row(&id), record);
        self.once.stored.push(id);
    }

    /// Sets how long ids are kept.
    pub fn set_once_ttl(&mut self, seconds: u64) {
        self.meta.once.ttl_seconds = seconds;
    }

    /// Allows the current log entry to delete about `more` further expired ids, and deletes them.
    pub fn delete_expired_once_ids(&mut self, more: u16) -> Result<(), StoreError> {
        self.once.deletions_left += i64::from(more);
        while self.once.deletions_left > 0
            && self.meta.once.expiry_ms().is_some_and(|ms| ms <= self.meta.clock_ms)
        {
            let (_, ids) = self.first_once_ids()?;
            let (ids, _) = ids.as_chunks();
            ids.iter().for_each(|id| self.rows.delete(&id_row(id)));
            self.once.deletions_left -= ids.len() as i64;
            self.rows.delete(&queue_row(self.meta.once.first));
            self.meta.once.first += 1;
            let OnceQueue { ttl_seconds, first, next, .. } = self.meta.once;
            self.meta.once = match first < next {
                true => OnceQueue { first_ms: self.first_once_ids()?.0, ..self.meta.once },
                false => OnceQueue { ttl_seconds, ..OnceQueue::default() },
            };
        }
        Ok(())
    }

    /// Returns the time and the ids of the queue's first row.
    fn first_once_ids(&self) -> Result<(u64, Bytes), StoreError> {
        let mut row = self.rows.get(&queue_row(self.meta.once.first))?.ok_or_else(damaged)?;
        Ok((row.try_get_u64().map_err(|_| damaged())?, row))
    }

    /// Appends the entry's new ids to the queue, and writes its bounds if they have changed.
    pub(super) fn write_once_queue(&mut self) {
        let (queue, clock_ms) = (&mut self.meta.once, self.meta.clock_ms);
        for ids in self.once.stored.chunks(IDS_PER_ROW_MAX) {
            if queue.first == queue.next {
                queue.first_ms = clock_ms;
            }
            let value = [&clock_ms.to_be_bytes(), ids.as_flattened()].concat();
            self.rows.put(&queue_row(queue.next), value.into());
            queue.next += 1;
        }
        if *queue == self.once.before {
            return;
        }
        let numbers = [queue.ttl_seconds, queue.first, queue.next, queue.first_ms];
        match *queue == OnceQueue::default() {
            true => self.rows.delete(&QUEUE_ROW),
            false => self.rows.put(&QUEUE_ROW, numbers.map(u64::to_be_bytes).concat().into()),
        }
    }
}
