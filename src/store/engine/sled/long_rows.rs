//! Stores each long row under a key of its own in sled, away from the blocks.
//!
//! sled rewrites a whole page for a few changes, and a lookup verifies a whole block. A row of some
//! megabytes would therefore slow down all its neighbours. In their block, only the first bytes of a
//! long row remain, as a stub with an empty value. Shorter rows sort against the stub as they do
//! against the row.
//!
//! Invariant: a stub exists exactly if a long row begins with it. Both change in one atomic batch.

use std::ops::Bound::{Excluded, Included};

use bytes::Bytes;
use sled::IVec;

use super::block::{checked, with_checksum};
use super::blocks::{Visit, Write};
use super::guarded;
use crate::store::change::Change;
use crate::store::rows::StoreError;

/// A row of at least this length is long. The length is part of the format.
pub(super) const STUB_BYTES: usize = 2048;

/// The first byte of sled's keys for spacers and for long rows. The keys of blocks sort before both.
const SPACER: u8 = 2;
const LONG_ROW: u8 = 3;
/// A page of sled holds about 16 keys, so no page reaches across this many empty keys.
const SPACERS: u8 = 64;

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

pub(super) fn get(db: &sled::Db, row: &[u8]) -> Result<Option<Bytes>, StoreError> {
    let key = key_of(row);
    let stored = guarded(|| db.get(&key))?;
    stored.map(|stored| value_of(&key, &stored).map(Bytes::copy_from_slice)).transpose()
}

/// Visits the rows that begin with `stub` and have `first <= row < end`. Returns whether the scan continues.
pub(super) fn scan(
    db: &sled::Db,
    stub: &[u8],
    (first, end): (&[u8], Option<&[u8]>),
    reverse: bool,
    visit: &mut Visit,
) -> Result<bool, StoreError> {
    let mut low = key_of(first.max(stub));
    let mut high = end.map(key_of).into_iter().fold(key_after(stub), Vec::min);
    while low < high {
        let found = guarded(|| {
            let mut range = db.range::<&[u8], _>((Included(&low[..]), Excluded(&high[..])));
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
    db: &sled::Db,
    changes: &[Change],
) -> Result<(Vec<Change>, Vec<Write>), StoreError> {
    // sled splits a page only between two operations, so the spacers are not written as a batch.
    if !guarded(|| db.contains_key([SPACER, SPACERS]))? {
        for number in 0..=SPACERS {
            guarded(|| db.insert([SPACER, number], IVec::default()))?;
        }
    }
    let mut stubs = Vec::new();
    for group in changes.chunk_by(|one, other| stub_of(&one.0) == stub_of(&other.0)) {
        let stub = group[0].0.slice(..STUB_BYTES);
        let mut is_used = group.iter().any(|(_, value)| value.is_some());
        if !is_used {
            scan(db, &stub, (&[], None), false, &mut |row, _| {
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
