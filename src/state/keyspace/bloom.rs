//! Stores a Bloom filter in two trees, which have the layout of a stream's:
//!
//! ```text
//! first tree:   block number u64 -> the start of that block of the bits
//! second tree:  empty name -> the description of the filter (`rdb/bloom.rs`)
//! ```
//!
//! The bits of all layers follow each other. Those that no element holds are zeros, so a new filter
//! takes no space, and an addition writes one leaf for each bit that it sets.

use bytes::Bytes;

use super::{Collection, ReadStream};
use crate::store::StoreError;

/// A block fills more than half of a leaf, so no leaf is written for the sake of another block. The size
/// is part of cluster version 5.
pub(crate) const BLOCK_BYTES: u64 = 1024;

const BLOCKS: usize = 0;
const DESCRIPTION: usize = 1;

/// Read access to a filter.
pub(crate) trait BloomBlocks: ReadStream {
    fn description(&self) -> Result<Option<Bytes>, Self::Error> {
        self.element(DESCRIPTION, b"")
    }

    /// Returns the start of a block. Its other bytes are zeros.
    fn block(&self, number: u64) -> Result<Bytes, Self::Error> {
        Ok(self.element(BLOCKS, &number.to_be_bytes())?.unwrap_or_default())
    }

    /// Returns `length` bytes of the bits, from `offset` on.
    fn bits(&self, offset: u64, length: usize) -> Result<Vec<u8>, Self::Error> {
        let (mut bits, end) = (vec![0; length], offset + length as u64);
        let skip = self.rank(BLOCKS, &(offset / BLOCK_BYTES).to_be_bytes())?;
        self.walk(BLOCKS, skip, false, &mut |block| {
            let damaged = || StoreError::Damaged("invalid block of a Bloom filter".into());
            let number = u64::from_be_bytes(*block.name.first_chunk().ok_or_else(damaged)?);
            let start = number.saturating_mul(BLOCK_BYTES);
            let (from, to) =
                (start.max(offset), start.saturating_add(block.value.len() as u64).min(end));
            if from < to {
                let part = &block.value[(from - start) as usize..(to - start) as usize];
                bits[(from - offset) as usize..][..part.len()].copy_from_slice(part);
            }
            Ok(start.saturating_add(BLOCK_BYTES) < end)
        })?;
        Ok(bits)
    }
}

impl<F: ReadStream> BloomBlocks for F {}

impl Collection<'_, '_> {
    /// Charges the work of a computation.
    pub(crate) fn spend(&self, steps: u64) {
        self.keyspace.meter().spend(steps);
    }

    pub(crate) fn put_description(&mut self, description: &[u8]) -> Result<(), StoreError> {
        self.put_element(DESCRIPTION, b"", description).map(drop)
    }

    pub(crate) fn put_block(&mut self, number: u64, bytes: &[u8]) -> Result<(), StoreError> {
        self.put_element(BLOCKS, &number.to_be_bytes(), bytes).map(drop)
    }
}
