//! What clock entries do about deadlines: they delete what is expired, a bounded number each.
//!
//! Two indexes say what that is without a look at all keys: one of keys by their deadlines, one of hashes by the
//! first deadline of a field.

use bytes::{Buf, Bytes};

use super::removals::hider;
use super::{
    DATABASES, Header, Keyspace, PREFIX_BYTES, Stored, TAG_DEADLINE, TAG_FIELD_DEADLINE, Type,
    deadline_row, index_row, key_row, prefix,
};
use crate::store::{Rows, RowsMut, StoreError};

/// A deleted field counts as so many keys, since nodes of three trees change: an estimate, not measured. All nodes
/// must have the same number.
const KEYS_PER_FIELD: usize = 4;

/// A part of an index.
struct Listed {
    /// Deadlines that have come, with their keys.
    expired: Vec<(u64, Bytes)>,
    /// The deadline behind them; `u64::MAX`: there is none.
    next_ms: u64,
}

impl Keyspace<'_> {
    /// Deletes expired keys, at most `limit`, or fewer and some fields, and finds each database's earliest
    /// deadline anew. Returns how many keys it deleted.
    pub fn delete_expired(&mut self, limit: usize) -> Result<usize, StoreError> {
        let clock_ms = self.meta.clock_ms;
        let (mut deleted, mut left) = (0, limit);
        for database in 0..DATABASES {
            let from_ms = self.meta.databases[database].earliest_ms;
            if from_ms > clock_ms {
                continue;
            }
            let (keys, mut earliest_ms) = self.delete_expired_keys(database, from_ms, left)?;
            deleted += keys;
            left -= keys;
            if self.meta.databases[database].expiring_hashes > 0 {
                let fields_max = left.div_ceil(KEYS_PER_FIELD);
                let (fields, next_ms) =
                    self.delete_expired_fields(database, from_ms, fields_max)?;
                self.expired_fields += fields;
                left = left.saturating_sub(fields * KEYS_PER_FIELD);
                earliest_ms = earliest_ms.min(next_ms);
            }
            self.meta.databases[database].earliest_ms = earliest_ms;
        }
        Ok(deleted)
    }

    /// How many fields [`Keyspace::delete_expired`] has deleted since the entry began. A hash that was gone with
    /// all its fields counts as one.
    pub fn expired_fields(&self) -> usize {
        self.expired_fields
    }

    /// How many it deleted, and the next deadline.
    fn delete_expired_keys(
        &mut self,
        database: usize,
        from_ms: u64,
        limit: usize,
    ) -> Result<(usize, u64), StoreError> {
        let space = self.meta.databases[database].space;
        let Listed { expired, next_ms } = self.list(space, TAG_DEADLINE, from_ms, limit)?;
        for (deadline_ms, key) in &expired {
            let row = self.rows.get(&key_row(space, key))?.unwrap_or_default();
            let header = Header::decode(&row)?;
            assert_eq!(header.deadline_ms, *deadline_ms, "the index and key {key:?} differ");
            self.remove_gone(database, key, &header)?;
        }
        if let Some((deadline_ms, key)) = expired.last() {
            // None comes again: what is set has a deadline after the clock, which never goes back.
            let last = deadline_row(space, *deadline_ms, key);
            self.rows.stays_empty(Bytes::copy_from_slice(&prefix(space, TAG_DEADLINE)), last);
        }
        Ok((expired.len(), next_ms))
    }

    /// The same for fields.
    fn delete_expired_fields(
        &mut self,
        database: usize,
        from_ms: u64,
        limit: usize,
    ) -> Result<(usize, u64), StoreError> {
        let space = self.meta.databases[database].space;
        let mut left = limit;
        for (deadline_ms, key) in self.list(space, TAG_FIELD_DEADLINE, from_ms, limit)?.expired {
            if left == 0 {
                break;
            }
            let row = self.rows.get(&key_row(space, &key))?.unwrap_or_default();
            let stored = Stored::decode(row)?;
            let header = &stored.header;
            assert_eq!(header.fields.first_ms, deadline_ms, "the index and hash {key:?} differ");
            let hidden = hider(&self.removals, space, &key, header).is_some();
            left -= if hidden || header.gone_at(self.meta.clock_ms) {
                self.remove_gone(database, &key, header)?;
                1
            } else {
                self.delete_fields_of(database, &key, &stored, left)?
            };
        }
        // A hash may have more expired fields than were deleted, and is still the first then.
        let next_ms = self.first_ms(space, TAG_FIELD_DEADLINE, from_ms)?;
        Ok((limit - left, next_ms))
    }

    /// Deletes expired fields of one hash. That is no change.
    fn delete_fields_of(
        &mut self,
        database: usize,
        key: &[u8],
        stored: &Stored,
        limit: usize,
    ) -> Result<usize, StoreError> {
        let before = (self.database, self.version, self.changes);
        self.database = database;
        let deleted = self.collection(key, Type::Hash, Some(stored))?.forget_expired(limit)?;
        (self.database, self.version, self.changes) = before;
        Ok(deleted)
    }

    /// What an index has from a deadline on that has come, at most `limit` keys.
    fn list(&self, space: u32, tag: u8, from_ms: u64, limit: usize) -> Result<Listed, StoreError> {
        let clock_ms = self.meta.clock_ms;
        let mut listed = Listed { expired: Vec::new(), next_ms: u64::MAX };
        // Not from the first row that ever was: the store may have to step over those that are gone.
        let first = index_row(space, tag, from_ms, b"");
        let mut damage = None;
        self.rows.scan(&first, Some(&prefix(space, tag + 1)), false, &mut |row, _| {
            let mut rest = &row[PREFIX_BYTES..];
            if rest.len() < 8 {
                damage = Some(format!("deadline row of {} bytes", row.len()));
                return false;
            }
            let deadline_ms = rest.get_u64();
            if deadline_ms > clock_ms || listed.expired.len() == limit {
                listed.next_ms = deadline_ms;
                return false;
            }
            listed.expired.push((deadline_ms, Bytes::copy_from_slice(rest)));
            true
        })?;
        damage.map_or(Ok(listed), |damage| Err(StoreError::Damaged(damage)))
    }

    fn first_ms(&self, space: u32, tag: u8, from_ms: u64) -> Result<u64, StoreError> {
        Ok(self.list(space, tag, from_ms, 0)?.next_ms)
    }

    /// Adds a hash of the selected database to those that have expiring fields. `first_ms` 0: it has none.
    pub(super) fn index_fields(&mut self, first_ms: u64, key: &[u8]) {
        if first_ms == 0 {
            return;
        }
        let database = self.now();
        database.expiring_hashes += 1;
        database.earliest_ms = database.earliest_ms.min(first_ms);
        let row = index_row(database.space, TAG_FIELD_DEADLINE, first_ms, key);
        self.rows.put(&row, Bytes::new());
    }

    /// Removes a hash from those.
    pub(super) fn unindex_fields(&mut self, database: usize, first_ms: u64, key: &[u8]) {
        if first_ms == 0 {
            return;
        }
        let counts = &mut self.meta.databases[database];
        let expiring = counts.expiring_hashes;
        assert!(expiring > 0, "hash {key:?} with expiring fields in a database of {expiring}");
        counts.expiring_hashes -= 1;
        counts.forget_earliest();
        self.rows.delete(&index_row(counts.space, TAG_FIELD_DEADLINE, first_ms, key));
    }
}
