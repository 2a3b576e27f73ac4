//! The encoding of a value in the engine: a CRC32C of the key and the value, followed by the value.
//!
//! The checksum covers the key so that a value found under the wrong key is detected as corrupt.

use bytes::{BufMut, Bytes, BytesMut};

use crate::store::memtable::bulk::is_bulk;
use crate::store::portion::{Part, Portion, STORED_PREFIX_BYTES};
use crate::store::rows::StoreError;

const CHECKSUM_BYTES: usize = 4;

fn checksum(row: &[u8], value: &[u8]) -> u32 {
    crc32c::crc32c_append(crc32c::crc32c(row), value)
}

/// Returns the value with its checksum prepended.
pub(in crate::store) fn add_checksum(row: &[u8], value: &[u8]) -> Bytes {
    let mut bytes = BytesMut::with_capacity(CHECKSUM_BYTES + value.len());
    bytes.put_u32_le(checksum(row, value));
    bytes.put_slice(value);
    bytes.freeze()
}

/// Verifies the checksum of a value read from the engine, and returns the value without it.
pub(in crate::store) fn verify_checksum(
    row: &[u8],
    checksummed: &Bytes,
) -> Result<Bytes, StoreError> {
    let expected = checksummed
        .first_chunk::<CHECKSUM_BYTES>()
        .map(|bytes| u32::from_le_bytes(*bytes))
        .ok_or_else(|| damaged(row, "is truncated"))?;
    let value = checksummed.slice(CHECKSUM_BYTES..);
    if checksum(row, &value) != expected {
        return Err(damaged(row, "fails its checksum"));
    }
    Ok(value)
}

/// Like [`verify_checksum`]. A prefix is covered only by the checksums of its table.
pub(in crate::store) fn verify_portion(
    row: &[u8],
    stored: &Portion,
) -> Result<Portion, StoreError> {
    if stored.has(Part::Whole) {
        return verify_checksum(row, &stored.bytes).map(Portion::whole);
    }
    if !(CHECKSUM_BYTES + STORED_PREFIX_BYTES..stored.length).contains(&stored.bytes.len()) {
        return Err(damaged(row, "has an invalid prefix"));
    }
    Ok(Portion {
        bytes: stored.bytes.slice(CHECKSUM_BYTES..),
        length: stored.length - CHECKSUM_BYTES,
    })
}

/// Returns the prefix that a table keeps apart from a large value. Only keys and tree nodes have one.
pub(super) fn stored_prefix<'a>(row: &[u8], checksummed: &'a [u8]) -> Option<&'a [u8]> {
    checksummed.get(..CHECKSUM_BYTES + STORED_PREFIX_BYTES).filter(|_| is_bulk(row))
}

fn damaged(row: &[u8], what: &str) -> StoreError {
    let shown = &row[..row.len().min(64)];
    StoreError::Damaged(format!("the engine's value of row {} {what}", shown.escape_ascii()))
}
