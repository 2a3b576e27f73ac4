//! A temporary file of uncompressed blocks. Each is divided into small *pieces*, so that a lookup reads
//! only one. The list of pieces stays in memory, and takes about a fiftieth of their size.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::sync::Arc;
use std::time::Duration;

use super::SnapshotError;
use super::block::Block;

/// A piece ends before the row with which it would exceed this size.
const PIECE_BYTES: usize = 4 << 10;

/// How a [`super::SnapshotLookup`] unpacks blocks.
pub struct Unpacking {
    /// An empty file that is open for reading and writing.
    pub file: File,
    /// Once the reads of scattered blocks have taken this long in all, each further read unpacks several
    /// megabytes. That suits a storage in which a request costs more than its bytes.
    pub patience: Duration,
}

/// The cause of an I/O error that concerns [`Unpacking::file`], and not the snapshot.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct UnpackingError(io::Error);

fn failed(error: io::Error) -> SnapshotError {
    SnapshotError::Io(io::Error::other(UnpackingError(error)))
}

struct Piece {
    /// It sorts after the block's earlier rows, and not after the piece's first row.
    bound: Box<[u8]>,
    /// The number of those earlier rows.
    rows_before: u32,
    offset: u64,
    bytes: u32,
    checksum: u32,
}

pub(super) struct Unpacked {
    file: File,
    file_bytes: u64,
    /// What is left of [`Unpacking::patience`].
    pub patience: Duration,
    /// Whether each block has been read from the snapshot.
    pub was_read: Vec<bool>,
    /// The pieces of each block, or none.
    pieces: Vec<Box<[Piece]>>,
}

impl Unpacked {
    pub fn new(Unpacking { file, patience }: Unpacking, blocks: usize) -> Unpacked {
        let pieces = std::iter::repeat_with(Box::default).take(blocks).collect();
        Unpacked { file, file_bytes: 0, patience, was_read: vec![false; blocks], pieces }
    }

    pub fn has(&self, number: usize) -> bool {
        !self.pieces[number].is_empty()
    }

    pub fn add(&mut self, number: usize, block: &Block) -> Result<(), SnapshotError> {
        self.file.write_all_at(&block.raw, self.file_bytes).map_err(failed)?;
        let (mut pieces, mut first) = (Vec::new(), 0);
        for end in 1..=block.rows() {
            if end < block.rows() && block.start(end + 1) - block.start(first) <= PIECE_BYTES {
                continue;
            }
            let (raw, row) = (&block.raw[block.start(first)..block.start(end)], block.row(first));
            let bound_bytes = first.checked_sub(1).map_or(0, |before| {
                block.row(before).iter().zip(row).take_while(|(one, other)| one == other).count()
                    + 1
            });
            pieces.push(Piece {
                bound: row[..bound_bytes].into(),
                rows_before: first as u32,
                offset: self.file_bytes + block.start(first) as u64,
                bytes: raw.len() as u32,
                checksum: crc32c::crc32c(raw),
            });
            first = end;
        }
        self.file_bytes += block.raw.len() as u64;
        self.pieces[number] = pieces.into();
        Ok(())
    }

    pub fn whole(&self, number: usize) -> Result<Block, SnapshotError> {
        self.read(&self.pieces[number])
    }

    /// Returns the piece of a block that can have `row`, and the number of rows before it.
    pub fn piece_with(
        &self,
        number: usize,
        row: &[u8],
    ) -> Result<(usize, Arc<Block>), SnapshotError> {
        // The first bound is empty.
        let pieces = &self.pieces[number];
        let at = pieces.partition_point(|piece| *piece.bound <= *row) - 1;
        Ok((pieces[at].rows_before as usize, Arc::new(self.read(&pieces[at..=at])?)))
    }

    /// Reads consecutive pieces, of which there is at least one.
    fn read(&self, pieces: &[Piece]) -> Result<Block, SnapshotError> {
        let mut raw = vec![0; pieces.iter().map(|piece| piece.bytes as usize).sum()];
        self.file.read_exact_at(&mut raw, pieces[0].offset).map_err(failed)?;
        let is_intact = |piece: &Piece| {
            let start = (piece.offset - pieces[0].offset) as usize;
            crc32c::crc32c(&raw[start..][..piece.bytes as usize]) == piece.checksum
        };
        match pieces.iter().all(is_intact) {
            true => Block::parse(raw),
            false => Err(failed(io::Error::other("an unpacked block fails its checksum"))),
        }
    }
}
