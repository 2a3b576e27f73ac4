//! Stores rows whose keys exceed fjall's limit.
//!
//! The key of such a row is its first [`PLAIN_BYTES`] and its position among the table's long rows,
//! which keeps the order. The value is the postcard encoding of the rest of the row and its change.

use lsm_tree::{Error, InternalValue, Result, Slice, ValueType};

/// The longest row key that is stored unchanged. fjall's limit is 65,535 bytes.
pub(super) const PLAIN_BYTES: usize = 60_000;

pub(super) fn is_long(row: &[u8]) -> bool {
    row.len() > PLAIN_BYTES
}

pub(super) fn key(long_row: &[u8], position: u32) -> Slice {
    [&long_row[..PLAIN_BYTES], &position.to_be_bytes()].concat().into()
}

/// Returns the item for a change that follows this many long rows in its table. All items have the
/// same sequence number, because the order of the runs decides which one is the newest.
pub(super) fn encode(row: &[u8], value: Option<&[u8]>, long_rows: u32) -> InternalValue {
    if is_long(row) {
        let rest = postcard::to_stdvec(&(&row[PLAIN_BYTES..], value));
        let rest = rest.expect("a vector takes any length");
        return InternalValue::from_components(key(row, long_rows), rest, 0, ValueType::Value);
    }
    match value {
        Some(value) => InternalValue::from_components(row, value, 0, ValueType::Value),
        None => InternalValue::new_tombstone(row, 0),
    }
}

/// Returns the row of an item, and its value unless it is a tombstone.
pub(super) fn decode(item: InternalValue) -> Result<(Slice, Option<Slice>)> {
    if !is_long(&item.key.user_key) {
        let value = (!item.is_tombstone()).then_some(item.value);
        return Ok((item.key.user_key, value));
    }
    let (rest, value): (&[u8], Option<&[u8]>) =
        postcard::from_bytes(&item.value).map_err(|_| Error::InvalidHeader("a long row"))?;
    Ok(([&item.key.user_key[..PLAIN_BYTES], rest].concat().into(), value.map(Slice::from)))
}
