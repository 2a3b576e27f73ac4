//! A change to one row.

use bytes::Bytes;

/// A row key and its new value. `None` removes the row.
pub type Change = (Bytes, Option<Bytes>);

/// Returns the size of a change's row and value.
pub(super) fn change_bytes((row, value): &Change) -> usize {
    row.len() + value.as_ref().map_or(0, Bytes::len)
}
