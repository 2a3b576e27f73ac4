//! The encoding of one block, which holds all rows with `low <= row < high`.
//!
//! Its key in sled is a zero byte and `high`. The last block has no upper bound, and its key is the
//! single byte 1. The value is a CRC32C of the key and the rest of the value, then `low`, and then
//! each row and its value in ascending order. `low`, rows and values begin with their length. The
//! integers are little-endian u32.
//!
//! For a block in a file, sled has a *reference* instead: a checksum as above, four bytes 0xff, the
//! [`Pointer`], and the block's own checksum.

use std::iter;

use bytes::Bytes;
use sled::IVec;

use super::value_files::Pointer;

const CHECKSUM_BYTES: usize = 4;
const LENGTH_BYTES: usize = 4;
/// No lower bound has this length.
const REFERENCE: [u8; LENGTH_BYTES] = [u8::MAX; LENGTH_BYTES];

/// A block whose checksum has been verified.
#[derive(Clone)]
pub(super) struct Block {
    key: IVec,
    stored: IVec,
    value: Bytes,
    /// The offset of the first row in `value`.
    rows_at: usize,
}

/// Returns the key of the block with the upper bound `high`.
pub(super) fn block_key(high: Option<&[u8]>) -> Vec<u8> {
    high.map_or(vec![1], |high| [&[0], high].concat())
}

/// Returns the [`block_key`] of the lowest bound that is above `row`.
pub(super) fn key_above(row: &[u8]) -> Vec<u8> {
    [&[0], row, &[0]].concat()
}

fn checksum(key: &[u8], contents: &[u8]) -> [u8; CHECKSUM_BYTES] {
    crc32c::crc32c_append(crc32c::crc32c(key), contents).to_le_bytes()
}

/// Returns a value for sled's `key` that consists of a checksum and `parts`.
pub(super) fn with_checksum(key: &[u8], parts: &[&[u8]]) -> IVec {
    let mut value = [&[&[0; CHECKSUM_BYTES][..]], parts].concat().concat();
    let (sum, contents) = value.split_at_mut(CHECKSUM_BYTES);
    sum.copy_from_slice(&checksum(key, contents));
    value.into()
}

/// Returns what follows the checksum in the `value` of `key`, or `None` if either is damaged.
pub(super) fn checked<'a>(key: &[u8], value: &'a [u8]) -> Option<&'a [u8]> {
    let (sum, contents) = value.split_first_chunk::<CHECKSUM_BYTES>()?;
    (*sum == checksum(key, contents)).then_some(contents)
}

fn length_of(field: &[u8]) -> [u8; LENGTH_BYTES] {
    u32::try_from(field.len()).expect("rows are limited before they are proposed").to_le_bytes()
}

fn push_field(bytes: &mut Vec<u8>, field: &[u8]) {
    bytes.extend_from_slice(&length_of(field));
    bytes.extend_from_slice(field);
}

fn take_field<'a>(bytes: &mut &'a [u8]) -> Option<&'a [u8]> {
    let (length, rest) = bytes.split_first_chunk::<LENGTH_BYTES>()?;
    let (field, rest) = rest.split_at_checked(u32::from_le_bytes(*length) as usize)?;
    *bytes = rest;
    Some(field)
}

/// Appends a row to encoded rows.
pub(super) fn push_row(rows: &mut Vec<u8>, row: &[u8], value: &[u8]) {
    push_field(rows, row);
    push_field(rows, value);
}

/// Removes the first of some encoded rows, and returns it with its value.
pub(super) fn take_row<'a>(rows: &mut &'a [u8]) -> Option<(&'a [u8], &'a [u8])> {
    Some((take_field(rows)?, take_field(rows)?))
}

/// Returns sled's key and value for a block of encoded `rows`.
pub(super) fn encode(low: &[u8], high: Option<&[u8]>, rows: &[u8]) -> (IVec, IVec) {
    let key = block_key(high);
    let value = with_checksum(&key, &[&length_of(low), low, rows]);
    (key.into(), value)
}

/// Returns the shortest bound with `left < bound <= right`.
pub(super) fn separator<'a>(left: &[u8], right: &'a [u8]) -> &'a [u8] {
    let shared = left.iter().zip(right).take_while(|(left, right)| left == right).count();
    &right[..=shared]
}

/// Returns sled's value for the block `value`, which is at `pointer`.
pub(super) fn reference(key: &[u8], pointer: Pointer, value: &[u8]) -> IVec {
    with_checksum(key, &[&REFERENCE, &pointer.encode(key), &value[..CHECKSUM_BYTES]])
}

/// Returns where the block is, if sled's value is a reference.
pub(super) fn pointer_in(key: &[u8], stored: &[u8]) -> Option<Pointer> {
    let fields = stored.get(CHECKSUM_BYTES..)?.strip_prefix(&REFERENCE)?;
    Pointer::decode(key, fields.split_last_chunk::<CHECKSUM_BYTES>()?.0)
}

impl Block {
    /// Returns `None` if the block `value` is damaged, or is not the one that sled has `stored`.
    pub fn decode(key: IVec, stored: IVec, value: Bytes) -> Option<Block> {
        let mut contents = checked(&key, &value)?;
        if *stored != *value && !stored.ends_with(&value[..CHECKSUM_BYTES]) {
            return None;
        }
        take_field(&mut contents)?;
        let rows_at = value.len() - contents.len();
        Some(Block { key, stored, value, rows_at })
    }

    pub fn key(&self) -> &IVec {
        &self.key
    }

    /// Returns the value in sled.
    pub fn stored(&self) -> &[u8] {
        &self.stored
    }

    /// Returns the encoded block.
    pub fn value(&self) -> &[u8] {
        &self.value
    }

    pub fn low(&self) -> &[u8] {
        &self.value[CHECKSUM_BYTES + LENGTH_BYTES..self.rows_at]
    }

    pub fn high(&self) -> Option<&[u8]> {
        self.key.strip_prefix(&[0])
    }

    /// Returns the rows and their values in ascending order.
    pub fn rows(&self) -> impl Iterator<Item = (&[u8], &[u8])> {
        let mut rows = &self.value[self.rows_at..];
        iter::from_fn(move || take_row(&mut rows))
    }
}
