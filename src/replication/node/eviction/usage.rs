//! The master's record of when and how often keys are used.
//!
//! It is a hash table without the keys' names, whose full buckets forget their least valuable key.
//! Threads update it without locks, so concurrent uses of one bucket can lose an update.

use std::sync::atomic::{AtomicU64, Ordering};

use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::{KeyId, id_of};
use crate::keyspace::{EvictionOrder, Meta};

const BUCKET_CELLS: usize = 4;
/// The table has at least one bucket for each key, within these powers of two. The largest table
/// takes 64 MiB.
const BUCKETS_MIN: usize = 1 << 12;
const BUCKETS_MAX: usize = 1 << 21;

/// As in Redis, a key's counter falls by one for each minute without a use.
const DECAY_MS: u64 = 60_000;
/// The counter is exact up to here. Each further step needs this many more uses than the last one.
const EXACT_COUNT_MAX: u64 = 8;
const LOG_FACTOR: u64 = 10;

/// A cell holds 16 bits of the key's id, a counter of 8 bits, and the time of the last use in the
/// lowest bits. It is 0 while it is unused.
const TIME_BITS: u32 = 40;
const TIME_MASK: u64 = (1 << TIME_BITS) - 1;
const TAG_MASK: u64 = u64::MAX << (TIME_BITS + 8);

pub(super) struct Usage {
    buckets: Vec<[AtomicU64; BUCKET_CELLS]>,
    /// How much later a key counts as used for each step of its counter. It is 0 for LRU.
    bonus_ms: u64,
    /// The time on the replicated clock from which the cells count.
    began_ms: u64,
    /// The last entry that was applied at that time.
    began_index: u64,
    /// The space of each database.
    spaces: Vec<u32>,
}

fn bonus_ms_of(meta: &Meta) -> u64 {
    if meta.maxmemory.policy.order() == Some(EvictionOrder::Lfu) { DECAY_MS } else { 0 }
}

fn count_of(cell: u64) -> u64 {
    (cell >> TIME_BITS) & 0xff
}

impl Usage {
    pub fn new(began_index: u64, began_ms: u64) -> Usage {
        let buckets = std::iter::repeat_with(Default::default).take(BUCKETS_MIN).collect();
        Usage { buckets, bonus_ms: 0, began_ms, began_index, spaces: Vec::new() }
    }

    /// Adopts the policy and the databases of `meta`. The records serve both LRU and LFU.
    pub fn set_up(&mut self, meta: &Meta) {
        self.bonus_ms = bonus_ms_of(meta);
        self.spaces = meta.databases.iter().map(|database| database.space).collect();
    }

    pub fn is_set_up_for(&self, meta: &Meta) -> bool {
        self.bonus_ms == bonus_ms_of(meta)
            && meta.databases.iter().map(|database| &database.space).eq(&self.spaces)
    }

    /// Estimates when the entry at `index` was applied, given the index and time of the latest one.
    /// Entries from before the record count as a millisecond each, which keeps their order.
    pub fn time_of(&self, index: u64, (latest, latest_ms): (u64, u64)) -> u64 {
        let Usage { began_index, began_ms, .. } = *self;
        if index <= began_index {
            return began_ms.saturating_sub(began_index - index);
        }
        let share = (index - began_index) as f64 / latest.saturating_sub(began_index).max(1) as f64;
        began_ms + (share * latest_ms.saturating_sub(began_ms) as f64) as u64
    }

    /// Returns a larger table with the same records, if this one is too small for so many keys.
    pub fn grown_for(&self, keys: u64) -> Option<Usage> {
        let size = (keys.min(BUCKETS_MAX as u64) as usize).next_power_of_two();
        // A cell does not say which new bucket it belongs in, so each possible one gets a copy.
        let copy = |bucket: &[AtomicU64; BUCKET_CELLS]| {
            bucket.each_ref().map(|cell| AtomicU64::new(cell.load(Ordering::Relaxed)))
        };
        let buckets = || self.buckets.iter().cycle().take(size).map(copy).collect();
        (size > self.buckets.len()).then(|| Usage {
            buckets: buckets(),
            spaces: self.spaces.clone(),
            ..*self
        })
    }

    fn cells(&self, id: KeyId) -> impl Iterator<Item = (&AtomicU64, u64)> {
        let bucket = &self.buckets[id as usize & (self.buckets.len() - 1)];
        bucket.iter().map(|cell| (cell, cell.load(Ordering::Relaxed)))
    }

    fn find(&self, id: KeyId) -> Option<(&AtomicU64, u64)> {
        self.cells(id).find(|(_, cell)| *cell != 0 && cell & TAG_MASK == id & TAG_MASK)
    }

    pub fn has(&self, id: KeyId) -> bool {
        self.find(id).is_some()
    }

    /// Returns the cell that a new record replaces.
    fn least_valuable(&self, id: KeyId) -> &AtomicU64 {
        let worth = |cell: u64| (cell != 0, (cell & TIME_MASK) + count_of(cell) * self.bonus_ms);
        self.cells(id).min_by_key(|(_, cell)| worth(*cell)).expect("a bucket has cells").0
    }

    /// Gives the key `to` the record of the key `from`.
    pub fn copy(&self, from: KeyId, to: KeyId) {
        if let Some((_, cell)) = self.find(from) {
            let place = self.find(to).map_or_else(|| self.least_valuable(to), |found| found.0);
            place.store((to & TAG_MASK) | (cell & !TAG_MASK), Ordering::Relaxed);
        }
    }

    /// Records a use of a key, unless its database does not exist.
    pub fn touch_key(&self, db: u8, key: &[u8], now_ms: u64) {
        if let Some(space) = self.spaces.get(usize::from(db)) {
            self.touch(id_of(*space, key), now_ms);
        }
    }

    fn touch(&self, id: KeyId, now_ms: u64) {
        let time = now_ms.saturating_sub(self.began_ms).min(TIME_MASK);
        let (place, count) = match self.find(id) {
            Some((place, cell)) => {
                let idle_ms = time.saturating_sub(cell & TIME_MASK);
                (place, count_of(cell).saturating_sub(idle_ms / DECAY_MS))
            }
            None => (self.least_valuable(id), 0),
        };
        let odds = count.saturating_sub(EXACT_COUNT_MAX) * LOG_FACTOR + 1;
        let rises = odds == 1 || xxh3_64_with_seed(&time.to_le_bytes(), id).is_multiple_of(odds);
        let count = (count + u64::from(rises)).min(0xff);
        place.store((id & TAG_MASK) | (count << TIME_BITS) | time, Ordering::Relaxed);
    }

    /// Returns the time of a key's last use or change, plus the bonus for its counter. Adding the
    /// bonus instead of subtracting the decay keeps a rank constant until the key is used again.
    pub fn rank(&self, id: KeyId, written_ms: u64) -> u64 {
        let (used_ms, count) = match self.find(id) {
            Some((_, cell)) => (self.began_ms + (cell & TIME_MASK), count_of(cell)),
            None => (0, 1),
        };
        used_ms.max(written_ms) + count * self.bonus_ms
    }

    /// Returns the rank of a key that was used once, at `at_ms`.
    pub fn rank_of_new(&self, at_ms: u64) -> u64 {
        at_ms + self.bonus_ms
    }

    /// Returns the rank of a key that is created after `now_ms`. With LRU, no key has a higher one.
    pub fn rank_of_created(&self, now_ms: u64) -> u64 {
        if self.bonus_ms == 0 { u64::MAX } else { self.rank_of_new(now_ms) }
    }
}
