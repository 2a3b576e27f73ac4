//! Stores rows whose keys exceed fjall's limit.
//!
//! A row key longer than [`PLAIN_BYTES`] is stored as its prefix plus a hash. Long keys with the
//! same prefix are adjacent, and a scan sorts each such group.

use bytes::Bytes;
use fjall::Slice;

use crate::store::rows::StoreError;

/// The longest row key that is stored unchanged. fjall's limit is 65,535 bytes.
pub(super) const PLAIN_BYTES: usize = 60_000;
pub(super) const HASH_BYTES: usize = blake3::OUT_LEN;

/// Returns the fjall key for a row, and the part of a long row key that does not fit in it. That
/// part must be stored in front of the value.
pub(super) fn stored(row: &[u8]) -> (Bytes, &[u8]) {
    match row.split_at_checked(PLAIN_BYTES) {
        None | Some((_, [])) => (Bytes::copy_from_slice(row), &[]),
        Some((prefix, rest)) => {
            (Bytes::from([prefix, blake3::hash(row).as_bytes()].concat()), rest)
        }
    }
}

/// Builds the stored value of a row with a long key, from the key's suffix `rest` and the row's
/// actual value.
pub(super) fn join(rest: &[u8], value: &[u8]) -> Vec<u8> {
    [&(rest.len() as u32).to_le_bytes(), rest, value].concat()
}

/// Splits the stored value of a row with a long key into the key's suffix and the row's actual
/// value.
pub(super) fn split(encoded: &[u8]) -> Result<(&[u8], &[u8]), StoreError> {
    let cut = || StoreError::Damaged("fjall: a row with a long key is truncated".into());
    let (length, encoded) = encoded.split_first_chunk::<4>().ok_or_else(cut)?;
    encoded.split_at_checked(u32::from_le_bytes(*length) as usize).ok_or_else(cut)
}

pub(super) fn is_long(key: &[u8]) -> bool {
    key.len() > PLAIN_BYTES
}

/// Returns the value of `row`, given a function that looks up a fjall key. The value is a copy,
/// because fjall's may be a slice that keeps a whole block alive.
pub(super) fn get(
    row: &[u8],
    look_up: impl FnOnce(&[u8]) -> Result<Option<Slice>, StoreError>,
) -> Result<Option<Bytes>, StoreError> {
    if !is_long(row) {
        return Ok(look_up(row)?.map(|value| Bytes::copy_from_slice(&value)));
    }
    let (key, rest) = stored(row);
    let Some(encoded) = look_up(&key)? else { return Ok(None) };
    let (stored_rest, value) = split(&encoded)?;
    Ok((stored_rest == rest).then(|| Bytes::copy_from_slice(value)))
}
