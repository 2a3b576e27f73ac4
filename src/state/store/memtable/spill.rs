//! Spills a frozen memtable to a file, so that a long-lived view cannot exhaust memory.
//!
//! The file is unlinked before it is written, so a kill leaves nothing behind; the transaction log
//! has the same data. It consists of blocks of changes, encoded as in the flush journal. Memory
//! holds each block's offset and checksum, and a 32-bit hash of each key, so that looking up an
//! absent row rarely reads the file.

use std::fs::{self, OpenOptions};
use std::io::Write;
use std::os::unix::fs::FileExt;
use std::path::Path;

use bytes::Bytes;

use super::changes::{ChangeRef, Changes, HashedKey};
use crate::store::change::{Change, decode_changes, encode_change};
use crate::store::rows::StoreError;
use crate::store::small_file::UNSYNCED_BYTES_MAX;

const BLOCK_BYTES: usize = 32 << 10;

struct Block {
    first: Bytes,
    offset: u64,
    bytes: usize,
    checksum: u32,
}

/// A memtable that was spilled to a file.
pub(in crate::store) struct SpilledMemtable {
    file: fs::File,
    blocks: Vec<Block>,
    /// The hashes of all keys, sorted.
    row_hashes: Vec<u32>,
}

fn short_hash(key: HashedKey) -> u32 {
    (key.known_hash() >> 32) as u32
}

/// Returns whether the sorted `hashes` include `hash`. They are spread evenly, so interpolation gets
/// close in a few steps. A binary search has several times as many CPU cache misses, and a new key
/// is looked up in every spilled memtable.
fn contains(hashes: &[u32], hash: u32) -> bool {
    const INTERPOLATIONS: usize = 3;
    let Some(last) = hashes.len().checked_sub(1) else { return false };
    let (mut at, mut found) = (0_usize, 0);
    for _ in 0..INTERPOLATIONS {
        let distance = ((i64::from(hash) - i64::from(found)) * hashes.len() as i64) >> 32;
        at = at.saturating_add_signed(distance as isize).min(last);
        found = hashes[at];
    }
    let nearest = match found < hash {
        true => hashes[at..].iter().find(|other| **other >= hash),
        false => hashes[..=at].iter().rfind(|other| **other <= hash),
    };
    nearest == Some(&hash)
}

impl SpilledMemtable {
    /// Writes the changes to an unlinked file in `directory`.
    pub fn write(directory: &Path, changes: &Changes) -> Result<Self, StoreError> {
        fs::create_dir_all(directory)?;
        let path = directory.join("spilled-layer");
        let mut file =
            OpenOptions::new().read(true).write(true).create(true).truncate(true).open(&path)?;
        fs::remove_file(&path)?;
        let mut blocks = Vec::new();
        let rows = changes.sorted();
        let mut row_hashes: Vec<u32> = rows.iter().map(|it| short_hash(it.key())).collect();
        row_hashes.sort_unstable();
        let (mut offset, mut unsynced_bytes) = (0, 0);
        let mut block = Vec::with_capacity(BLOCK_BYTES * 2);
        let mut first = None;
        let mut rows = rows.into_iter().peekable();
        while let Some(ChangeRef { row, value, .. }) = rows.next() {
            first.get_or_insert(row);
            encode_change(&mut block, row, value);
            if block.len() < BLOCK_BYTES && rows.peek().is_some() {
                continue;
            }
            file.write_all(&block)?;
            unsynced_bytes += block.len();
            if unsynced_bytes >= UNSYNCED_BYTES_MAX {
                file.sync_data()?;
                unsynced_bytes = 0;
            }
            blocks.push(Block {
                first: Bytes::copy_from_slice(first.take().unwrap_or(row)),
                offset,
                bytes: block.len(),
                checksum: crc32c::crc32c(&block),
            });
            offset += block.len() as u64;
            block.clear();
        }
        Ok(SpilledMemtable { file, blocks, row_hashes })
    }

    /// Returns the approximate memory that the block index and the hashes use.
    pub fn memory_bytes(&self) -> usize {
        self.row_hashes.len() * 4
            + self.blocks.iter().map(|block| block.first.len() + 64).sum::<usize>()
    }

    fn read(&self, block: &Block) -> Result<Vec<Change>, StoreError> {
        let mut bytes = vec![0; block.bytes];
        self.file.read_exact_at(&mut bytes, block.offset)?;
        (crc32c::crc32c(&bytes) == block.checksum)
            .then(|| decode_changes(bytes.into()))
            .flatten()
            .ok_or_else(|| StoreError::Damaged("a spilled memtable fails its checksum".into()))
    }

    /// Returns the number of blocks that start at or before `row`.
    fn blocks_to(&self, row: &[u8]) -> usize {
        self.blocks.partition_point(|block| block.first[..] <= *row)
    }

    /// Looks up a row. Returns `None` if the memtable lacks it, and `Some(None)` for a tombstone.
    pub fn get(&self, key: HashedKey) -> Result<Option<Option<Bytes>>, StoreError> {
        if !contains(&self.row_hashes, short_hash(key)) {
            return Ok(None);
        }
        let row = key.row();
        let Some(block) = self.blocks[..self.blocks_to(row)].last() else { return Ok(None) };
        let mut changes = self.read(block)?;
        let found = changes.binary_search_by(|(other, _)| other[..].cmp(row));
        Ok(found.ok().map(|position| changes.swap_remove(position).1))
    }

    /// Returns the changes with `first <= row < end`, in ascending or descending order.
    pub fn scan<'a>(
        &'a self,
        first: &[u8],
        end: Option<&[u8]>,
        reverse: bool,
    ) -> impl Iterator<Item = Result<Change, StoreError>> + 'a {
        let low = self.blocks_to(first).saturating_sub(1);
        let high = end.map_or(self.blocks.len(), |end| self.blocks_to(end)).max(low);
        let first = Bytes::copy_from_slice(first);
        let end = end.map(Bytes::copy_from_slice);
        let count = high - low;
        (0..count).map(move |step| if reverse { high - 1 - step } else { low + step }).flat_map(
            move |position| match self.read(&self.blocks[position]) {
                Ok(mut changes) => {
                    changes.retain(|(row, _)| {
                        *row >= first && end.as_ref().is_none_or(|end| row < end)
                    });
                    if reverse {
                        changes.reverse();
                    }
                    changes.into_iter().map(Ok).collect::<Vec<_>>()
                }
                Err(error) => vec![Err(error)],
            },
        )
    }
}

#[test]
fn interpolation_agrees_with_a_binary_search() {
    let mut random = fastrand::Rng::with_seed(1);
    for (count, highest) in [(0, 9), (1, u32::MAX), (50, 20), (5_000, 1 << 20), (5_000, u32::MAX)] {
        let mut hashes: Vec<u32> = (0..count).map(|_| random.u32(..=highest)).collect();
        hashes.sort_unstable();
        let near = hashes.iter().flat_map(|it| [it.wrapping_sub(1), *it, it.wrapping_add(1)]);
        for hash in near.step_by(1 + count / 1_000 * 2).chain([0, u32::MAX]) {
            assert_eq!(contains(&hashes, hash), hashes.binary_search(&hash).is_ok(), "{hash}");
        }
    }
}
