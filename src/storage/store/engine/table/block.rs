//! The encoding of a block, which is a sequence of changes in ascending order.
//!
//! A change consists of three varints, the rest of its row, and its value. The varints are the
//! length of the prefix that the row shares with the previous one, the length of the rest, and the
//! length of the value plus one, or 0 for a tombstone.

use std::ops::Range;

use bytes::Bytes;

use crate::store::engine::span::shared_bytes;
use crate::store::rows::StoreError;

/// Returns the error for bytes that pass their checksum but cannot be decoded.
pub(super) fn malformed() -> StoreError {
    StoreError::Damaged("a table of the store is malformed".into())
}

pub(super) fn push_varint(bytes: &mut Vec<u8>, mut number: usize) {
    while number >= 0x80 {
        bytes.push(number as u8 | 0x80);
        number >>= 7;
    }
    bytes.push(number as u8);
}

#[inline]
pub(super) fn take_varint(bytes: &mut &[u8]) -> Option<usize> {
    let (mut number, mut shift) = (0, 0);
    loop {
        let byte = *bytes.split_off_first()?;
        number |= usize::from(byte & 0x7f).checked_shl(shift)?;
        if byte < 0x80 {
            return Some(number);
        }
        shift += 7;
    }
}

/// Appends a change to a block. `previous` is the block's last row, or empty.
pub(super) fn push_change(block: &mut Vec<u8>, previous: &[u8], row: &[u8], value: Option<&[u8]>) {
    let shared = shared_bytes(previous, row);
    push_varint(block, shared);
    push_varint(block, row.len() - shared);
    push_varint(block, value.map_or(0, |value| value.len() + 1));
    block.extend_from_slice(&row[shared..]);
    block.extend_from_slice(value.unwrap_or_default());
}

struct Encoded<'a> {
    shared: usize,
    rest: &'a [u8],
    value: Option<&'a [u8]>,
}

#[inline]
fn take_change<'a>(block: &mut &'a [u8]) -> Option<Encoded<'a>> {
    let (shared, rest_bytes) = (take_varint(block)?, take_varint(block)?);
    let value_bytes = take_varint(block)?.checked_sub(1);
    let rest = block.split_off(..rest_bytes)?;
    let value = block.split_off(..value_bytes.unwrap_or(0))?;
    Some(Encoded { shared, rest, value: value_bytes.map(|_| value) })
}

/// Visits the values of all rows up to and including `row`, and returns whether `row` is there.
pub(super) fn visit_through<'a>(
    mut block: &'a [u8],
    row: &[u8],
    mut visit: impl FnMut(Option<&'a [u8]>),
) -> Result<bool, StoreError> {
    // The previous row is below `row`, and shares this many bytes with it. A row that shares more
    // with the previous one is below `row` too, and one that shares less is above.
    let mut matched = 0;
    while !block.is_empty() {
        let Encoded { shared, rest, value } = take_change(&mut block).ok_or_else(malformed)?;
        if shared < matched {
            break;
        }
        if shared == matched {
            let more = shared_bytes(rest, &row[matched..]);
            matched += more;
            match (rest.get(more), row.get(matched)) {
                (None, None) => {
                    visit(value);
                    return Ok(true);
                }
                (found, wanted) if found > wanted => break,
                _ => {}
            }
        }
        visit(value);
    }
    Ok(false)
}

/// A block that has been decoded for access by position.
#[derive(Default)]
pub(super) struct Block {
    encoded: Bytes,
    rows: Vec<u8>,
    /// Where each row is in `rows`, and its value in `encoded`.
    changes: Vec<(Range<usize>, Option<Range<usize>>)>,
}

impl Block {
    /// Replaces the contents, and reuses their memory.
    pub fn load(&mut self, encoded: Bytes) -> Result<(), StoreError> {
        self.rows.clear();
        self.changes.clear();
        let (mut left, mut row) = (&encoded[..], 0..0);
        while !left.is_empty() {
            let change = take_change(&mut left).filter(|change| change.shared <= row.len());
            let Encoded { shared, rest, value } = change.ok_or_else(malformed)?;
            self.rows.extend_from_within(row.start..row.start + shared);
            self.rows.extend_from_slice(rest);
            row = row.end..self.rows.len();
            let end = encoded.len() - left.len();
            self.changes.push((row.clone(), value.map(|value| end - value.len()..end)));
        }
        self.encoded = encoded;
        Ok(())
    }

    pub fn len(&self) -> usize {
        self.changes.len()
    }

    pub fn row(&self, at: usize) -> &[u8] {
        &self.rows[self.changes[at].0.clone()]
    }

    pub fn value(&self, at: usize) -> Option<&[u8]> {
        self.changes[at].1.clone().map(|value| &self.encoded[value])
    }

    /// Returns the number of leading rows that pass `test`.
    pub fn count_while(&self, test: impl Fn(&[u8]) -> bool) -> usize {
        self.changes.partition_point(|(row, _)| test(&self.rows[row.clone()]))
    }
}
