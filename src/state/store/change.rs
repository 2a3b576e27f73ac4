//! A change to one row, and its encoding in the flush journal, in spill files and in sled's runs.

use bytes::Bytes;

/// A row key and its new value. `None` removes the row.
pub type Change = (Bytes, Option<Bytes>);

/// Returns the size of a change's row and value.
pub(super) fn change_bytes((row, value): &Change) -> usize {
    row.len() + value.as_ref().map_or(0, Bytes::len)
}

/// Appends one change: key length u32, value length plus one u32 (0 for a tombstone), key, value.
/// The integers are little-endian.
pub(super) fn encode_change(bytes: &mut Vec<u8>, row: &[u8], value: Option<&Bytes>) {
    bytes.extend_from_slice(&length(row.len()).to_le_bytes());
    let value_length = value.map_or(0, |value| length(value.len()) + 1);
    bytes.extend_from_slice(&value_length.to_le_bytes());
    bytes.extend_from_slice(row);
    bytes.extend_from_slice(value.map(|value| &value[..]).unwrap_or_default());
}

fn length(length: usize) -> u32 {
    u32::try_from(length).expect("rows and values are limited to 16 MiB before they are proposed")
}

/// Removes the first of some encoded changes, and returns it. Returns `None` if it is truncated.
pub(super) fn take_change<'a>(bytes: &mut &'a [u8]) -> Option<(&'a [u8], Option<&'a [u8]>)> {
    let mut length = || Some(u32::from_le_bytes(bytes.split_off(..4)?.try_into().ok()?) as usize);
    let (row_length, value_length) = (length()?, length()?);
    let row = bytes.split_off(..row_length)?;
    match value_length.checked_sub(1) {
        Some(value_length) => Some((row, Some(bytes.split_off(..value_length)?))),
        None => Some((row, None)),
    }
}

/// Decodes a sequence of changes. Returns `None` if the last one is truncated.
pub(super) fn decode_changes(bytes: Bytes) -> Option<Vec<Change>> {
    let (mut rest, mut changes) = (&bytes[..], Vec::new());
    while !rest.is_empty() {
        let (row, value) = take_change(&mut rest)?;
        changes.push((bytes.slice_ref(row), value.map(|value| bytes.slice_ref(value))));
    }
    Some(changes)
}
