//! The uncommitted changes of one log entry, indexed by row key.

use std::cell::OnceCell;
use std::collections::BTreeSet;

use bytes::Bytes;
use hashbrown::HashTable;
use hashbrown::hash_table::Entry;

use super::changes::{HashedKey, OwnedChange, SortKey, range_of};

/// The latest write to a row.
pub(in crate::store) struct Written {
    /// The row's new value, or `None` if the row is deleted.
    pub value: Option<Bytes>,
    /// The number of the savepoint that made the write, or 0 outside of any savepoint.
    pub savepoint: u32,
}

/// The uncommitted changes of one log entry. Few log entries scan rows, so the keys are not sorted
/// until the first scan, and are kept sorted afterwards.
#[derive(Default)]
pub(in crate::store) struct EntryChanges {
    /// The changes in insertion order, so that committing a large log entry reads memory
    /// sequentially.
    rows: Vec<OwnedChange>,
    /// Maps a key to its position in `rows`. The elements are small, so that the table stays in the
    /// CPU cache.
    index: HashTable<Indexed>,
    order: OnceCell<BTreeSet<SortKey>>,
}

struct Indexed {
    /// The position of the change in the `rows` vector.
    at: u32,
    /// See [`Written::savepoint`].
    savepoint: u32,
}

impl Indexed {
    fn of<'a>(&self, rows: &'a [OwnedChange]) -> &'a OwnedChange {
        &rows[self.at as usize]
    }
}

impl EntryChanges {
    /// Reserves capacity for `rows` additional rows.
    pub fn reserve(&mut self, rows: usize) {
        self.rows.reserve(rows);
        self.index.reserve(rows, |it| it.of(&self.rows).key().known_hash());
    }

    /// Sets a row and returns the previous write to it.
    pub fn insert(&mut self, row: &[u8], written: Written) -> Option<Written> {
        let (changed, savepoint) = (OwnedChange::new(row, written.value), written.savepoint);
        let key = changed.key();
        let rehash = |it: &Indexed| it.of(&self.rows).key().known_hash();
        match self.index.entry(key.known_hash(), |it| key.is(it.of(&self.rows)), rehash) {
            Entry::Occupied(mut occupied) => {
                let existing = occupied.get_mut();
                Some(Written {
                    value: std::mem::replace(
                        &mut self.rows[existing.at as usize].value,
                        changed.value,
                    ),
                    savepoint: std::mem::replace(&mut existing.savepoint, savepoint),
                })
            }
            Entry::Vacant(vacant) => {
                if let Some(order) = self.order.get_mut() {
                    order.insert(SortKey::new(&changed.row));
                }
                let at = u32::try_from(self.rows.len()).expect("an entry's changes are bounded");
                vacant.insert(Indexed { at, savepoint });
                self.rows.push(changed);
                None
            }
        }
    }

    /// Removes `row`, which must be the most recently added row. That holds during a savepoint
    /// rollback, which undoes writes in reverse order.
    pub fn remove_last(&mut self, row: &[u8]) {
        let key = HashedKey::new(row);
        assert!(
            self.rows.pop().is_some_and(|last| key.is(&last)),
            "rows must be rolled back in reverse order"
        );
        let found = self.index.find_entry(key.known_hash(), |it| it.at as usize == self.rows.len());
        let Ok(found) = found else { panic!("a changed row is not in the index") };
        found.remove();
        if let Some(order) = self.order.get_mut() {
            order.remove(row);
        }
    }

    pub fn get(&self, key: HashedKey) -> Option<&Option<Bytes>> {
        let found = self.index.find(key.known_hash(), |it| key.is(it.of(&self.rows)));
        found.map(|it| &it.of(&self.rows).value)
    }

    /// Returns the rows with `first <= row < end` in ascending order.
    pub fn range<'a>(
        &'a self,
        first: &[u8],
        end: Option<&[u8]>,
    ) -> impl DoubleEndedIterator<Item = (&'a [u8], &'a Option<Bytes>)> + 'a {
        let all = || self.rows.iter().map(|changed| SortKey::new(&changed.row)).collect();
        range_of(|key| self.get(key), self.order.get_or_init(all), first, end)
    }

    pub fn into_rows(self) -> Vec<OwnedChange> {
        self.rows
    }
}
