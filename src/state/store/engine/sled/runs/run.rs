//! One run: an immutable file of sorted changes.
//!
//! The file consists of blocks of changes (see [`encode_change`]), and then its [`Index`] in postcard's
//! encoding. The index has the checksums of the blocks, and stays in memory. sled has that of the index.

use std::fs::File;
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Instant;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64;

use crate::store::change::{Change, decode_changes, encode_change, take_change};
use crate::store::disk_budget::DiskBudget;
use crate::store::engine::sled::appender::{Appender, failed};
use crate::store::engine::sled::block::separator;
use crate::store::rows::StoreError;

/// A block is larger than this only if it holds a single change.
const BLOCK_BYTES: usize = 4096;
/// A larger change gets a block that covers no other row, so that scans of its neighbours do not read it.
const SHARED_BYTES_MAX: usize = 4 * BLOCK_BYTES;
/// The lower bound of a block is cut off at this length, so that long rows cannot enlarge the index.
pub(super) const BOUND_BYTES_MAX: usize = 128;
/// With these, the Bloom filter lets about one in 250 absent rows pass.
const FILTER_ROWS_PER_WORD: usize = 4;
const FILTER_BITS_PER_ROW: u32 = 6;

/// What sled stores about a run.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(super) struct RunName {
    /// The name of the file. A later run has a higher number.
    pub number: u64,
    pub bytes: u64,
    index_offset: u64,
    index_checksum: u32,
}

#[derive(Default, Serialize, Deserialize)]
struct Index {
    /// The lower bounds of all blocks, one after the other.
    bounds: Vec<u8>,
    blocks: Vec<BlockEnd>,
    filter: Vec<u64>,
    changes: u64,
    tombstones: u64,
}

#[derive(Clone, Copy, Default, Serialize, Deserialize)]
struct BlockEnd {
    in_bounds: usize,
    in_file: u64,
    checksum: u32,
}

/// A row with the hash that all filters use for it.
#[derive(Clone, Copy)]
pub(super) struct Probe<'a>(&'a [u8], u64);

impl Probe<'_> {
    pub fn new(row: &[u8]) -> Probe<'_> {
        Probe(row, xxh3_64(row))
    }
}

/// Returns the position of a hash in a filter of `words`, and its bits in that word.
fn filter_bits(hash: u64, words: usize) -> (usize, u64) {
    let bits = (0..FILTER_BITS_PER_ROW).fold(0, |bits, at| bits | (1 << ((hash >> (6 * at)) & 63)));
    (((u128::from(hash) * words as u128) >> 64) as usize, bits)
}

pub(super) fn path_of(directory: &Path, number: u64) -> PathBuf {
    directory.join(number.to_string())
}

pub(super) struct RunWriter {
    file: Appender,
    number: u64,
    index: Index,
    hashes: Vec<u64>,
    last: Option<Bytes>,
    /// The bytes from `offset` on. The open block begins at `block_at` in them.
    buffer: Vec<u8>,
    offset: u64,
    block_at: usize,
}

impl RunWriter {
    pub fn create(directory: &Path, number: u64, budget: &DiskBudget) -> Result<Self, StoreError> {
        let file =
            Appender::new(File::create_new(path_of(directory, number)).map_err(failed)?, budget);
        let (index, hashes, last, buffer) = Default::default();
        Ok(RunWriter { file, number, index, hashes, last, buffer, offset: 0, block_at: 0 })
    }

    /// Adds a change, whose row must be above all earlier ones.
    pub fn push(&mut self, (row, value): Change) -> Result<(), StoreError> {
        assert!(self.last.as_ref().is_none_or(|last| *last < row), "the rows of a run must ascend");
        let bytes = row.len() + value.as_ref().map_or(0, Bytes::len);
        let is_alone = bytes > SHARED_BYTES_MAX && row.len() + 1 < BOUND_BYTES_MAX;
        if is_alone {
            self.end_block()?;
            self.index.bounds.extend_from_slice(&row);
        } else if let Some(last) = self.last.take()
            && self.buffer.len() - self.block_at + bytes > BLOCK_BYTES
        {
            self.end_block()?;
            let bound = separator(&last, &row);
            self.index.bounds.extend_from_slice(&bound[..bound.len().min(BOUND_BYTES_MAX)]);
        }
        encode_change(&mut self.buffer, &row, value.as_ref());
        if is_alone {
            self.end_block()?;
            self.index.bounds.extend(row.iter().chain(&[0]));
        }
        self.hashes.push(Probe::new(&row).1);
        self.index.tombstones += u64::from(value.is_none());
        self.last = Some(row);
        Ok(())
    }

    fn end_block(&mut self) -> Result<(), StoreError> {
        let in_file = self.offset + self.buffer.len() as u64;
        let checksum = crc32c::crc32c(&self.buffer[self.block_at..]);
        self.index.blocks.push(BlockEnd { in_bounds: self.index.bounds.len(), in_file, checksum });
        if self.buffer.len() as u64 >= DiskBudget::SLICE_BYTES_MIN {
            self.file.write(&self.buffer, self.offset)?;
            self.buffer.clear();
            self.offset = in_file;
        }
        self.block_at = self.buffer.len();
        Ok(())
    }

    /// Writes the rest of the file to the operating system.
    pub fn finish(mut self) -> Result<Run, StoreError> {
        self.end_block()?;
        let RunWriter { mut file, number, mut index, hashes, buffer, offset, block_at, .. } = self;
        let words = hashes.len() / FILTER_ROWS_PER_WORD + 1;
        (index.filter, index.changes) = (vec![0; words], hashes.len() as u64);
        for (at, bits) in hashes.into_iter().map(|hash| filter_bits(hash, words)) {
            index.filter[at] |= bits;
        }
        index.bounds.shrink_to_fit();
        index.blocks.shrink_to_fit();
        let buffer = postcard::to_extend(&index, buffer).expect("a vector takes any length");
        file.write(&buffer, offset)?;
        let name = RunName {
            number,
            bytes: offset + buffer.len() as u64,
            index_offset: offset + block_at as u64,
            index_checksum: crc32c::crc32c(&buffer[block_at..]),
        };
        Ok(Run { name, waits_since: Instant::now(), file: file.file, index })
    }
}

/// An open run. It stays readable after its file has been removed.
pub(super) struct Run {
    pub name: RunName,
    /// When its oldest change was written, or when the store was opened.
    pub waits_since: Instant,
    file: File,
    index: Index,
}

impl Run {
    pub fn open(directory: &Path, name: RunName) -> Result<Run, StoreError> {
        let file = File::open(path_of(directory, name.number)).map_err(failed)?;
        let mut run = Run { name, waits_since: Instant::now(), file, index: Index::default() };
        let encoded = run.read(name.index_offset..name.bytes, name.index_checksum)?;
        run.index = postcard::from_bytes(&encoded).map_err(|_| run.damaged())?;
        Ok(run)
    }

    pub fn changes(&self) -> u64 {
        self.index.changes
    }

    pub fn tombstones(&self) -> u64 {
        self.index.tombstones
    }

    pub fn sync(&self) -> Result<(), StoreError> {
        let lost = |error| StoreError::Damaged(format!("cannot sync a run of sled: {error}"));
        self.file.sync_data().map_err(lost)
    }

    fn damaged(&self) -> StoreError {
        StoreError::Damaged(format!("sled's run {} fails its checksum", self.name.number))
    }

    fn read(&self, range: Range<u64>, checksum: u32) -> Result<Bytes, StoreError> {
        let mut bytes = vec![0; (range.end - range.start) as usize];
        self.file.read_exact_at(&mut bytes, range.start).map_err(failed)?;
        if crc32c::crc32c(&bytes) == checksum { Ok(bytes.into()) } else { Err(self.damaged()) }
    }

    /// Returns the ends of the block before `block` and of `block` itself.
    fn ends(&self, block: usize) -> (BlockEnd, BlockEnd) {
        let blocks = &self.index.blocks;
        (blocks[..block].last().copied().unwrap_or_default(), blocks[block])
    }

    fn read_block(&self, block: usize) -> Result<Bytes, StoreError> {
        let (before, end) = self.ends(block);
        self.read(before.in_file..end.in_file, end.checksum)
    }

    /// Returns the block in which `row` would be.
    fn block_of(&self, row: &[u8]) -> Result<usize, StoreError> {
        let (mut low, mut high) = (0, self.index.blocks.len());
        while low + 1 < high {
            let middle = usize::midpoint(low, high);
            let (before, end) = self.ends(middle);
            let bound = &self.index.bounds[before.in_bounds..end.in_bounds];
            let has_begun = match bound.len() == BOUND_BYTES_MAX && row.starts_with(bound) {
                true => {
                    take_change(&mut &self.read_block(middle)?[..]).is_some_and(|it| it.0 <= row)
                }
                false => bound <= row,
            };
            (low, high) = if has_begun { (middle, high) } else { (low, middle) };
        }
        Ok(low)
    }

    /// Looks up a row. Returns `None` if the run lacks it, and `Some(None)` for a tombstone.
    pub fn get(&self, Probe(row, hash): Probe) -> Result<Option<Option<Bytes>>, StoreError> {
        let (at, bits) = filter_bits(hash, self.index.filter.len());
        if self.index.filter[at] & bits != bits {
            return Ok(None);
        }
        let block = self.read_block(self.block_of(row)?)?;
        let mut rest = &block[..];
        let found = std::iter::from_fn(|| take_change(&mut rest)).find(|(other, _)| *other == row);
        Ok(found.map(|(_, value)| value.map(|value| detached(&block.slice_ref(value)))))
    }

    /// Returns the changes with `first <= row < end`. They are slices of their blocks.
    pub fn scan(
        self: &Arc<Run>,
        (first, end): (&Bytes, Option<&Bytes>),
        reverse: bool,
    ) -> Result<RunScan, StoreError> {
        let last = end.map_or(Ok(self.index.blocks.len() - 1), |end| self.block_of(end))?;
        let (blocks, changes) = (self.block_of(first)?..last + 1, Vec::new().into_iter());
        let (run, first, end) = (self.clone(), first.clone(), end.cloned());
        Ok(RunScan { run, first, end, reverse, blocks, changes })
    }
}

/// Returns a value that does not keep other rows of its block in memory.
pub(super) fn detached(value: &Bytes) -> Bytes {
    if value.len() < BLOCK_BYTES { Bytes::copy_from_slice(value) } else { value.clone() }
}

pub(super) struct RunScan {
    run: Arc<Run>,
    first: Bytes,
    end: Option<Bytes>,
    reverse: bool,
    /// The blocks that have not been read, and the rest of the one that was read last.
    blocks: Range<usize>,
    changes: std::vec::IntoIter<Change>,
}

impl RunScan {
    fn load(&mut self, block: usize) -> Result<(), StoreError> {
        let changes = decode_changes(self.run.read_block(block)?);
        let mut changes = changes.ok_or_else(|| self.run.damaged())?;
        changes
            .retain(|(row, _)| *row >= self.first && self.end.as_ref().is_none_or(|it| row < it));
        if self.reverse {
            changes.reverse();
        }
        self.changes = changes.into_iter();
        Ok(())
    }
}

impl Iterator for RunScan {
    type Item = Result<Change, StoreError>;

    fn next(&mut self) -> Option<Self::Item> {
        while self.changes.as_slice().is_empty() {
            let block = if self.reverse { self.blocks.next_back() } else { self.blocks.next() }?;
            if let Err(error) = self.load(block) {
                return Some(Err(error));
            }
        }
        self.changes.next().map(Ok)
    }
}
