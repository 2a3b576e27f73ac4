//! Changes on top of read-only rows that are never stored, for trying out a write.

use std::collections::BTreeMap;
use std::ops::Bound;

use bytes::Bytes;

use super::rows::{Rows, RowsMut, StoreError};

/// A row's new value, or `None` if it was removed.
type Change = Option<Bytes>;

/// Rows that can be changed without any effect on the rows below them.
pub struct Overlay<'a> {
    below: &'a dyn Rows,
    changes: BTreeMap<Vec<u8>, Change>,
    /// Each changed row with its previous change, if it had one, oldest first.
    undo: Vec<(Vec<u8>, Option<Change>)>,
    /// The length of `undo` at each open savepoint.
    savepoints: Vec<usize>,
}

impl<'a> Overlay<'a> {
    /// Creates an overlay without changes.
    pub fn new(below: &'a dyn Rows) -> Overlay<'a> {
        Overlay { below, changes: BTreeMap::new(), undo: Vec::new(), savepoints: Vec::new() }
    }

    fn change(&mut self, row: &[u8], change: Change) {
        let previous = self.changes.insert(row.to_vec(), change);
        self.undo.push((row.to_vec(), previous));
    }
}

impl Rows for Overlay<'_> {
    fn get(&self, row: &[u8]) -> Result<Option<Bytes>, StoreError> {
        self.changes.get(row).map_or_else(|| self.below.get(row), |change| Ok(change.clone()))
    }

    fn peek_prefix(
        &self,
        row: &[u8],
        look: &mut dyn FnMut(&[u8], usize),
    ) -> Result<(), StoreError> {
        let Some(change) = self.changes.get(row) else { return self.below.peek_prefix(row, look) };
        change.iter().for_each(|value| look(value, value.len()));
        Ok(())
    }

    fn scan(
        &self,
        first: &[u8],
        end: Option<&[u8]>,
        reverse: bool,
        visit: &mut dyn FnMut(&[u8], &Bytes) -> bool,
    ) -> Result<(), StoreError> {
        if end.is_some_and(|end| end <= first) {
            return Ok(());
        }
        let bounds = (Bound::Included(first), end.map_or(Bound::Unbounded, Bound::Excluded));
        let range = self.changes.range::<[u8], _>(bounds);
        let mut set = range.filter_map(|(row, change)| Some((&row[..], change.as_ref()?)));
        let next = || if reverse { set.next_back() } else { set.next() };
        let (mut set, mut continues) = (std::iter::from_fn(next).peekable(), true);
        self.below.scan(first, end, reverse, &mut |row, value| {
            let is_earlier =
                |(it, _): &(&[u8], &Bytes)| if reverse { *it > row } else { *it < row };
            while continues && let Some((row, value)) = set.next_if(is_earlier) {
                continues = visit(row, value);
            }
            continues = continues && (self.changes.contains_key(row) || visit(row, value));
            continues
        })?;
        while continues && let Some((row, value)) = set.next() {
            continues = visit(row, value);
        }
        Ok(())
    }
}

impl RowsMut for Overlay<'_> {
    fn put(&mut self, row: &[u8], value: Bytes) {
        self.change(row, Some(value));
    }

    fn delete(&mut self, row: &[u8]) {
        self.change(row, None);
    }

    /// A retired space is never read again, so its rows can stay.
    fn retire_space(&mut self, _space: u32) {}

    fn begin_savepoint(&mut self) {
        self.savepoints.push(self.undo.len());
    }

    fn release_savepoint(&mut self) {
        self.savepoints.pop();
    }

    fn rollback_savepoint(&mut self) {
        let length = self.savepoints.pop().expect("a savepoint is open");
        for (row, previous) in self.undo.drain(length..).rev() {
            match previous {
                Some(change) => self.changes.insert(row, change),
                None => self.changes.remove(&row),
            };
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    struct Empty;

    impl Rows for Empty {
        fn get(&self, _: &[u8]) -> Result<Option<Bytes>, StoreError> {
            Ok(None)
        }

        fn scan(
            &self,
            _: &[u8],
            _: Option<&[u8]>,
            _: bool,
            _: &mut dyn FnMut(&[u8], &Bytes) -> bool,
        ) -> Result<(), StoreError> {
            Ok(())
        }
    }

    #[test]
    fn a_scan_merges_the_changes_that_were_not_rolled_back() {
        let mut below = Overlay::new(&Empty);
        [b"b", b"d", b"f"].iter().for_each(|row| below.put(*row, "0".into()));
        let mut rows = Overlay::new(&below);
        [b"a", b"d", b"g"].iter().for_each(|row| rows.put(*row, "1".into()));
        rows.delete(b"f");
        rows.begin_savepoint();
        rows.put(b"c", "2".into());
        rows.delete(b"d");
        rows.rollback_savepoint();
        for (reverse, count, expected) in
            [(false, 9, "a1b0d1g1"), (true, 9, "g1d1b0a1"), (false, 1, "a1"), (true, 2, "g1d1")]
        {
            let mut seen = Vec::new();
            let mut visit = |row: &[u8], value: &Bytes| {
                seen.extend([row, value].concat());
                seen.len() < 2 * count
            };
            rows.scan(b"", None, reverse, &mut visit).expect("the rows are in memory");
            assert_eq!(seen, expected.as_bytes());
        }
    }
}
