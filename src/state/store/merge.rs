//! A merging scan over the memtables and the engine. The newest version of each row wins.

use std::mem;

use bytes::Bytes;

use super::change::Change;
use super::engine::EngineRows;
use super::engine::checksum::verify_checksum;
use super::memtable::{ChangeIterator, MemtableRef};
use super::rows::StoreError;

struct Source<'a> {
    next: Option<Change>,
    rest: ChangeIterator<'a>,
}

impl Source<'_> {
    fn advance(&mut self) -> Result<Option<Change>, StoreError> {
        Ok(mem::replace(&mut self.next, self.rest.next().transpose()?))
    }
}

/// Merges the scans of several memtables.
struct Merged<'a> {
    /// The sources of the rows to merge, newest first.
    sources: Vec<Source<'a>>,
    reverse: bool,
}

impl<'a> Merged<'a> {
    fn new(
        memtables: impl Iterator<Item = MemtableRef<'a>>,
        first: &[u8],
        end: Option<&[u8]>,
        reverse: bool,
    ) -> Result<Self, StoreError> {
        let mut sources = Vec::new();
        for memtable in memtables {
            let mut rest = memtable.scan(first, end, reverse);
            if let Some(next) = rest.next() {
                sources.push(Source { next: Some(next?), rest });
            }
        }
        Ok(Merged { sources, reverse })
    }

    /// Returns the next row without consuming it, and the newest source that has it.
    fn peek(&self) -> Option<(usize, &[u8])> {
        let sources = self.sources.iter().enumerate();
        let rows = sources.filter_map(|(at, source)| Some((at, &source.next.as_ref()?.0[..])));
        // Of equal rows, `min_by` returns the first.
        rows.min_by(
            |(_, one), (_, other)| if self.reverse { other.cmp(one) } else { one.cmp(other) },
        )
    }

    /// Consumes the next row of the source that [`Merged::peek`] returned, and its older versions.
    fn take(&mut self, newest: usize) -> Result<Change, StoreError> {
        let change = self.sources[newest].advance()?.expect("the source has a next row");
        for older in &mut self.sources[newest + 1..] {
            if older.next.as_ref().is_some_and(|(row, _)| *row == change.0) {
                older.advance()?;
            }
        }
        Ok(change)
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
    let mut merged = Merged::new(memtables, first, end, reverse)?;
    let mut visitor = Visitor { visit, stopped: false };
    let mut result = Ok(());
    engine.scan(first, end, reverse, &mut |row, checksummed| {
        result = visit_through(&mut merged, row, &checksummed, &mut visitor);
        result.is_ok() && !visitor.stopped
    })?;
    result?;
    while !visitor.stopped
        && let Some((source, _)) = merged.peek()
    {
        let (next, value) = merged.take(source)?;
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
    while let Some((source, next)) = merged.peek() {
        let order = next.cmp(row);
        if order.is_ne() && order.is_lt() == merged.reverse {
            break;
        }
        let (next, value) = merged.take(source)?;
        visitor.call(&next, value.as_ref());
        if order.is_eq() || visitor.stopped {
            return Ok(());
        }
    }
    visitor.call(row, Some(&verify_checksum(row, checksummed)?));
    Ok(())
}
