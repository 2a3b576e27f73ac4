//! Verifies a snapshot file while it arrives, for a receiver that cannot read the file back.
//!
//! The footer comes last, so the end of the blocks is not known in advance. They end where the next
//! bytes are no valid block. The index of the blocks so far must follow there, and then the footer.

use super::format::{
    BLOCK_HEADER_BYTES, FOOTER_BYTES_MAX, Fields, HEADER_BYTES, TAIL_BYTES, check_header, damaged,
    decode_footer, decode_tail,
};
use super::reader::{stored_size, unpack_block};
use super::{SnapshotError, SnapshotFooter};

/// Is called with each row and its value.
pub type VisitRow<'a> = &'a mut dyn FnMut(&[u8], &[u8]);

/// Checks what [`super::SnapshotReader::verify`] checks. It holds one block and the index.
#[derive(Default)]
pub struct IncomingSnapshot {
    file_bytes: u64,
    /// The bytes that have arrived from `offset` on.
    pending: Vec<u8>,
    offset: u64,
    /// The index that the blocks so far must have.
    index: Vec<u8>,
    last_row: Option<Vec<u8>>,
    rows: u64,
    bytes: u64,
    hasher: blake3::Hasher,
}

impl IncomingSnapshot {
    /// Expects a file of this size.
    pub fn new(file_bytes: u64) -> IncomingSnapshot {
        IncomingSnapshot { file_bytes, ..IncomingSnapshot::default() }
    }

    /// Takes the next bytes of the file, and passes the rows of each complete block to `visit`.
    pub fn push(&mut self, bytes: &[u8], visit: VisitRow) -> Result<(), SnapshotError> {
        let mut pending = std::mem::take(&mut self.pending);
        pending.extend_from_slice(bytes);
        if self.offset + pending.len() as u64 > self.file_bytes {
            return damaged("the file is longer than announced");
        }
        let mut used = 0;
        while let count @ 1.. = self.take_part(&pending[used..], visit)? {
            used += count;
            self.offset += count as u64;
        }
        pending.drain(..used);
        self.pending = pending;
        Ok(())
    }

    /// Takes the header or a block from the start of `bytes`, and returns its size. Returns 0 if it
    /// is incomplete, or if the blocks have ended.
    fn take_part(&mut self, bytes: &[u8], visit: VisitRow) -> Result<usize, SnapshotError> {
        if self.offset == 0 {
            let Some(header) = bytes.first_chunk() else { return Ok(0) };
            return check_header(header).map(|()| HEADER_BYTES);
        }
        let Some((header, rest)) = bytes.split_first_chunk() else { return Ok(0) };
        let left = self.file_bytes - self.offset;
        let block = stored_size(header, left - BLOCK_HEADER_BYTES as u64, self.offset);
        let block = match block.map(|size| rest.get(..size)) {
            Ok(None) => return Ok(0),
            Ok(Some(stored)) => unpack_block(header, stored, self.offset).map(|it| (it, stored)),
            Err(error) => Err(error),
        };
        match block {
            Ok((raw, stored)) => {
                self.add_block(&raw, visit).map(|()| BLOCK_HEADER_BYTES + stored.len())
            }
            Err(_) if left <= (self.index.len() + FOOTER_BYTES_MAX + TAIL_BYTES) as u64 => Ok(0),
            Err(error) => Err(error),
        }
    }

    fn add_block(&mut self, raw: &[u8], visit: VisitRow) -> Result<(), SnapshotError> {
        let before = self.last_row.take();
        let (mut fields, mut first, mut last, mut count) =
            (Fields(raw), None, before.as_deref(), 0);
        while !fields.0.is_empty() {
            let (row_bytes, value_bytes) = (fields.u32()? as usize, fields.u32()? as usize);
            let (row, value) = (fields.take(row_bytes)?, fields.take(value_bytes)?);
            if last.replace(row).is_some_and(|last| last >= row) {
                return damaged("the rows are not in ascending order");
            }
            first.get_or_insert(row);
            count += 1;
            self.bytes += (row_bytes + value_bytes) as u64;
            visit(row, value);
        }
        let first = first.unwrap_or_default();
        self.index.extend_from_slice(&self.offset.to_le_bytes());
        self.index.extend_from_slice(&u32::to_le_bytes(count));
        self.index.extend_from_slice(&(first.len() as u32).to_le_bytes());
        self.index.extend_from_slice(first);
        (self.last_row, self.rows) = (last.map(<[u8]>::to_vec), self.rows + u64::from(count));
        self.hasher.update(raw);
        Ok(())
    }

    /// Checks the end of the file, and returns its footer.
    pub fn finish(self) -> Result<SnapshotFooter, SnapshotError> {
        let rest = self.pending.strip_prefix(&self.index[..]).filter(|_| self.offset > 0);
        let Some((footer, tail)) = rest.and_then(<[u8]>::split_last_chunk) else {
            return damaged(format!("neither a block nor the index is at offset {}", self.offset));
        };
        let (footer_bytes, checksum) = decode_tail(tail)?;
        if footer_bytes != footer.len() {
            return damaged("the index does not end where the footer starts");
        }
        let footer = decode_footer(footer, checksum)?;
        let index = (self.offset, self.index.len() as u64, crc32c::crc32c(&self.index));
        if (footer.index_offset, footer.index_bytes, footer.index_checksum) != index {
            return damaged("the index does not match the footer");
        }
        if (footer.rows, footer.bytes) != (self.rows, self.bytes)
            || footer.hash != *self.hasher.finalize().as_bytes()
        {
            return damaged("the rows do not match the footer");
        }
        Ok(footer)
    }
}
