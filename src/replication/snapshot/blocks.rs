//! Provides the blocks of a snapshot by number: from a cache, from a file of unpacked blocks, or from
//! the snapshot itself.
//!
//! Decoding a block takes as long as applying ten writes. A block that is needed again after the cache
//! has dropped it is therefore unpacked, so that no pattern of lookups costs more than two passes over
//! the snapshot.

use std::ops::Range;
use std::sync::Arc;
use std::time::Instant;

use bytes::Bytes;
use parking_lot::Mutex;
use quick_cache::Weighter;
use quick_cache::unsync::Cache;

use super::block::Block;
use super::format::{BLOCK_HEADER_BYTES, Fields, HEADER_BYTES, damaged};
use super::reader::{index_entry, read_exact, stored_size, unpack_block};
use super::unpacked::{Unpacked, Unpacking};
use super::{ReadAt, SnapshotError, SnapshotReader};

/// Once single reads have proved slow, the blocks that begin in a stretch of this size are read together.
const STRETCH_BYTES: u64 = 8 << 20;

/// A block's entry in the index.
pub(super) struct Indexed {
    /// Its bytes in the file.
    pub stored: Range<u64>,
    pub rows: usize,
    pub first: Bytes,
}

#[derive(Clone)]
struct BySize;

impl Weighter<usize, Arc<Block>> for BySize {
    fn weight(&self, _: &usize, block: &Arc<Block>) -> u64 {
        block.memory_bytes() as u64
    }
}

struct Copies {
    cache: Cache<usize, Arc<Block>, BySize>,
    /// The last block that was loaded, with its number. It may be too large for the cache.
    last: Option<(usize, Arc<Block>)>,
    unpacked: Option<Unpacked>,
}

impl Copies {
    fn in_memory(&self, number: usize) -> Option<Arc<Block>> {
        let last = self.last.as_ref().filter(|(last, _)| *last == number);
        self.cache.get(&number).or(last.map(|(_, block)| block)).cloned()
    }
}

pub(super) struct Blocks<F> {
    pub reader: SnapshotReader<F>,
    pub index: Vec<Indexed>,
    copies: Mutex<Copies>,
}

impl<F: ReadAt> Blocks<F> {
    pub fn open(
        reader: SnapshotReader<F>,
        cache_bytes: u64,
        unpacking: Option<Unpacking>,
    ) -> Result<Blocks<F>, SnapshotError> {
        let index = read_index(&reader)?;
        let copies = Mutex::new(Copies {
            cache: Cache::with_weighter(cache_bytes, BySize),
            last: None,
            unpacked: unpacking.map(|it| Unpacked::new(it, index.len())),
        });
        Ok(Blocks { reader, index, copies })
    }

    pub fn whole(&self, number: usize) -> Result<Arc<Block>, SnapshotError> {
        let mut copies = self.copies.lock();
        copies.in_memory(number).map_or_else(|| self.load(&mut copies, number), Ok)
    }

    /// Returns a part of a block that has `row` if the block has it, and the number of rows before that part.
    pub fn part_with(
        &self,
        number: usize,
        row: &[u8],
    ) -> Result<(usize, Arc<Block>), SnapshotError> {
        let mut copies = self.copies.lock();
        if let Some(block) = copies.in_memory(number) {
            return Ok((0, block));
        }
        match copies.unpacked.as_ref().filter(|it| it.has(number)) {
            Some(unpacked) => unpacked.piece_with(number, row),
            None => Ok((0, self.load(&mut copies, number)?)),
        }
    }

    fn load(&self, copies: &mut Copies, number: usize) -> Result<Arc<Block>, SnapshotError> {
        let continues = copies.last.as_ref().is_some_and(|(last, _)| last + 1 == number);
        let block = match &mut copies.unpacked {
            None => self.decode(number, &self.read(number..number + 1)?)?,
            Some(unpacked) if unpacked.has(number) => unpacked.whole(number)?,
            Some(unpacked) if unpacked.patience.is_zero() => {
                self.unpack_around(unpacked, number)?;
                unpacked.whole(number)?
            }
            Some(unpacked) => {
                let (began, stored) = (Instant::now(), self.read(number..number + 1)?);
                if !continues {
                    unpacked.patience = unpacked.patience.saturating_sub(began.elapsed());
                }
                let block = self.decode(number, &stored)?;
                if std::mem::replace(&mut unpacked.was_read[number], true) {
                    unpacked.add(number, &block)?;
                }
                block
            }
        };
        let block = Arc::new(block);
        copies.cache.insert(number, block.clone());
        copies.last = Some((number, block.clone()));
        Ok(block)
    }

    fn unpack_around(&self, unpacked: &mut Unpacked, number: usize) -> Result<(), SnapshotError> {
        let stretch = self.index[number].stored.start / STRETCH_BYTES;
        let before =
            |it: u64| self.index.partition_point(|at| at.stored.start / STRETCH_BYTES < it);
        let numbers = before(stretch)..before(stretch + 1);
        let all = self.read(numbers.clone())?;
        let mut rest = Fields(&all);
        for number in numbers {
            let Range { start, end } = self.index[number].stored;
            let stored = rest.take((end - start) as usize)?;
            if !unpacked.has(number) {
                unpacked.add(number, &self.decode(number, stored)?)?;
            }
        }
        Ok(())
    }

    /// Returns the stored bytes of at least one block.
    fn read(&self, numbers: Range<usize>) -> Result<Vec<u8>, SnapshotError> {
        let (first, last) = (&self.index[numbers.start], &self.index[numbers.end - 1]);
        let mut stored = vec![0; (last.stored.end - first.stored.start) as usize];
        read_exact(&self.reader.file, &mut stored, first.stored.start)?;
        Ok(stored)
    }

    /// A block's checksum does not cover its position, so the block is also compared with the index.
    fn decode(&self, number: usize, stored: &[u8]) -> Result<Block, SnapshotError> {
        let (indexed, mut fields) = (&self.index[number], Fields(stored));
        let (header, offset) = (fields.array::<BLOCK_HEADER_BYTES>()?, indexed.stored.start);
        let size = stored_size(&header, fields.0.len() as u64, offset)?;
        let block = Block::parse(unpack_block(&header, fields.take(size)?, offset)?)?;
        let next = self.index.get(number + 1);
        let fits = fields.0.is_empty()
            && block.rows() == indexed.rows
            && indexed.first == block.row(0)
            && next.is_none_or(|next| next.first > block.row(indexed.rows - 1));
        match fits {
            true => Ok(block),
            false => damaged(format!("the block at offset {offset} does not match the index")),
        }
    }
}

/// Returns the entries of the index. They have rows, ascend, and cover the file's blocks without a gap.
fn read_index(reader: &SnapshotReader<impl ReadAt>) -> Result<Vec<Indexed>, SnapshotError> {
    let (encoded, footer) = (Bytes::from(reader.read_index()?), reader.footer());
    let (mut fields, mut index) = (Fields(&encoded), Vec::<Indexed>::new());
    while !fields.0.is_empty() {
        let (offset, rows, first) = index_entry(&mut fields)?;
        if let Some(before) = index.last_mut() {
            before.stored.end = offset;
        }
        let (stored, first) = (offset..footer.index_offset, encoded.slice_ref(first));
        index.push(Indexed { stored, rows: rows as usize, first });
    }
    let is_valid = index.first().map_or(footer.index_offset, |it| it.stored.start)
        == HEADER_BYTES as u64
        && index.iter().all(|it| it.rows > 0 && !it.stored.is_empty())
        && index.is_sorted_by(|one, next| one.first < next.first)
        && index.iter().map(|it| it.rows as u64).sum::<u64>() == footer.rows;
    if is_valid { Ok(index) } else { damaged("the index does not match the blocks") }
}
