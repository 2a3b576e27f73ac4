//! A merging scan over the memtables and the engine. The newest version of each row wins.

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

    /// Returns the next row key without consuming it.
    fn peek(&self) -> Option<Bytes> {
        let rows = self.sources.iter().filter_map(|source| Some(&source.next.as_ref()?.0));
        if self.reverse { rows.max() } else { rows.min() }.cloned()
    }

    /// Consumes `row`, which [`Merged::peek`] returned, from every memtable and returns its newest
    /// value.
    fn take(&mut self, row: &Bytes) -> Result<Option<Bytes>, StoreError> {
        let mut newest = None;
        for source in &mut self.sources {
            if let Some((_, value)) = source.next.take_if(|(next, _)| next == row) {
                newest = newest.or(Some(value));
                source.next = source.rest.next().transpose()?;
            }
        }
        Ok(newest.flatten())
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
        && let Some(next) = merged.peek()
    {
        let value = merged.take(&next)?;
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
    while let Some(next) = merged.peek() {
        let same = next[..] == *row;
        if !same && (next[..] < *row) == merged.reverse {
            break;
        }
        let value = merged.take(&next)?;
        visitor.call(&next, value.as_ref());
        if same || visitor.stopped {
            return Ok(());
        }
    }
    visitor.call(row, Some(&verify_checksum(row, checksummed)?));
    Ok(())
}
