//! The row of the store that records the incarnation of each member.

use bytes::Buf;

use crate::store::{Rows, RowsMut, StoreError};

/// Space 0, beside the keyspace's own row: the life of each seat, u64 big-endian. It belongs to the
/// state, so that a head says exactly which admissions it covers.
const MEMBERS_ROW: [u8; 5] = [0, 0, 0, 0, b'L'];

/// The life of each seat as of the state that `rows` show; empty before the first leader.
pub fn members(rows: &dyn Rows) -> Result<Vec<u64>, StoreError> {
    let row = rows.get(&MEMBERS_ROW)?.unwrap_or_default();
    Ok(row.chunks_exact(8).map(|mut bytes| bytes.get_u64()).collect())
}

/// Says that no life of any seat has a vote, as in a cluster that is not founded.
pub fn forget_members(rows: &mut dyn RowsMut) {
    rows.delete(&MEMBERS_ROW);
}

pub fn change_members(
    rows: &mut dyn RowsMut,
    change: impl FnOnce(&mut Vec<u64>),
) -> Result<(), StoreError> {
    let mut lives = members(rows)?;
    change(&mut lives);
    let value: Vec<u8> = lives.iter().flat_map(|life| life.to_be_bytes()).collect();
    rows.put(&MEMBERS_ROW, value.into());
    Ok(())
}
