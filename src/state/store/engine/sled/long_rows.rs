//! Stores each long row under a key of its own, in another tree of sled than the blocks.
//!
//! sled rewrites a whole page for a few changes, and a lookup verifies a whole block. A row of some
//! megabytes would therefore slow down all its neighbours. In their block, only the first bytes of a
//! long row remain, as a stub with an empty value. Shorter rows sort against the stub as they do
//! against the row.
//!
//! Invariant: a stub exists exactly if a long row begins with it. Both change in one atomic batch.

use std::ops::Bound::{Excluded, Included};

use bytes::Bytes;

use super::block::{checked, with_checksum};
use super::blocks::{Visit, Write};
use super::guarded;
use crate::store::change::Change;
use crate::store::rows::StoreError;

/// A row of at least this length is long. The length is part of the format.
pub(super) const STUB_BYTES: usize = 2048;

/// The name of sled's tree for long rows. Long keys enlarge the inner pages of a tree too.
pub(super) const TREE: &str = "long rows";
/// The first byte of the keys in that tree. No key of a block begins with it.
pub(super) const LONG_ROW: u8 = 2;

pub(super) fn is_long(row: &[u8]) -> bool {
    row.len() >= STUB_BYTES
}

/// Returns the stub of a long row, and any other row as it is.
pub(super) fn stub_of(row: &[u8]) -> &[u8] {
    &row[..row.len().min(STUB_BYTES)]
}

fn key_of(row: &[u8]) -> Vec<u8> {
    [&[LONG_ROW], row].concat()
}

/// Returns the lowest key above those of all rows that begin with `stub`.
fn key_after(stub: &[u8]) -> Vec<u8> {
    let kept = stub.iter().rposition(|byte| *byte != u8::MAX).map_or(0, |last| last + 1);
    let mut key = key_of(&stub[..kept]);
    key[kept] += 1;
    key
}

fn value_of<'a>(key: &[u8], stored: &'a [u8]) -> Result<&'a [u8], StoreError> {
    checked(key, stored).ok_or_else(|| StoreError::Damaged("sled: a long row is damaged".into()))
}

pub(super) fn get(tree: &sled::Tree, row: &[u8]) -> Result<Option<Bytes>, StoreError> {
    let key = key_of(row);
    let stored = guarded(|| tree.get(&key))?;
    stored.map(|stored| value_of(&key, &stored).map(Bytes::copy_from_slice)).transpose()
}

/// Visits the rows that begin with `stub` and have `first <= row < end`. Returns whether the scan continues.
pub(super) fn scan(
    tree: &sled::Tree,
    stub: &[u8],
    (first, end): (&[u8], Option<&[u8]>),
    reverse: bool,
    visit: &mut Visit,
) -> Result<bool, StoreError> {
    let mut low = key_of(first.max(stub));
    let mut high = end.map(key_of).into_iter().fold(key_after(stub), Vec::min);
    while low < high {
        let found = guarded(|| {
            let mut range = tree.range::<&[u8], _>((Included(&low[..]), Excluded(&high[..])));
            if reverse { range.next_back() } else { range.next() }.transpose()
        })?;
        let Some((key, stored)) = found else { break };
        if !visit(&key[1..], value_of(&key, &stored)?)? {
            return Ok(false);
        }
        match reverse {
            true => high = key.to_vec(),
            false => low = [&key[..], &[0]].concat(),
        }
    }
    Ok(true)
}

/// Returns the changes of stubs and the writes to sled that apply the sorted `changes` of long rows.
pub(super) fn prepare(
    tree: &sled::Tree,
    changes: &[Change],
) -> Result<(Vec<Change>, Vec<Write>), StoreError> {
    let mut stubs = Vec::new();
    for group in changes.chunk_by(|one, other| stub_of(&one.0) == stub_of(&other.0)) {
        let stub = group[0].0.slice(..STUB_BYTES);
        let mut is_used = group.iter().any(|(_, value)| value.is_some());
        if !is_used {
            scan(tree, &stub, (&[], None), false, &mut |row, _| {
                is_used = group.binary_search_by(|(deleted, _)| deleted[..].cmp(row)).is_err();
                Ok(!is_used)
            })?;
        }
        stubs.push((stub, is_used.then(Bytes::new)));
    }
    let writes = changes.iter().map(|(row, value)| {
        let key = key_of(row);
        let stored = value.as_ref().map(|value| with_checksum(&key, &[value]));
        (key.into(), stored)
    });
    Ok((stubs, writes.collect()))
}
