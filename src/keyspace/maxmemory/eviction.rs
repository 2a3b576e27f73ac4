//! Evicts keys between the items of a log entry, so that no item leaves the data above the limit.
//!
//! Only the master knows which keys are read, so it names [`Victims`] in the entry, and every node
//! evicts as many of them as the entry's writes need. The master can only estimate that number. If
//! it has named too few, the nodes find further keys by rules that depend only on the rows. The
//! limit therefore never depends on what the master knows.
//!
//! The stream of a feed is never evicted. All nodes must use the same constants.

use std::collections::VecDeque;

use bytes::{Buf, Bytes};
use serde::{Deserialize, Serialize};

use super::EvictionOrder;
use super::walk::sample_keys;
use crate::keyspace::feeds::is_stream_of_feed;
use crate::keyspace::keys::deletion_record::hiding_deletion;
use crate::keyspace::row_keys::{
    PREFIX_BYTES, TAG_DEADLINE, TAG_FIELD_DEADLINE, deadline_row, key_row, prefix,
};
use crate::keyspace::{EventClass, Header, Keyspace};
use crate::planted::{Bug, plants};
use crate::store::{Rows, RowsMut, StoreError};

/// The row that holds the row key at which [`Keyspace::find_oldest`] continues.
pub(super) const HAND_ROW: [u8; 6] = [0, 0, 0, 0, b'W', 1];
/// The most keys that are evicted for one item. Clock entries evict whatever excess remains.
const KEYS_PER_ITEM_MAX: usize = 100_000;
/// A clock entry stops evicting once the names of its victims have this many bytes.
const NAME_BYTES_MAX: usize = 4 << 20;
/// The number of keys that a node examines together when it has run out of victims.
const WINDOW_KEYS: usize = 32;

/// The keys that the master has chosen for eviction during one log entry.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Victims {
    /// The last entry that the master had applied. A key that was changed later is spared.
    pub chosen_at: u64,
    /// The databases and keys, in the order in which they are evicted.
    pub keys: VecDeque<(u8, Bytes)>,
}

impl Victims {
    /// Encodes the victims for a log entry.
    pub fn encode(&self) -> Vec<u8> {
        postcard::to_extend(self, Vec::new()).expect("a vector has no size limit")
    }

    /// Decodes the output of [`Victims::encode`].
    pub fn decode(bytes: &[u8]) -> Option<Victims> {
        postcard::from_bytes(bytes).ok()
    }
}

/// Tells the master that a key has changed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeySize {
    /// The key's database.
    pub db: u8,
    /// The key.
    pub key: Bytes,
    /// Its new size, or `None` if the key is gone or the policy does not apply to it.
    pub bytes: Option<u64>,
}

/// The state of eviction while a log entry is applied.
#[derive(Default)]
pub(in crate::keyspace) struct Evicting {
    victims: Victims,
    /// The keys that this node has found itself.
    found: VecDeque<(usize, Bytes)>,
    /// How many of the entry's changes [`Keyspace::find_created`] has examined.
    examined_changes: usize,
    /// Whether the key that is being deleted is evicted.
    pub is_active: bool,
    /// An error of the store during a change that cannot return one.
    pub(super) failure: Option<StoreError>,
}

impl Keyspace<'_> {
    /// Sets the victims that the log entry names.
    pub fn set_victims(&mut self, victims: Victims) {
        self.evicting.victims = victims;
    }

    /// Evicts keys after an item, which began with a size of `before_bytes`. It evicts no more than
    /// the item has added, so that a lowered limit does not hold up one write for long.
    #[inline]
    pub fn evict_after_item(&mut self, before_bytes: u64) -> Result<(), StoreError> {
        if self.meta.maxmemory.is_on() {
            if self.feeds.are_full() {
                self.append_feed_events()?;
            }
            // Counting a key raises the size, and evicting an uncounted one does not lower it. Only
            // the bounded steps of clock entries evict until the count is complete.
            let keys_max = if self.meta.maxmemory.is_counting() { 0 } else { KEYS_PER_ITEM_MAX };
            self.evict_down_to(before_bytes, keys_max, usize::MAX)?;
        }
        self.evicting.failure.take().map_or(Ok(()), Err)
    }

    /// Evicts up to `keys_max` keys while the data exceeds the limit.
    pub fn evict_excess(&mut self, keys_max: usize) -> Result<(), StoreError> {
        self.evict_down_to(0, keys_max, NAME_BYTES_MAX)
    }

    fn evict_down_to(
        &mut self,
        floor_bytes: u64,
        keys_max: usize,
        mut name_bytes: usize,
    ) -> Result<(), StoreError> {
        let (selected, mut keys) = (self.database, 0);
        let evicts = self.meta.maxmemory.policy.order().is_some();
        while evicts
            && self.meta.exceeds_maxmemory()
            && self.used_bytes() > floor_bytes
            && keys < keys_max
            && name_bytes > 0
            && !self.has_done_enough()
            && let Some((database, key, header)) = self.next_victim()?
        {
            if keys == 0 {
                // Evictions have a version of their own, and a client that tracks keys with NOLOOP
                // must hear of those that its write has caused.
                self.next_item();
                self.effects.item = None;
            }
            self.evict(database, &key, &header)?;
            (keys, name_bytes) = (keys + 1, name_bytes.saturating_sub(key.len()));
        }
        self.database = selected;
        self.meta.maxmemory.is_out_of_memory =
            self.meta.exceeds_maxmemory() && !(evicts && self.has_evictable_key()?);
        Ok(())
    }

    fn evict(&mut self, database: usize, key: &[u8], header: &Header) -> Result<(), StoreError> {
        let space = self.meta.databases[database].space;
        if hiding_deletion(&self.deletions, space, key, header).is_some()
            || header.gone_at(self.expired_until_ms())
        {
            return self.remove_gone(database, key, header);
        }
        (self.database, self.evicting.is_active) = (database, true);
        let removed = self.remove(database, key, header);
        self.evicting.is_active = false;
        self.notify(EventClass::Evicted, "evicted", key);
        self.effects.evicted_keys += 1;
        removed
    }

    /// Returns whether the policy applies to a key.
    pub(super) fn may_evict(&self, database: usize, key: &[u8], header: &Header) -> bool {
        (header.deadline_ms != 0 || !self.meta.maxmemory.policy.is_volatile())
            && !is_stream_of_feed(self.feeds(), database, key)
    }

    pub(super) fn note_size(&mut self, database: usize, key: &[u8], bytes: Option<u64>) {
        let (db, key) = (database as u8, Bytes::copy_from_slice(key));
        self.effects.sizes.push(KeySize { db, key, bytes });
    }

    fn header_in(&self, database: usize, key: &[u8]) -> Result<Option<Header>, StoreError> {
        let row = self.rows.get(&key_row(self.meta.databases[database].space, key))?;
        row.map(|row| Header::decode(&row)).transpose()
    }

    fn has_evictable_key(&self) -> Result<bool, StoreError> {
        let keys = self.meta.evictable_keys();
        if keys > self.feeds().len() as u64 {
            return Ok(true);
        }
        let (is_volatile, mut streams) = (self.meta.maxmemory.policy.is_volatile(), 0);
        for feed in self.feeds() {
            let header = self.header_in(feed.db.into(), &feed.stream)?;
            streams += u64::from(header.is_some_and(|it| it.deadline_ms != 0 || !is_volatile));
        }
        Ok(keys > streams)
    }

    /// Returns the next key to evict, or `None` if the policy applies to none.
    fn next_victim(&mut self) -> Result<Option<(usize, Bytes, Header)>, StoreError> {
        // The keys of a range deletion count until their rows are gone, but no client misses them.
        if let Some((database, key, header)) = self.next_hidden_key()? {
            return Ok(Some((database, key.into(), header)));
        }
        while let Some((db, key)) = self.evicting.victims.keys.pop_front() {
            let database = usize::from(db);
            match self.header_in(database, &key)? {
                Some(header) if plants(Bug::VictimNotChecked) => {
                    return Ok(Some((database, key, header)));
                }
                Some(header) if self.may_evict(database, &key, &header) => {
                    if header.version.index <= self.evicting.victims.chosen_at {
                        return Ok(Some((database, key, header)));
                    }
                }
                _ => self.note_size(database, &key, None),
            }
        }
        self.effects.lacked_victims = true;
        if self.meta.maxmemory.policy.order() == Some(EvictionOrder::Lfu)
            && let Some(created) = self.find_created()?
        {
            return Ok(Some(created));
        }
        loop {
            while let Some((database, key)) = self.evicting.found.pop_front() {
                let header = self.header_in(database, &key)?;
                if let Some(header) = header.filter(|it| self.may_evict(database, &key, it)) {
                    return Ok(Some((database, key, header)));
                }
            }
            self.evicting.found = match self.meta.maxmemory.policy.is_volatile() {
                true => self.find_next_to_expire()?,
                false => self.find_oldest()?,
            };
            if self.evicting.found.is_empty() {
                return Ok(None);
            }
        }
    }

    /// Returns a key that this entry has created. It has hardly been used, so a large pipeline
    /// replaces its own keys instead of frequently used ones.
    fn find_created(&mut self) -> Result<Option<(usize, Bytes, Header)>, StoreError> {
        while let Some(change) = self.effects.sizes.get(self.evicting.examined_changes).cloned() {
            self.evicting.examined_changes += 1;
            let database = usize::from(change.db);
            if change.bytes.is_some()
                && let Some(header) = self.header_in(database, &change.key)?
                && header.created.index == self.version.index
                && self.may_evict(database, &change.key, &header)
            {
                return Ok(Some((database, change.key, header)));
            }
        }
        Ok(None)
    }

    /// Examines the next keys of a cyclic pass, and returns the quarter with the oldest changes.
    fn find_oldest(&mut self) -> Result<VecDeque<(usize, Bytes)>, StoreError> {
        let mut hand = self.rows.get(&HAND_ROW)?.unwrap_or_default();
        let mut samples = sample_keys(&self.rows, &self.meta, &mut hand, WINDOW_KEYS)?;
        if hand.is_empty() {
            // The last keys alone could all be new.
            let rest = WINDOW_KEYS - samples.len();
            samples.extend(sample_keys(&self.rows, &self.meta, &mut hand, rest)?);
        }
        self.rows.put(&HAND_ROW, hand);
        samples.sort_by_key(|sample| sample.version);
        samples.truncate(samples.len().div_ceil(4));
        Ok(samples.into_iter().map(|sample| (sample.db.into(), sample.key)).collect())
    }

    /// Returns the keys with the earliest expiry times in all databases.
    fn find_next_to_expire(&mut self) -> Result<VecDeque<(usize, Bytes)>, StoreError> {
        let mut found = Vec::new();
        for db in 0..self.databases() {
            let database = self.meta.databases[db];
            if database.keys_with_deadline == 0 {
                continue;
            }
            let (space, from_ms) = (database.space, database.earliest_ms);
            let (first, end) = (deadline_row(space, from_ms, b""), prefix(space, TAG_DEADLINE + 1));
            let (before, mut earliest_ms, mut name_bytes) = (found.len(), u64::MAX, 0);
            self.rows.scan(&first, Some(&end), false, &mut |row, _| {
                let mut key = &row[PREFIX_BYTES..];
                let deadline_ms = key.try_get_u64().unwrap_or(0);
                earliest_ms = earliest_ms.min(deadline_ms);
                if !is_stream_of_feed(self.feeds(), db, key) {
                    name_bytes += key.len();
                    found.push((deadline_ms, db, Bytes::copy_from_slice(key)));
                }
                found.len() < before + WINDOW_KEYS && name_bytes < NAME_BYTES_MAX
            })?;
            // The next scan then starts behind the tombstones of the keys that were evicted so far.
            if database.expiring_hashes > 0 {
                earliest_ms = earliest_ms.min(self.first_ms(space, TAG_FIELD_DEADLINE, from_ms)?);
            }
            self.database_mut(db).earliest_ms = earliest_ms;
            found.sort();
            found.truncate(WINDOW_KEYS);
        }
        Ok(found.into_iter().map(|(_, db, key)| (db, key)).collect())
    }
}
