//! What one entry changed, by key.

use std::cell::OnceCell;
use std::collections::BTreeSet;

use bytes::Bytes;
use hashbrown::HashTable;
use hashbrown::hash_table::Entry;

use super::changes::{Changed, InOrder, Sought, range_of};

/// What became of a row.
pub(in crate::store) struct Written {
    /// `None`: it was removed.
    pub value: Option<Bytes>,
    /// In which part of the entry.
    pub part: u32,
}

/// The changes of one entry. Hardly any is scanned; one that is gets its order then, and keeps it.
#[derive(Default)]
pub(in crate::store) struct EntryChanges {
    /// As they came, so that a large entry passes through memory in order.
    rows: Vec<Changed>,
    /// Small, so that it stays in the processor's caches.
    index: HashTable<Indexed>,
    order: OnceCell<BTreeSet<InOrder>>,
}

struct Indexed {
    /// Offset in `rows`.
    at: u32,
    /// See [`Written::part`].
    part: u32,
}

impl Indexed {
    fn of<'a>(&self, rows: &'a [Changed]) -> &'a Changed {
        &rows[self.at as usize]
    }
}

impl EntryChanges {
    /// Makes room for so many more rows.
    pub fn reserve(&mut self, rows: usize) {
        self.rows.reserve(rows);
        self.index.reserve(rows, |it| it.of(&self.rows).sought().known_hash());
    }

    /// Sets a row; returns what was there.
    pub fn insert(&mut self, row: &[u8], written: Written) -> Option<Written> {
        let (changed, part) = (Changed::new(row, written.value), written.part);
        let sought = changed.sought();
        let rehash = |it: &Indexed| it.of(&self.rows).sought().known_hash();
        match self.index.entry(sought.known_hash(), |it| sought.is(it.of(&self.rows)), rehash) {
            Entry::Occupied(mut occupied) => {
                let there = occupied.get_mut();
                Some(Written {
                    value: std::mem::replace(
                        &mut self.rows[there.at as usize].value,
                        changed.value,
                    ),
                    part: std::mem::replace(&mut there.part, part),
                })
            }
            Entry::Vacant(vacant) => {
                if let Some(order) = self.order.get_mut() {
                    order.insert(InOrder::new(&changed.row));
                }
                let at = u32::try_from(self.rows.len()).expect("an entry's changes are bounded");
                vacant.insert(Indexed { at, part });
                self.rows.push(changed);
                None
            }
        }
    }

    /// Forgets the row that was added last: parts are undone backwards.
    pub fn remove_last(&mut self, row: &[u8]) {
        let sought = Sought::new(row);
        assert!(self.rows.pop().is_some_and(|last| sought.is(&last)), "undone out of order");
        let found =
            self.index.find_entry(sought.known_hash(), |it| it.at as usize == self.rows.len());
        let Ok(found) = found else { panic!("a changed row is not in the index") };
        found.remove();
        if let Some(order) = self.order.get_mut() {
            order.remove(row);
        }
    }

    pub fn get(&self, sought: Sought) -> Option<&Option<Bytes>> {
        let found = self.index.find(sought.known_hash(), |it| sought.is(it.of(&self.rows)));
        found.map(|it| &it.of(&self.rows).value)
    }

    /// Rows with `first <= row < end`, ascending.
    pub fn range<'a>(
        &'a self,
        first: &[u8],
        end: Option<&[u8]>,
    ) -> impl DoubleEndedIterator<Item = (&'a [u8], &'a Option<Bytes>)> + 'a {
        let all = || self.rows.iter().map(|changed| InOrder::new(&changed.row)).collect();
        range_of(|sought| self.get(sought), self.order.get_or_init(all), first, end)
    }

    pub fn into_rows(self) -> Vec<Changed> {
        self.rows
    }
}
