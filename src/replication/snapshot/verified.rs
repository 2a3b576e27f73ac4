//! Reads any range of a snapshot file as it is stored, and verifies each byte before returning it.

use bytes::Bytes;

use super::format::{BLOCK_BYTES, Fields, block_checksum, damaged, encode_footer, header};
use super::reader::{index_entry, read_exact};
use super::{ReadAt, SnapshotError, SnapshotReader};

/// A snapshot file, divided into pieces that can be verified alone.
pub(crate) struct VerifiedFile<F> {
    file: F,
    /// The offset of each piece, and then the file's length.
    bounds: Vec<u64>,
    /// The checksum of each piece, or `None` for a block, which contains its own.
    checksums: Vec<Option<u32>>,
    /// The pieces that were read last, with their offset. One block can serve many reads.
    recent: (u64, Bytes),
}

impl<F: ReadAt> VerifiedFile<F> {
    /// Reads and verifies the file's header, index and footer.
    pub fn open(file: F) -> Result<Self, SnapshotError> {
        let reader = SnapshotReader::open(file)?;
        let (index, footer) = (reader.read_index()?, reader.footer());
        let (mut bounds, mut checksums) = (vec![0], vec![Some(crc32c::crc32c(&header()))]);
        let mut entries = Fields(&index);
        while !entries.0.is_empty() {
            bounds.push(index_entry(&mut entries)?.0);
            checksums.push(None);
        }
        let mut offset = footer.index_offset;
        for piece in index.chunks(BLOCK_BYTES).chain([&encode_footer(footer)[..]]) {
            bounds.push(offset);
            checksums.push(Some(crc32c::crc32c(piece)));
            offset += piece.len() as u64;
        }
        bounds.push(offset);
        if !bounds.is_sorted() {
            return damaged("the index is not in the order of the blocks");
        }
        Ok(VerifiedFile { file: reader.file, bounds, checksums, recent: Default::default() })
    }

    /// Returns the file's length.
    pub fn length(&self) -> u64 {
        self.bounds[self.checksums.len()]
    }

    /// Returns `bytes_max` bytes at `offset`, or fewer at the end of the file.
    pub fn read(&mut self, offset: u64, bytes_max: usize) -> Result<Bytes, SnapshotError> {
        let end = offset.saturating_add(bytes_max as u64).min(self.length());
        if offset >= end {
            return Ok(Bytes::new());
        }
        if offset < self.recent.0 || end > self.recent.0 + self.recent.1.len() as u64 {
            self.recent = self.read_pieces(offset, end)?;
        }
        let (start, bytes) = &self.recent;
        Ok(bytes.slice((offset - start) as usize..(end - start) as usize))
    }

    /// Returns the pieces that cover `offset..end`, with their offset.
    fn read_pieces(&self, offset: u64, end: u64) -> Result<(u64, Bytes), SnapshotError> {
        let first = self.bounds.partition_point(|bound| *bound <= offset) - 1;
        let last = self.bounds.partition_point(|bound| *bound < end);
        let start = self.bounds[first];
        let mut bytes = vec![0; (self.bounds[last] - start) as usize];
        read_exact(&self.file, &mut bytes, start)?;
        let mut pieces = Fields(&bytes);
        for (bounds, checksum) in self.bounds[first..=last].windows(2).zip(&self.checksums[first..])
        {
            let mut piece = Fields(pieces.take((bounds[1] - bounds[0]) as usize)?);
            let is_intact = if let Some(checksum) = checksum {
                crc32c::crc32c(piece.0) == *checksum
            } else {
                let (stored_bytes, raw_bytes, checksum) =
                    (piece.u32()?, piece.u32()?, piece.u32()?);
                block_checksum(stored_bytes, raw_bytes, piece.0) == checksum
            };
            if !is_intact {
                return damaged(format!("the block at offset {} fails its checksum", bounds[0]));
            }
        }
        Ok((start, bytes.into()))
    }
}
