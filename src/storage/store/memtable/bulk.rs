//! Distinguishes bulk rows, which memtables sort lazily, from rows that are always kept sorted.
//!
//! In a row key, the byte after the four-byte prefix is a tag that gives the kind of row (see
//! `keyspace`). Bulk rows hold user keys and the B-tree nodes of collections. They are numerous and
//! rarely scanned under the store's lock, so they stay unsorted until a scan needs them. The other
//! rows, such as the expiry index, are usually few and are scanned by many log entries, so they are
//! sorted on insertion.

/// The tag (the row key's type byte) of the rows that hold user keys. Memtables sort these rows
/// lazily.
pub const BULK_TAG: u8 = b'K';

/// The tag (the row key's type byte) of the rows that hold the B-tree nodes of collections. These
/// rows are never scanned, so memtables sort them lazily, like the rows of user keys.
pub const UNSCANNED_TAG: u8 = b'L';
const _: () = assert!(BULK_TAG + 1 == UNSCANNED_TAG, "the bulk tags must be adjacent");

/// The offset of the tag, the byte that gives the kind of row, in a row key.
const TAG_AT: usize = 4;

/// Returns whether `row` holds a user key or a collection's B-tree node. Memtables sort these
/// "bulk" rows lazily.
pub(in crate::store) fn is_bulk(row: &[u8]) -> bool {
    matches!(row.get(TAG_AT), Some(&(BULK_TAG | UNSCANNED_TAG)))
}

/// Returns whether `row` holds a node of a collection, or a page of a string.
pub(in crate::store) fn is_node(row: &[u8]) -> bool {
    row.get(TAG_AT) == Some(&UNSCANNED_TAG)
}

/// Returns whether `row` holds a user key.
pub(in crate::store) fn is_key(row: &[u8]) -> bool {
    row.get(TAG_AT) == Some(&BULK_TAG)
}

/// Returns whether `row` ends with its tag. Such a row holds a setting or a summary of its space.
pub(in crate::store) fn is_only_tag(row: &[u8]) -> bool {
    row.len() == TAG_AT + 1 && !is_bulk(row)
}

/// Returns whether the range `first <= row < end` can contain a lazily sorted row, that is, a user
/// key or a collection's B-tree node.
pub(in crate::store) fn may_be_bulk(first: &[u8], end: Option<&[u8]>) -> bool {
    if is_bulk(first) {
        return true;
    }
    let kept = first.len().min(TAG_AT);
    let mut space = [0; TAG_AT];
    space[..kept].copy_from_slice(&first[..kept]);
    let space = u32::from_be_bytes(space);
    let is_past_bulk = first.get(TAG_AT).is_some_and(|tag| *tag > UNSCANNED_TAG);
    let Some(space) = space.checked_add(u32::from(is_past_bulk)) else { return false };
    let [a, b, c, d] = space.to_be_bytes();
    end.is_none_or(|end| [a, b, c, d, BULK_TAG][..] < *end)
}

#[test]
fn ranges_without_bulk_rows_are_detected() {
    let is = |first: &[u8], end: &[u8]| may_be_bulk(first, Some(end));
    assert!(!is(b"\0\0\0\x01D", b"\0\0\0\x01E") && !is(b"\0\0\0\x01D123", b"\0\0\0\x01D124"));
    assert!(!is(b"\0\0\0\x01D", b"\0\0\0\x01K"), "the range ends before the bulk rows");
    assert!(is(b"\0\0\0\x01D", b"\0\0\0\x01K\0") && is(b"\0\0\0\x01", b"\0\0\0\x02"));
    assert!(is(b"\0\0\0\x01K", b"\0\0\0\x01L") && is(b"\0\0\0\x01Kx", b"\0\0\0\x01Kx\0"));
    assert!(!is(b"\0\0\0\0R", b"\0\0\0\0S") && !is(b"\0\0\0\0R", b"\0\0\0\x01K"));
    assert!(is(b"\0\0\0\0R", b"\0\0\0\x01L") && is(b"", b"\0\0\0\x01L"));
    assert!(!is(b"\0\0\0\x01M", b"\0\0\0\x02") && is(b"\0\0\0\x01M", b"\0\0\0\x02M"));
    assert!(may_be_bulk(b"", None) && may_be_bulk(b"\0\0\0\x01D", None));
    assert!(
        !may_be_bulk(b"\xff\xff\xff\xffretired", None) && may_be_bulk(b"\xff\xff\xff\xff", None)
    );
    assert!(is_bulk(b"\0\0\0\x01K") && !is_bulk(b"\0\0\0\x01") && !is_bulk(b"\0\0\0\x01DK"));
}
