//! A table: an immutable file of sorted changes.
//!
//! The file has four kinds of part, in this order, and each part ends with a checksum:
//! 1. The blocks. A large value is a block by itself, without any encoding.
//! 2. One [`Section`] for every few dozen blocks, which lists them.
//! 3. The pages of the [`filter`].
//! 4. The [`Summary`], which lists the sections. A start reads only this part, and gives it to sled.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::block::{malformed, take_varint, visit_through};
use super::filter::{self, Probe, RowHash};
use super::index::{self, Extent};
use super::parts::{CHECKSUM_BYTES, PartReader};
use crate::store::engine::span::Seek;
use crate::store::portion::{LARGE_VALUE_BYTES, Part, Portion};
use crate::store::rows::StoreError;

/// What the manifest records about a table.
#[derive(Serialize, Deserialize)]
pub(super) struct Layout {
    pub filter_offset: u64,
    /// The size of the filter without the checksums of its pages.
    pub filter_bytes: usize,
    pub summary: Extent,
    /// A checksum of the parts' checksums. It tells the table from another store's with its number.
    pub identity: u32,
}

#[derive(Serialize, Deserialize)]
pub(super) struct Summary {
    pub identity: u32,
    /// The upper bound and the position of each section.
    pub sections: Vec<(Option<Bytes>, Extent)>,
}

/// The list of the blocks that hold a table's rows with `low <= row < high`.
#[derive(Serialize, Deserialize)]
pub(super) struct Section<'a> {
    pub low: &'a [u8],
    pub high: Option<&'a [u8]>,
    /// The offset of the first block. The others follow it without a gap.
    pub offset: u64,
    /// A block whose rows are the lower bounds of the blocks. See [`Listed`] for its values.
    pub blocks: &'a [u8],
}

impl Section<'_> {
    pub fn decode(bytes: &[u8]) -> Result<Section<'_>, StoreError> {
        postcard::from_bytes(bytes).map_err(|_| malformed())
    }
}

/// A block as its section lists it: a varint with twice its size, plus one if it is a large value.
/// The prefix of that value may follow.
#[derive(Clone, Copy, Default)]
pub(super) struct Listed {
    pub extent: Extent,
    /// The block is the value of the row that equals its lower bound.
    pub is_value: bool,
}

impl Listed {
    /// Decodes the block at `offset`. A malformed one is empty, and so fails its checksum.
    pub fn decode(offset: u64, value: Option<&[u8]>) -> Listed {
        let number = take_varint(&mut value.unwrap_or_default()).unwrap_or(0);
        Listed { extent: Extent { offset, bytes: number / 2 }, is_value: number % 2 == 1 }
    }

    /// Returns the prefix of the large value that is listed as `value`, if it has one.
    pub fn prefix(value: Option<&[u8]>) -> Option<Portion> {
        let mut rest = value?;
        let length = (take_varint(&mut rest)? / 2).checked_sub(CHECKSUM_BYTES)?;
        (!rest.is_empty()).then(|| Portion { bytes: Bytes::copy_from_slice(rest), length })
    }
}

pub(in crate::store::engine) struct TableFile {
    pub(super) parts: PartReader,
    layout: Layout,
}

impl TableFile {
    /// Opens a table with its encoded [`Layout`], and adds its sections to the index.
    pub(super) fn open(parts: PartReader, layout: &[u8]) -> Result<TableFile, StoreError> {
        let layout: Layout = postcard::from_bytes(layout).map_err(|_| malformed())?;
        let summary = parts.read(layout.summary)?;
        let summary: Summary = postcard::from_bytes(&summary).map_err(|_| malformed())?;
        if summary.identity != layout.identity {
            return Err(parts.damaged("is not the table that the manifest lists"));
        }
        parts.shared.index.insert(parts.number, &summary.sections)?;
        Ok(TableFile { parts, layout })
    }

    pub fn file_bytes(&self) -> u64 {
        self.layout.summary.end()
    }

    /// Removes a table whose file is gone from the index and the caches.
    pub fn forget(&self) -> Result<(), StoreError> {
        let pages =
            (0..self.layout.filter_bytes).step_by(filter::PAGE_BYTES).map(|at| self.page_with(at));
        self.parts.evict(pages.chain(self.parts.shared.index.remove(self.parts.number)?));
        Ok(())
    }

    /// Returns the page that holds the filter's byte `at`.
    fn page_with(&self, at: usize) -> Extent {
        let page = at / filter::PAGE_BYTES;
        let bytes = (self.layout.filter_bytes - page * filter::PAGE_BYTES).min(filter::PAGE_BYTES);
        let offset =
            self.layout.filter_offset + (page * (filter::PAGE_BYTES + CHECKSUM_BYTES)) as u64;
        Extent { offset, bytes: bytes + CHECKSUM_BYTES }
    }

    /// Returns `false` only if the table has no change for the row.
    pub fn may_hold(&self, probe: Probe) -> Result<bool, StoreError> {
        let row = RowHash(probe.hash);
        let at = row.line_at(self.layout.filter_bytes);
        let page = self.parts.read_cached(self.page_with(at))?;
        Ok(row.is_in(page.get(at % filter::PAGE_BYTES..).ok_or_else(malformed)?))
    }

    /// Returns the encoded section that covers a position.
    pub(super) fn section(&self, seek: Seek) -> Result<Bytes, StoreError> {
        let candidates = self.parts.shared.index.find(self.parts.number, seek)?;
        let mut left = &candidates[..];
        while let Some(middle) = left.get(left.len() / 2) {
            let bytes = self.parts.read_cached(*middle)?;
            let Section { low, high, .. } = Section::decode(&bytes)?;
            left = if !seek.reaches(low) {
                &left[..left.len() / 2]
            } else if high.is_some_and(|high| seek.reaches(high)) {
                &left[left.len() / 2 + 1..]
            } else {
                return Ok(bytes);
            };
        }
        Err(index::failed(&"it has returned the wrong sections"))
    }

    /// Looks up a row. Returns `None` if the table lacks it, and `Some(None)` for a tombstone.
    pub fn get(&self, probe: Probe, part: Part) -> Result<Option<Option<Portion>>, StoreError> {
        if !self.may_hold(probe)? {
            return Ok(None);
        }
        let row = probe.row;
        let section = self.section(Seek::From(row))?;
        let Section { mut offset, blocks, .. } = Section::decode(&section)?;
        let (mut found, mut listing) = (None, None);
        let is_bound = visit_through(blocks, row, |value| {
            offset = found.insert(Listed::decode(offset, value)).extent.end();
            listing = value;
        })?;
        let Some(listed) = found.filter(|listed| is_bound || !listed.is_value) else {
            return Ok(None);
        };
        if part == Part::Prefix
            && let Some(prefix) = Listed::prefix(listing)
        {
            return Ok(Some(Some(prefix)));
        }
        if part == Part::WholeUnlessLarge
            && listed.is_value
            && listed.extent.bytes > LARGE_VALUE_BYTES
        {
            let length = listed.extent.bytes - CHECKSUM_BYTES;
            return Ok(Some(Some(Portion { bytes: Bytes::new(), length })));
        }
        let block = self.parts.read(listed.extent)?;
        if listed.is_value {
            return Ok(Some(Some(Portion::whole(block))));
        }
        let mut last = None;
        let is_present = visit_through(&block, row, |value| last = value)?;
        // A slice would keep the whole block in memory.
        Ok(is_present.then(|| last.map(Bytes::copy_from_slice).map(Portion::whole)))
    }
}
