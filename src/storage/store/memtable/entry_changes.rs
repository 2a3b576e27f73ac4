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

/// The state of a row before a write.
pub(in crate::store) struct Undo {
    /// The row's position among the changes.
    at: u32,
    /// The previous write, or `None` if the entry had not written the row.
    pub before: Option<Written>,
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

    /// Makes `written` the row's latest write, and returns the previous one.
    fn replace(&mut self, rows: &mut [OwnedChange], written: Written) -> Written {
        Written {
            value: std::mem::replace(&mut rows[self.at as usize].value, written.value),
            savepoint: std::mem::replace(&mut self.savepoint, written.savepoint),
        }
    }
}

impl EntryChanges {
    /// Reserves capacity for `rows` additional rows.
    pub fn reserve(&mut self, rows: usize) {
        self.rows.reserve(rows);
        self.index.reserve(rows, |it| it.of(&self.rows).key().known_hash());
    }

    /// Sets a row, and returns what is needed to undo that.
    pub fn insert(&mut self, row: &[u8], written: Written) -> Undo {
        let key = HashedKey::new(row);
        let rehash = |it: &Indexed| it.of(&self.rows).key().known_hash();
        match self.index.entry(key.known_hash(), |it| key.is(it.of(&self.rows)), rehash) {
            Entry::Occupied(occupied) => {
                let existing = occupied.into_mut();
                Undo { at: existing.at, before: Some(existing.replace(&mut self.rows, written)) }
            }
            Entry::Vacant(vacant) => {
                let changed = OwnedChange::with_key(key, written.value);
                if let Some(order) = self.order.get_mut() {
                    order.insert(SortKey::new(&changed.row));
                }
                let at = u32::try_from(self.rows.len()).expect("an entry's changes are bounded");
                vacant.insert(Indexed { at, savepoint: written.savepoint });
                self.rows.push(changed);
                Undo { at, before: None }
            }
        }
    }

    /// Returns the key of the row that `undo` belongs to.
    pub fn row_of(&self, undo: &Undo) -> &[u8] {
        &self.rows[undo.at as usize].row
    }

    /// Undoes a write. If that write added the row, no row that was added later may remain. That holds
    /// during a savepoint rollback, which undoes writes in reverse order.
    pub fn undo(&mut self, Undo { at, before }: Undo) {
        let hash = self.rows[at as usize].key().known_hash();
        let Ok(mut found) = self.index.find_entry(hash, |it| it.at == at) else {
            panic!("a changed row is not in the index")
        };
        if let Some(before) = before {
            found.get_mut().replace(&mut self.rows, before);
            return;
        }
        assert!(at as usize + 1 == self.rows.len(), "rows must be rolled back in reverse order");
        found.remove();
        if let (Some(last), Some(order)) = (self.rows.pop(), self.order.get_mut()) {
            order.remove(&last.row[..]);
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
