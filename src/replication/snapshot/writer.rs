//! Writes a snapshot as a stream. It keeps one block in memory, plus a short index entry per block.

use std::io::Write;

use super::format::{BLOCK_BYTES, block_checksum, encode_footer, header};
use super::{ROW_BYTES_MAX, SnapshotError, SnapshotFooter, SnapshotMeta};

/// The totals of a finished snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SnapshotSummary {
    /// The BLAKE3 hash of the uncompressed rows. It is the same on every node for the same index.
    pub hash: [u8; 32],
    /// The uncompressed size of all rows and values.
    pub bytes: u64,
    /// The number of rows.
    pub rows: u64,
    /// The size of the file.
    pub file_bytes: u64,
}

/// Writes one snapshot. The caller syncs and renames the finished file.
pub struct SnapshotWriter<W: Write> {
    file: W,
    meta: SnapshotMeta,
    /// The number of bytes written to `file`.
    offset: u64,
    /// The uncompressed rows of the current block.
    block: Vec<u8>,
    block_first: Vec<u8>,
    block_rows: u32,
    index: Vec<u8>,
    last: Option<Vec<u8>>,
    hasher: blake3::Hasher,
    rows: u64,
    bytes: u64,
}

impl<W: Write> SnapshotWriter<W> {
    /// Starts a snapshot. It is written one block at a time, about 64 KiB before compression.
    pub fn new(mut file: W, meta: SnapshotMeta) -> Result<Self, SnapshotError> {
        let cluster_id_bytes = meta.cluster_id.len();
        assert!(cluster_id_bytes <= 0xffff, "the cluster id is too long: {cluster_id_bytes} bytes");
        assert!(meta.members.len() <= 255, "too many members: {}", meta.members.len());
        let header = header();
        file.write_all(&header)?;
        Ok(SnapshotWriter {
            file,
            meta,
            offset: header.len() as u64,
            block: Vec::with_capacity(BLOCK_BYTES * 2),
            block_first: Vec::new(),
            block_rows: 0,
            index: Vec::new(),
            last: None,
            hasher: blake3::Hasher::new(),
            rows: 0,
            bytes: 0,
        })
    }

    /// Adds a row. Rows must be strictly ascending, and a row with its value must not exceed
    /// [`ROW_BYTES_MAX`].
    pub fn push(&mut self, row: &[u8], value: &[u8]) -> Result<(), SnapshotError> {
        assert!(
            self.last.as_deref().is_none_or(|last| last < row),
            "row {} does not ascend after {}",
            row.escape_ascii(),
            self.last.as_deref().unwrap_or_default().escape_ascii()
        );
        let row_bytes = row.len() + value.len();
        assert!(row_bytes <= ROW_BYTES_MAX, "the row is too large: {row_bytes} bytes");
        self.block.extend_from_slice(&(row.len() as u32).to_le_bytes());
        self.block.extend_from_slice(&(value.len() as u32).to_le_bytes());
        self.block.extend_from_slice(row);
        self.block.extend_from_slice(value);
        if self.block_rows == 0 {
            self.block_first.clear();
            self.block_first.extend_from_slice(row);
        }
        self.block_rows += 1;
        self.rows += 1;
        self.bytes += row_bytes as u64;
        let last = self.last.get_or_insert_default();
        last.clear();
        last.extend_from_slice(row);
        if self.block.len() >= BLOCK_BYTES {
            self.end_block()?;
        }
        Ok(())
    }

    fn end_block(&mut self) -> Result<(), SnapshotError> {
        // Hash the whole block at once: BLAKE3 uses SIMD for a long input, but not for single rows.
        self.hasher.update(&self.block);
        let stored = lz4_flex::block::compress(&self.block);
        let (stored_bytes, raw_bytes) = (stored.len() as u32, self.block.len() as u32);
        let checksum = block_checksum(stored_bytes, raw_bytes, &stored);
        self.index.extend_from_slice(&self.offset.to_le_bytes());
        self.index.extend_from_slice(&self.block_rows.to_le_bytes());
        self.index.extend_from_slice(&(self.block_first.len() as u32).to_le_bytes());
        self.index.extend_from_slice(&self.block_first);
        for number in [stored_bytes, raw_bytes, checksum] {
            self.write(&number.to_le_bytes())?;
        }
        self.write(&stored)?;
        self.block.clear();
        self.block.shrink_to(BLOCK_BYTES * 2);
        self.block_rows = 0;
        Ok(())
    }

    fn write(&mut self, bytes: &[u8]) -> Result<(), SnapshotError> {
        self.file.write_all(bytes)?;
        self.offset += bytes.len() as u64;
        Ok(())
    }

    /// Writes the block index and the footer, and flushes the output.
    pub fn finish(mut self) -> Result<SnapshotSummary, SnapshotError> {
        if self.block_rows > 0 {
            self.end_block()?;
        }
        let index = std::mem::take(&mut self.index);
        let footer = SnapshotFooter {
            meta: std::mem::take(&mut self.meta),
            rows: self.rows,
            bytes: self.bytes,
            hash: *self.hasher.finalize().as_bytes(),
            index_offset: self.offset,
            index_bytes: index.len() as u64,
            index_checksum: crc32c::crc32c(&index),
        };
        self.write(&index)?;
        self.write(&encode_footer(&footer))?;
        self.file.flush()?;
        Ok(SnapshotSummary {
            hash: footer.hash,
            bytes: footer.bytes,
            rows: footer.rows,
            file_bytes: self.offset,
        })
    }
}
