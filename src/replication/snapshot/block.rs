//! The uncompressed rows of one block, or of a part of it.

use std::ops::Range;

use bytes::{Buf, Bytes};

use super::SnapshotError;
use super::format::{Fields, damaged};

/// Complete rows in ascending order. A row's *place* is its position among them.
pub(super) struct Block {
    pub raw: Bytes,
    /// The offset of each row's two lengths. No block reaches 4 GiB.
    starts: Vec<u32>,
}

impl Block {
    pub fn parse(raw: Vec<u8>) -> Result<Block, SnapshotError> {
        let (mut fields, mut last, mut starts) = (Fields(&raw), None, Vec::with_capacity(32));
        while !fields.0.is_empty() {
            starts.push((raw.len() - fields.0.len()) as u32);
            let (row_bytes, value_bytes) = (fields.u32()? as usize, fields.u32()? as usize);
            let row = fields.take(row_bytes)?;
            fields.take(value_bytes)?;
            if last.replace(row).is_some_and(|last| last >= row) {
                return damaged("the rows are not in ascending order");
            }
        }
        Ok(Block { raw: raw.into(), starts })
    }

    pub fn rows(&self) -> usize {
        self.starts.len()
    }

    /// Returns the offset in [`Block::raw`] at which the rows from `place` on begin.
    pub fn start(&self, place: usize) -> usize {
        self.starts.get(place).map_or(self.raw.len(), |start| *start as usize)
    }

    pub fn row(&self, place: usize) -> &[u8] {
        self.row_at(self.starts[place])
    }

    pub fn value(&self, place: usize) -> Bytes {
        let (end, value_bytes) =
            (self.start(place + 1), (&self.raw[self.start(place) + 4..]).get_u32_le());
        self.raw.slice(end - value_bytes as usize..end)
    }

    pub fn find(&self, row: &[u8]) -> Option<usize> {
        self.starts.binary_search_by(|start| self.row_at(*start).cmp(row)).ok()
    }

    /// Returns the places of the rows with `first <= row < end`.
    pub fn places(&self, first: &[u8], end: Option<&[u8]>) -> Range<usize> {
        let before = |bound: &[u8]| self.starts.partition_point(|it| self.row_at(*it) < bound);
        before(first)..end.map_or(self.rows(), before)
    }

    pub fn memory_bytes(&self) -> usize {
        self.raw.len() + self.starts.capacity() * size_of::<u32>()
    }

    fn row_at(&self, start: u32) -> &[u8] {
        let mut rest = &self.raw[start as usize..];
        let (row_bytes, _) = (rest.get_u32_le(), rest.get_u32_le());
        &rest[..row_bytes as usize]
    }
}
