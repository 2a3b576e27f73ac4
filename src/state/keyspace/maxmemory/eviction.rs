//! Makes room between the items of a log entry, while the data exceeds the limit.
//!
//! Keys that no client can see go first: those that have expired, and those that a range deletion
//! hides. Then the policy decides. The expiry index has the order of `volatile-ttl`. For the other
//! policies, the master names [`Victims`] in the entry, because only it knows which keys are read.
//!
//! The master can only estimate how much an entry adds. If it has named too few keys, the data
//! exceeds the limit until a later entry names more. An entry that has exceeded the tolerance defers
//! its remaining items.
//!
//! The stream of a feed is never evicted. All nodes must use the same constants.

use bytes::Bytes;

use super::expiring::Window;
use super::version_3::Search;
use super::{EvictionOrder, Victims};
use crate::keyspace::feeds::is_stream_of_feed;
use crate::keyspace::keys::deletion_record::hiding_deletion;
use crate::keyspace::row_keys::key_row;
use crate::keyspace::{EventClass, Header, Keyspace};
use crate::planted::{Bug, plants};
use crate::store::{Rows, StoreError};

/// The most keys that are evicted for one item. Later entries evict whatever excess remains.
const KEYS_PER_ITEM_MAX: usize = 100_000;
/// A clock entry stops evicting once the names of its victims have this many bytes.
pub(super) const NAME_BYTES_MAX: usize = 4 << 20;
/// The number of expired keys that are deleted together to make room.
const EXPIRED_AT_ONCE: usize = 32;

/// A key to evict, with its database and its header.
pub(super) type Victim = (usize, Bytes, Header);

/// The state of eviction while a log entry is applied.
#[derive(Default)]
pub(in crate::keyspace) struct Evicting {
    victims: Victims,
    pub(super) expiring: Window,
    pub(super) search: Search,
    /// Whether the key that is being deleted is evicted.
    pub is_active: bool,
    /// An error of the store during a change that cannot return one.
    pub(super) failure: Option<StoreError>,
}

/// What keys are evicted for.
#[derive(Clone, Copy)]
enum Goal {
    /// Frees what an item has added to this size.
    Item { before_bytes: u64 },
    /// Frees what earlier entries have left above the limit. It leaves expired keys to active
    /// expiry, and waits for that.
    Excess,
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
            // bounded steps evict until the count is complete.
            let keys_max = if self.meta.maxmemory.is_counting() { 0 } else { KEYS_PER_ITEM_MAX };
            self.make_room(Goal::Item { before_bytes }, keys_max)?;
        }
        self.evicting.failure.take().map_or(Ok(()), Err)
    }

    /// Evicts up to `keys_max` keys while the data exceeds the limit.
    pub fn evict_excess(&mut self, keys_max: usize) -> Result<(), StoreError> {
        self.make_room(Goal::Excess, keys_max)
    }

    /// Evicts the victims that the items have not needed, while the data exceeds the limit.
    pub fn evict_remaining_victims(&mut self) -> Result<(), StoreError> {
        match self.evicting.victims.keys.len() {
            keys @ 1.. if self.rules().evicts_only_by_policy => self.evict_excess(keys),
            _ => Ok(()),
        }
    }

    /// Returns whether the entry must end, because its items have added more than it can evict. It
    /// began with a size of `before_bytes`.
    #[inline]
    pub fn has_outgrown_victims(&self, before_bytes: u64) -> bool {
        let maxmemory = &self.meta.maxmemory;
        let tolerated = maxmemory.limit_bytes.saturating_add(maxmemory.tolerance_bytes());
        self.meta.awaits_evictions()
            && self.rules().evicts_only_by_policy
            && !maxmemory.is_counting()
            && self.used_bytes() > tolerated.max(before_bytes)
    }

    fn make_room(&mut self, goal: Goal, keys_max: usize) -> Result<(), StoreError> {
        let (floor_bytes, mut name_bytes) = match goal {
            Goal::Item { before_bytes } => (before_bytes, usize::MAX),
            Goal::Excess => (0, NAME_BYTES_MAX),
        };
        let (selected, mut keys) = (self.database, 0);
        let evicts = self.meta.maxmemory.policy.order().is_some();
        while self.meta.exceeds_maxmemory()
            && self.used_bytes() > floor_bytes
            && keys < keys_max
            && name_bytes > 0
            && !self.has_done_enough()
        {
            let victim = match goal {
                Goal::Item { .. } if self.must_expire_first() => None,
                Goal::Excess if self.must_expire_first() => break,
                _ if evicts && let Some(victim) = self.next_victim()? => Some(victim),
                _ => break,
            };
            if keys == 0 {
                // Evictions have a version of their own, and a client that tracks keys with NOLOOP
                // must hear of those that its write has caused.
                self.next_item();
                self.effects.item = None;
            }
            if let Some((database, key, header)) = victim {
                self.evict(database, &key, &header)?;
                (keys, name_bytes) = (keys + 1, name_bytes.saturating_sub(key.len()));
            } else {
                self.effects.expired_keys += self.delete_expired(EXPIRED_AT_ONCE)?;
                keys += EXPIRED_AT_ONCE;
            }
        }
        self.database = selected;
        self.meta.maxmemory.is_out_of_memory =
            self.meta.exceeds_maxmemory() && !(evicts && self.has_evictable_key()?);
        Ok(())
    }

    /// Returns whether expired keys or fields may still count.
    fn must_expire_first(&self) -> bool {
        self.rules().expires_before_evicting
            && self.meta.databases.iter().any(|it| it.earliest_ms <= self.meta.clock_ms)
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

    pub(super) fn header_in(
        &self,
        database: usize,
        key: &[u8],
    ) -> Result<Option<Header>, StoreError> {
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

    /// Returns the next key to evict, or `None` if this entry knows of none.
    fn next_victim(&mut self) -> Result<Option<Victim>, StoreError> {
        // The keys of a range deletion count until their rows are gone, but no client misses them.
        if let Some((database, key, header)) = self.next_hidden_key()? {
            return Ok(Some((database, key.into(), header)));
        }
        if let Some(victim) = self.next_named_victim()? {
            return Ok(Some(victim));
        }
        self.effects.lacked_victims = true;
        if !self.rules().evicts_only_by_policy || plants(Bug::UnnamedKeyEvicted) {
            return self.find_unnamed_victim();
        }
        match self.meta.maxmemory.policy.order() {
            Some(EvictionOrder::Ttl) => self.next_to_expire(),
            _ => Ok(None),
        }
    }

    fn next_named_victim(&mut self) -> Result<Option<Victim>, StoreError> {
        while let Some((db, key)) = self.evicting.victims.keys.pop_front() {
            let Some(database) = self.database_of_victim(db) else { continue };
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
        Ok(None)
    }

    /// Returns where the keys are that the master chose in the database `db`. Returns `None` if they
    /// were flushed or the policy was changed since.
    fn database_of_victim(&self, db: u8) -> Option<usize> {
        if !self.rules().evicts_only_by_policy {
            return Some(db.into());
        }
        self.database_of(self.evicting.victims.space_of(db, self.meta.maxmemory.policy)?)
    }
}
