//! Reads and verifies snapshot files.

use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt;

use bytes::{Buf, Bytes};

use super::format::{
    BLOCK_BYTES, BLOCK_HEADER_BYTES, Fields, HEADER_BYTES, TAIL_BYTES, block_checksum,
    check_header, damaged, decode_footer, decode_tail,
};
use super::{ROW_BYTES_MAX, SnapshotError, SnapshotFooter};

/// The size of the two lengths that precede a row and its value.
const LENGTHS_BYTES: usize = 8;
/// The largest uncompressed size of a block.
const RAW_BYTES_MAX: usize = BLOCK_BYTES + ROW_BYTES_MAX + LENGTHS_BYTES;

/// An immutable file.
pub trait ReadAt {
    /// Reads at `offset`. Returns the number of bytes read, which is 0 only at the end of the file.
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize>;
    /// Returns the size of the file.
    fn length(&self) -> io::Result<u64>;
}

impl ReadAt for File {
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        FileExt::read_at(self, buffer, offset)
    }

    fn length(&self) -> io::Result<u64> {
        Ok(self.metadata()?.len())
    }
}

impl ReadAt for Vec<u8> {
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        let rest = usize::try_from(offset).ok().and_then(|start| self.get(start..));
        let rest = rest.unwrap_or_default();
        let count = rest.len().min(buffer.len());
        buffer[..count].copy_from_slice(&rest[..count]);
        Ok(count)
    }

    fn length(&self) -> io::Result<u64> {
        Ok(self.len() as u64)
    }
}

pub(super) fn read_exact(
    file: &impl ReadAt,
    buffer: &mut [u8],
    offset: u64,
) -> Result<(), SnapshotError> {
    let mut done = 0;
    while done < buffer.len() {
        match file.read_at(&mut buffer[done..], offset + done as u64) {
            Ok(0) => return damaged("the file is truncated"),
            Ok(count) => done += count,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(error.into()),
        }
    }
    Ok(())
}

/// An open snapshot with a verified footer. Its blocks are verified as they are read.
#[derive(Debug)]
pub struct SnapshotReader<F> {
    pub(super) file: F,
    footer: SnapshotFooter,
}

impl<F: ReadAt> SnapshotReader<F> {
    /// Opens a snapshot and verifies its header and footer.
    pub fn open(file: F) -> Result<Self, SnapshotError> {
        let length = file.length()?;
        let Some(after_header) = length.checked_sub((HEADER_BYTES + TAIL_BYTES) as u64) else {
            return damaged(format!("the file is too small: {length} bytes"));
        };
        let mut header = [0; HEADER_BYTES];
        read_exact(&file, &mut header, 0)?;
        check_header(&header)?;
        let mut tail = [0; TAIL_BYTES];
        read_exact(&file, &mut tail, length - TAIL_BYTES as u64)?;
        let (footer_bytes, checksum) = decode_tail(&tail)?;
        if footer_bytes as u64 > after_header {
            return damaged("the footer is longer than the file");
        }
        let footer_offset = length - (TAIL_BYTES + footer_bytes) as u64;
        let mut bytes = vec![0; footer_bytes];
        read_exact(&file, &mut bytes, footer_offset)?;
        let footer = decode_footer(&bytes, checksum)?;
        let index_end = footer.index_offset.checked_add(footer.index_bytes);
        if footer.index_offset < HEADER_BYTES as u64 || index_end != Some(footer_offset) {
            return damaged("the index does not end where the footer starts");
        }
        Ok(SnapshotReader { file, footer })
    }

    /// Returns the footer.
    pub fn footer(&self) -> &SnapshotFooter {
        &self.footer
    }

    /// Returns all rows in ascending order. The iterator ends after an error.
    pub fn rows(&self) -> SnapshotRows<'_, F> {
        self.rows_at(HEADER_BYTES as u64, self.footer.rows)
    }

    /// Returns the rows from `first` on, in ascending order. It reads the block index to find them.
    pub fn rows_from(&self, first: &[u8]) -> Result<SnapshotRows<'_, F>, SnapshotError> {
        let index = self.read_index()?;
        // Only the last block that starts at or before `first` can contain it.
        let mut start = (HEADER_BYTES as u64, 0);
        let mut rows = 0;
        let mut fields = Fields(&index);
        while !fields.0.is_empty() {
            let (offset, block_rows, block_first) = index_entry(&mut fields)?;
            if block_first > first {
                break;
            }
            start = (offset, rows);
            rows += u64::from(block_rows);
        }
        let Some(left) = self.footer.rows.checked_sub(start.1) else {
            return damaged("the index counts more rows than the footer");
        };
        let mut found = self.rows_at(start.0, left);
        found.skip_before = Some(Bytes::copy_from_slice(first));
        Ok(found)
    }

    fn rows_at(&self, offset: u64, left: u64) -> SnapshotRows<'_, F> {
        SnapshotRows {
            snapshot: self,
            offset,
            block: Bytes::new(),
            last: None,
            rows_left: Some(left),
            skip_before: None,
        }
    }

    pub(super) fn read_index(&self) -> Result<Vec<u8>, SnapshotError> {
        // `open` has checked that the index is within the file, which bounds this allocation.
        let Ok(index_bytes) = usize::try_from(self.footer.index_bytes) else {
            return damaged("the index is too large for memory");
        };
        let mut index = vec![0; index_bytes];
        read_exact(&self.file, &mut index, self.footer.index_offset)?;
        if crc32c::crc32c(&index) != self.footer.index_checksum {
            return damaged("the index fails its checksum");
        }
        Ok(index)
    }

    /// Reads the whole file and verifies every checksum, the row order, the totals, the index and
    /// the hash.
    pub fn verify(&self) -> Result<(), SnapshotError> {
        self.verify_blocks(&mut |_| true)
    }

    /// Like [`SnapshotReader::verify`], and passes each row and value to `visit` meanwhile. If that returns
    /// false, the rest of the file is not verified.
    pub fn verify_rows(
        &self,
        visit: &mut dyn FnMut(Bytes, Bytes) -> bool,
    ) -> Result<(), SnapshotError> {
        self.verify_blocks(&mut |raw| {
            let mut block = Bytes::from(raw);
            std::iter::from_fn(|| (!block.is_empty()).then(|| split_row(&mut block)))
                .all(|(row, value)| visit(row, value))
        })
    }

    fn verify_blocks(&self, visit: &mut dyn FnMut(Vec<u8>) -> bool) -> Result<(), SnapshotError> {
        let index = self.read_index()?;
        let (mut entries, mut hasher, mut bytes) = (Fields(&index), blake3::Hasher::new(), 0);
        let mut rows = self.rows();
        while let Some(block) = rows.next_block()? {
            let (offset, count, first) = index_entry(&mut entries)?;
            if (offset, count, first) != (block.offset, block.count, &block.raw[block.first]) {
                return damaged("the index does not match the blocks");
            }
            // A block contains nothing but rows.
            hasher.update(&block.raw);
            bytes += (block.raw.len() - count as usize * LENGTHS_BYTES) as u64;
            if !visit(block.raw) {
                return Ok(());
            }
        }
        if !entries.0.is_empty() {
            return damaged("the index lists blocks that do not exist");
        }
        if bytes != self.footer.bytes {
            return damaged(format!(
                "the rows have {bytes} bytes instead of {}",
                self.footer.bytes
            ));
        }
        if *hasher.finalize().as_bytes() != self.footer.hash {
            return damaged("the rows do not match the footer's hash");
        }
        Ok(())
    }
}

/// Takes the first row and its value off a block that has been checked.
fn split_row(block: &mut Bytes) -> (Bytes, Bytes) {
    let (row_bytes, value_bytes) = (block.get_u32_le(), block.get_u32_le());
    (block.split_to(row_bytes as usize), block.split_to(value_bytes as usize))
}

/// Decodes the next index entry: the block's offset, its number of rows and its first row.
pub(super) fn index_entry<'a>(
    fields: &mut Fields<'a>,
) -> Result<(u64, u32, &'a [u8]), SnapshotError> {
    let (offset, rows, first_bytes) = (fields.u64()?, fields.u32()?, fields.u32()? as usize);
    Ok((offset, rows, fields.take(first_bytes)?))
}

/// An iterator over a snapshot's rows in ascending order. It keeps one block in memory.
pub struct SnapshotRows<'a, F> {
    snapshot: &'a SnapshotReader<F>,
    /// The offset of the next block.
    offset: u64,
    /// The unread part of the current block, whose rows have been checked.
    block: Bytes,
    /// The last row of the blocks so far.
    last: Option<Vec<u8>>,
    /// The number of rows that the unread blocks must have; `None` once the iterator has ended.
    rows_left: Option<u64>,
    skip_before: Option<Bytes>,
}

/// An uncompressed block whose rows are complete and ascending.
struct CheckedBlock {
    offset: u64,
    raw: Vec<u8>,
    count: u32,
    /// The byte range of the first row's key in `raw`.
    first: Range<usize>,
}

impl<F: ReadAt> SnapshotRows<'_, F> {
    fn next_row(&mut self) -> Result<Option<(Bytes, Bytes)>, SnapshotError> {
        if self.block.is_empty() {
            let Some(block) = self.next_block()? else { return Ok(None) };
            self.block = block.raw.into();
        }
        Ok(Some(split_row(&mut self.block)))
    }

    /// Reads and checks the next block. Returns `None` after the last one.
    fn next_block(&mut self) -> Result<Option<CheckedBlock>, SnapshotError> {
        let (offset, left) = (self.offset, self.rows_left.unwrap_or(0));
        if offset == self.snapshot.footer.index_offset {
            return if left == 0 { Ok(None) } else { damaged(format!("{left} rows are missing")) };
        }
        let raw = self.read_block()?;
        let (mut fields, mut last) = (Fields(&raw), self.last.as_deref());
        let (mut count, mut first) = (0, None);
        while !fields.0.is_empty() {
            let (row_bytes, value_bytes) = (fields.u32()? as usize, fields.u32()? as usize);
            let row = fields.take(row_bytes)?;
            fields.take(value_bytes)?;
            if last.replace(row).is_some_and(|last| last >= row) {
                return damaged("the rows are not in ascending order");
            }
            first.get_or_insert(LENGTHS_BYTES..LENGTHS_BYTES + row_bytes);
            count += 1;
        }
        self.last = last.map(<[u8]>::to_vec);
        let Some(left) = left.checked_sub(u64::from(count)) else {
            return damaged("the file has more rows than the footer counts");
        };
        self.rows_left = Some(left);
        Ok(Some(CheckedBlock { offset, raw, count, first: first.unwrap_or_default() }))
    }

    /// Reads and decompresses the next block, which is never empty.
    fn read_block(&mut self) -> Result<Vec<u8>, SnapshotError> {
        let end = self.snapshot.footer.index_offset;
        let stored_max = end
            .checked_sub(self.offset)
            .and_then(|left| left.checked_sub(BLOCK_HEADER_BYTES as u64));
        let Some(stored_max) = stored_max else {
            return damaged(format!("the block at offset {} is incomplete", self.offset));
        };
        let mut header = [0; BLOCK_HEADER_BYTES];
        read_exact(&self.snapshot.file, &mut header, self.offset)?;
        let mut stored = vec![0; stored_size(&header, stored_max, self.offset)?];
        read_exact(&self.snapshot.file, &mut stored, self.offset + BLOCK_HEADER_BYTES as u64)?;
        let raw = unpack_block(&header, &stored, self.offset)?;
        self.offset += (BLOCK_HEADER_BYTES + stored.len()) as u64;
        Ok(raw)
    }
}

/// Returns the size of the stored bytes that follow the header of the block at `offset`.
pub(super) fn stored_size(
    header: &[u8; BLOCK_HEADER_BYTES],
    stored_max: u64,
    offset: u64,
) -> Result<usize, SnapshotError> {
    let stored_bytes = Fields(header).u32()?;
    if u64::from(stored_bytes) > stored_max
        || stored_bytes as usize > lz4_flex::block::get_maximum_output_size(RAW_BYTES_MAX)
    {
        return damaged(format!("invalid block size {stored_bytes} at offset {offset}"));
    }
    Ok(stored_bytes as usize)
}

/// Verifies the checksum of the block at `offset`, and returns its uncompressed rows.
pub(super) fn unpack_block(
    header: &[u8; BLOCK_HEADER_BYTES],
    stored: &[u8],
    offset: u64,
) -> Result<Vec<u8>, SnapshotError> {
    let mut fields = Fields(header);
    let (stored_bytes, raw_bytes, checksum) = (fields.u32()?, fields.u32()?, fields.u32()?);
    if block_checksum(stored_bytes, raw_bytes, stored) != checksum {
        return damaged(format!("the block at offset {offset} fails its checksum"));
    }
    let raw_bytes = raw_bytes as usize;
    // Bound the allocation: LZ4 cannot expand data by more than a factor of 255.
    if raw_bytes == 0 || raw_bytes > RAW_BYTES_MAX.min(stored.len() * 255) {
        return damaged(format!("invalid uncompressed block size {raw_bytes} at offset {offset}"));
    }
    match lz4_flex::block::decompress(stored, raw_bytes) {
        Ok(raw) if raw.len() == raw_bytes => Ok(raw),
        Ok(raw) => {
            damaged(format!("a block decompresses to {} bytes instead of {raw_bytes}", raw.len()))
        }
        Err(error) => damaged(format!("the block at offset {offset}: {error}")),
    }
}

impl<F: ReadAt> Iterator for SnapshotRows<'_, F> {
    type Item = Result<(Bytes, Bytes), SnapshotError>;

    fn next(&mut self) -> Option<Self::Item> {
        self.rows_left?;
        loop {
            match self.next_row() {
                Ok(Some((row, value))) => {
                    if self.skip_before.as_ref().is_some_and(|first| row < *first) {
                        continue;
                    }
                    self.skip_before = None;
                    return Some(Ok((row, value)));
                }
                Ok(None) => {
                    self.rows_left = None;
                    return None;
                }
                Err(error) => {
                    self.rows_left = None;
                    return Some(Err(error));
                }
            }
        }
    }
}
