//! A merging scan over the memtables and the engine. The newest version of each row wins.

use std::cmp::Ordering;

use bytes::Bytes;

use super::change::Change;
use super::engine::EngineRows;
use super::engine::checksum::verify_checksum;
use super::memtable::{ChangeIterator, MemtableRef};
use super::rows::StoreError;

/// Merges several scans of changes.
struct Merged<'a> {
    /// Newest first.
    sources: Vec<ChangeIterator<'a>>,
    /// The next change of each source that has one, with the source's position. The last comes first.
    next: Vec<(Change, usize)>,
    reverse: bool,
}

impl<'a> Merged<'a> {
    fn new(sources: Vec<ChangeIterator<'a>>, reverse: bool) -> Self {
        let mut merged = Merged { sources, next: Vec::new(), reverse };
        (0..merged.sources.len()).for_each(|source| merged.advance(source));
        merged
    }

    fn order(&self, one: &[u8], other: &[u8]) -> Ordering {
        if self.reverse { other.cmp(one) } else { one.cmp(other) }
    }

    fn advance(&mut self, source: usize) {
        let Some(change) = self.sources[source].next() else { return };
        let is_later = |((row, _), other): &(Change, usize)| {
            self.order(row, &change.0).then(other.cmp(&source)).is_gt()
        };
        let at = self.next.partition_point(is_later);
        self.next.insert(at, (change, source));
    }

    /// Returns the next change, unless it comes after `row` in scan order.
    fn next_through(&mut self, row: &[u8]) -> Option<Change> {
        match self.next.last() {
            Some(((next, _), _)) if self.order(next, row).is_le() => self.next(),
            _ => None,
        }
    }
}

impl Iterator for Merged<'_> {
    type Item = Change;

    /// Returns the newest change of the next row, and skips the older ones.
    fn next(&mut self) -> Option<Self::Item> {
        let (change, newest) = self.next.pop()?;
        self.advance(newest);
        while let Some((_, older)) = self.next.pop_if(|((row, _), _)| *row == change.0) {
            self.advance(older);
        }
        Some(change)
    }
}

/// A scan's per-row callback, and whether the callback has asked to stop the scan.
struct Visitor<'a> {
    visit: &'a mut dyn FnMut(&[u8], Option<&Bytes>) -> bool,
    stopped: bool,
}

impl Visitor<'_> {
    fn call(&mut self, row: &[u8], value: Option<&Bytes>) {
        self.stopped = !(self.visit)(row, value);
    }
}

/// Scans the merged contents of `memtables` (newest first) and `engine`. Tombstones are visited
/// too, as in [`super::Rows::scan_with_removed`].
pub(super) fn scan_merged<'a>(
    memtables: impl Iterator<Item = MemtableRef<'a>>,
    engine: &dyn EngineRows,
    first: &[u8],
    end: Option<&[u8]>,
    reverse: bool,
    visit: &mut dyn FnMut(&[u8], Option<&Bytes>) -> bool,
) -> Result<(), StoreError> {
    if end.is_some_and(|end| end <= first) {
        return Ok(());
    }
    let mut merged =
        Merged::new(memtables.map(|it| it.scan(first, end, reverse)).collect(), reverse);
    let mut visitor = Visitor { visit, stopped: false };
    let mut result = Ok(());
    engine.scan(first, end, reverse, &mut |row, checksummed| {
        result = visit_through(&mut merged, row, &checksummed, &mut visitor);
        result.is_ok() && !visitor.stopped
    })?;
    result?;
    while !visitor.stopped
        && let Some((next, value)) = merged.next()
    {
        visitor.call(&next, value.as_ref());
    }
    Ok(())
}

/// Visits the memtable rows that precede `row` in scan order, and then the newest version of `row`.
/// `row` is the next row from the storage engine.
fn visit_through(
    merged: &mut Merged<'_>,
    row: &[u8],
    checksummed: &Bytes,
    visitor: &mut Visitor<'_>,
) -> Result<(), StoreError> {
    while let Some((next, value)) = merged.next_through(row) {
        visitor.call(&next, value.as_ref());
        if next == row || visitor.stopped {
            return Ok(());
        }
    }
    visitor.call(row, Some(&verify_checksum(row, checksummed)?));
    Ok(())
}
