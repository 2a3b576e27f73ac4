//! Keeps the count of a logged PUBLISH from the delivery of its message until its reply.
//!
//! The session cannot count when it replies, because a subscriber may have left by then in response to
//! that very message. A message does not name its session, so equal messages get their counts in the
//! order of their requests.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;

use parking_lot::Mutex;

use crate::keyspace::ChannelMessage;

/// Messages of one channel and length count as equal if this much of their content is.
const HASHED_BYTES_MAX: usize = 256;

/// The counts that sessions wait for.
#[derive(Default)]
pub(super) struct AwaitedCounts(Arc<Mutex<Table>>);

#[derive(Default)]
struct Table {
    last_number: u64,
    /// The hash of each message that is not delivered yet, with the number of its request.
    undelivered: BTreeSet<(u64, u64)>,
    /// The counts of the others, by that number.
    counts: BTreeMap<u64, u64>,
}

/// The count for one request. It is kept until this is dropped.
pub(in crate::server) struct AwaitedCount {
    table: Arc<Mutex<Table>>,
    hash: u64,
    number: u64,
}

fn hash_of(message: &ChannelMessage) -> u64 {
    let (mut hasher, length) = (DefaultHasher::new(), message.payload.len());
    let start = &message.payload[..length.min(HASHED_BYTES_MAX)];
    (message.sharded, &message.channel, length, start).hash(&mut hasher);
    hasher.finish()
}

impl AwaitedCounts {
    pub fn insert(&self, message: &ChannelMessage) -> AwaitedCount {
        let (hash, mut table) = (hash_of(message), self.0.lock());
        table.last_number += 1;
        let number = table.last_number;
        table.undelivered.insert((hash, number));
        AwaitedCount { table: self.0.clone(), hash, number }
    }

    /// Records the `count` of a message that is about to be delivered, if a session waits for it.
    pub fn record(&self, message: &ChannelMessage, count: impl FnOnce() -> u64) {
        let (hash, mut table) = (hash_of(message), self.0.lock());
        let oldest = table.undelivered.range((hash, 0)..=(hash, u64::MAX)).next().copied();
        if let Some((_, number)) = oldest {
            table.undelivered.remove(&(hash, number));
            table.counts.insert(number, count());
        }
    }
}

impl AwaitedCount {
    /// Returns the count, if this node has delivered the message.
    pub fn get(&self) -> Option<u64> {
        self.table.lock().counts.get(&self.number).copied()
    }
}

impl Drop for AwaitedCount {
    fn drop(&mut self) {
        let mut table = self.table.lock();
        if table.counts.remove(&self.number).is_none() {
            table.undelivered.remove(&(self.hash, self.number));
        }
    }
}
