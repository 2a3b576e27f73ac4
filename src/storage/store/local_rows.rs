//! The store's internal metadata rows in the engine. Views and snapshots do not include them.

use bytes::{BufMut, Bytes, BytesMut};

/// The four-byte key prefix of the store's internal metadata rows. It sorts after all other
/// prefixes.
pub const LOCAL_SPACE: u32 = u32::MAX;

/// The lowest possible key of an internal row.
pub(super) const LOCAL_FIRST: [u8; 4] = LOCAL_SPACE.to_be_bytes();

/// The key of the row that stores the engine's applied index: the index of the last log entry whose
/// changes are all in the engine, as a little-endian u64.
pub(super) const MARKER: &[u8] = b"\xff\xff\xff\xffapplied";

/// The key of the row that stores [`super::StoreSpace::purged_index`], in the same encoding.
pub(super) const PURGED: &[u8] = b"\xff\xff\xff\xffpurged";

/// The common prefix of the rows of [`super::size_sample`], and their upper bound. They sort after
/// all other rows.
pub(super) const SAMPLE_FIRST: &[u8] = b"\xff\xff\xff\xffsample";
pub(super) const SAMPLE_END: &[u8] = b"\xff\xff\xff\xffsamplf";

const RETIRED: &[u8] = b"\xff\xff\xff\xffretired";

/// The exclusive upper bound of the keys that [`retired`] returns: their common prefix with the
/// last byte incremented.
pub(super) const RETIRED_END: &[u8] = b"\xff\xff\xff\xffretiree";

/// The lower bound of the keys that [`retired`] returns.
pub(super) const RETIRED_FIRST: &[u8] = RETIRED;

/// Returns the key of the metadata row which records that the key prefix `space` is no longer used,
/// and that the rows with this prefix still have to be deleted.
pub(super) fn retired(space: u32) -> Bytes {
    let mut row = BytesMut::with_capacity(RETIRED.len() + 4);
    row.put_slice(RETIRED);
    row.put_u32(space);
    row.freeze()
}

/// The inverse of [`retired`]: returns the discarded key prefix that a metadata row's key refers
/// to.
pub(super) fn retired_space(row: &[u8]) -> Option<u32> {
    let space = row.strip_prefix(RETIRED)?;
    Some(u32::from_be_bytes(space.try_into().ok()?))
}

/// Returns the inclusive start and exclusive end of the keys with the prefix `space`. The highest
/// prefix has no end.
pub(super) fn space_range(space: u32) -> ([u8; 4], Option<[u8; 4]>) {
    (space.to_be_bytes(), space.checked_add(1).map(u32::to_be_bytes))
}

/// Decodes the log index that is stored in the metadata row [`MARKER`].
pub(super) fn index_of(value: &[u8]) -> Option<u64> {
    Some(u64::from_le_bytes(value.try_into().ok()?))
}
