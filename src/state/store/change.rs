//! A change to one row, and its encoding in the flush journal and in spill files.

use bytes::Bytes;

/// A row key and its new value. `None` removes the row.
pub type Change = (Bytes, Option<Bytes>);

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

/// Decodes a sequence of changes. Returns `None` if the last one is truncated.
pub(super) fn decode_changes(mut rest: Bytes) -> Option<Vec<Change>> {
    let mut take = |count: usize| (count <= rest.len()).then(|| rest.split_to(count));
    let mut changes = Vec::new();
    while let Some(lengths) = take(8) {
        let row_length = u32::from_le_bytes(lengths[..4].try_into().ok()?) as usize;
        let value_length = u32::from_le_bytes(lengths[4..].try_into().ok()?) as usize;
        let row = take(row_length)?;
        let value = match value_length.checked_sub(1) {
            Some(value_length) => Some(take(value_length)?),
            None => None,
        };
        changes.push((row, value));
    }
    rest.is_empty().then_some(changes)
}
