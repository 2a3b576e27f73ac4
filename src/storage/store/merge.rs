//! A merging scan over the memtables and the engine. The newest version of each row wins.

use std::cmp::Ordering;

use bytes::Bytes;

use super::change::Change;
use super::engine::checksum::verify_portion;
use super::local_rows::LOCAL_FIRST;
use super::memtable::ChangeIterator;
use super::portion::{Portion, VisitPortion};
use super::rows::StoreError;

/// The rows with `first <= row < end`, and the direction in which they are read.
#[derive(Clone, Copy)]
pub(super) struct Range<'a> {
    pub first: &'a [u8],
    pub end: &'a [u8],
    pub reverse: bool,
}

impl<'a> Range<'a> {
    /// Returns a range without the store's internal rows.
    pub fn of(first: &'a [u8], end: Option<&'a [u8]>, reverse: bool) -> Range<'a> {
        Range { first, end: end.map_or(&LOCAL_FIRST, |end| end.min(&LOCAL_FIRST)), reverse }
    }

    pub fn is_empty(self) -> bool {
        self.end <= self.first
    }
}

/// Wraps a visitor of whole values so that it skips tombstones.
pub(super) fn values_only(
    visit: &mut dyn FnMut(&[u8], &Bytes) -> bool,
) -> impl FnMut(&[u8], Option<&Portion>) -> bool {
    |row, value| value.is_none_or(|value| visit(row, &value.bytes))
}

/// Merges several scans of changes.
pub(super) struct Merged<'a> {
    /// Newest first.
    sources: Vec<ChangeIterator<'a>>,
    /// The next change of each source that has one, with the source's position. The last comes first.
    next: Vec<(Change, usize)>,
    reverse: bool,
}

impl<'a> Merged<'a> {
    pub fn new(sources: Vec<ChangeIterator<'a>>, reverse: bool) -> Self {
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

impl Merged<'_> {
    /// Visits these changes together with the rows that `scan_engine` passes to its argument. Tombstones
    /// are visited too, as in [`super::Rows::scan_with_removed`].
    pub fn visit_above(
        mut self,
        scan_engine: impl FnOnce(
            &mut dyn FnMut(&[u8], Option<Portion>) -> bool,
        ) -> Result<(), StoreError>,
        visit: &mut VisitPortion,
    ) -> Result<(), StoreError> {
        let mut continues = Ok(true);
        scan_engine(&mut |row, stored| {
            continues = self.visit_through(row, stored.as_ref(), visit);
            matches!(continues, Ok(true))
        })?;
        if continues? {
            self.all(|(row, value)| visit(&row, value.map(Portion::whole).as_ref()));
        }
        Ok(())
    }

    /// Visits the changes that precede the engine's next `row`, and then the newest version of that
    /// row. Returns whether the scan continues.
    fn visit_through(
        &mut self,
        row: &[u8],
        stored: Option<&Portion>,
        visit: &mut VisitPortion,
    ) -> Result<bool, StoreError> {
        while let Some((next, value)) = self.next_through(row) {
            let continues = visit(&next, value.map(Portion::whole).as_ref());
            if next == row || !continues {
                return Ok(continues);
            }
        }
        Ok(visit(row, stored.map(|stored| verify_portion(row, stored)).transpose()?.as_ref()))
    }
}
