//! Reads the changes of one table in either direction.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;

use super::block::Block;
use super::file::{Listed, Section, TableFile};
use super::index::Extent;
use crate::store::disk_budget::DiskBudget;
use crate::store::engine::span::{Seek, Span};
use crate::store::portion::Portion;
use crate::store::rows::StoreError;

/// Each level has the positions that are still to be read, and the one that is being read.
pub(in crate::store::engine) struct TableCursor {
    table: Arc<TableFile>,
    span: Span,
    /// The bound at which the table's next section begins, if that must be read.
    next_section: Option<Bytes>,
    bounds: Block,
    listed: Vec<Listed>,
    blocks: Range<usize>,
    block: usize,
    decoded: Block,
    changes: Range<usize>,
    /// It is `None` for a large value, which is read only on demand.
    change: Option<usize>,
    large_value: Bytes,
    /// The offset of the last read from the table, and its bytes.
    window: (u64, Bytes),
    read_bytes: u64,
}

impl TableCursor {
    /// Returns a cursor before the first change of a span, which is not empty.
    pub fn new(table: Arc<TableFile>, span: Span) -> Result<TableCursor, StoreError> {
        let mut cursor = TableCursor {
            table,
            span,
            next_section: None,
            bounds: Block::default(),
            listed: Vec::new(),
            blocks: 0..0,
            block: 0,
            decoded: Block::default(),
            changes: 0..0,
            change: None,
            large_value: Bytes::new(),
            window: (0, Bytes::new()),
            read_bytes: 0,
        };
        cursor.load_section(None)?;
        Ok(cursor)
    }

    /// Loads the section beyond `bound`, or else the first one to read in the table.
    fn load_section(&mut self, bound: Option<Bytes>) -> Result<(), StoreError> {
        let seek = if self.span.reverse {
            Seek::Below(bound.as_deref().or(self.span.end.as_deref()))
        } else {
            Seek::From(bound.as_deref().unwrap_or(&self.span.first))
        };
        let section = self.table.section(seek)?;
        let Section { low, high, mut offset, blocks } = Section::decode(&section)?;
        let next = if self.span.reverse {
            Some(low).filter(|low| **low > self.span.first)
        } else {
            high.filter(|high| self.span.ends_above(high))
        };
        self.next_section = next.map(|bound| section.slice_ref(bound));
        self.bounds.load(section.slice_ref(blocks))?;
        self.listed.clear();
        self.listed.extend((0..self.bounds.len()).map(|at| {
            let listed = Listed::decode(offset, self.bounds.value(at));
            offset = listed.extent.end();
            listed
        }));
        self.blocks = self.bounds.count_while(|low| *low <= self.span.first).saturating_sub(1)
            ..self.bounds.count_while(|low| self.span.ends_above(low));
        Ok(())
    }

    /// Reads the current block. The read-ahead grows with the scan, so a short scan wastes little.
    /// It includes large values only once the scan has asked for one.
    fn read_block(&mut self) -> Result<Bytes, StoreError> {
        let block = self.listed[self.block].extent;
        let (window_at, window) = &self.window;
        if block.offset < *window_at || block.end() > window_at + window.len() as u64 {
            let bytes_max = self.read_bytes.min(DiskBudget::SLICE_BYTES_MIN);
            let (mut range, mut ahead) = (block.offset..block.end(), self.blocks.clone());
            while let Some(next) = self.span.take(&mut ahead).map(|at| self.listed[at])
                && (!next.is_value || !self.large_value.is_empty())
                && let next = next.extent
                && range.end - range.start + next.bytes as u64 <= bytes_max
            {
                range = range.start.min(next.offset)..range.end.max(next.end());
            }
            let extent = Extent { offset: range.start, bytes: (range.end - range.start) as usize };
            self.window = (extent.offset, self.table.parts.read_unverified(extent)?);
        }
        self.read_bytes += block.bytes as u64;
        let at = (block.offset - self.window.0) as usize;
        self.table.parts.verify(block.offset, self.window.1.slice(at..at + block.bytes))
    }

    /// Moves to the next change, and returns whether there is one. The methods below need one.
    pub fn advance(&mut self) -> Result<bool, StoreError> {
        loop {
            self.change = self.span.take(&mut self.changes);
            if self.change.is_some() {
                return Ok(true);
            } else if let Some(block) = self.span.take(&mut self.blocks) {
                self.block = block;
                if !self.listed[block].is_value {
                    let encoded = self.read_block()?;
                    self.decoded.load(encoded)?;
                    self.changes = self.decoded.count_while(|row| *row < self.span.first)
                        ..self.decoded.count_while(|row| self.span.ends_above(row));
                } else if *self.row() >= self.span.first {
                    return Ok(true);
                }
            } else if let Some(bound) = self.next_section.take() {
                self.load_section(Some(bound))?;
            } else {
                return Ok(false);
            }
        }
    }

    /// Returns the value's prefix, if that saves reading the value.
    pub fn prefix(&self) -> Option<Portion> {
        Listed::prefix(self.bounds.value(self.block))
    }

    /// Returns the row and its value, which may have to be read first.
    pub fn change(&mut self) -> Result<(&[u8], Option<&[u8]>), StoreError> {
        if let Some(change) = self.change {
            return Ok((self.row(), self.decoded.value(change)));
        }
        self.large_value = self.read_block()?;
        Ok((self.row(), Some(&self.large_value)))
    }

    pub fn row(&self) -> &[u8] {
        match self.change {
            Some(change) => self.decoded.row(change),
            None => self.bounds.row(self.block),
        }
    }

    /// Returns about the size of the row and its value, without reading anything.
    pub fn change_bytes(&self) -> u64 {
        let value_bytes = match self.change {
            Some(change) => self.decoded.value(change).map_or(0, <[u8]>::len),
            None => self.listed[self.block].extent.bytes,
        };
        (self.row().len() + value_bytes) as u64
    }
}
