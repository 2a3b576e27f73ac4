//! Extracts parts of stored values, copying where a small slice would keep a large value in memory.

use std::ops::Range;

use bytes::Bytes;

/// Values up to this size are always sliced rather than copied, although a slice keeps the whole
/// value in memory.
const SHARED_BYTES_MAX: usize = 4 << 10;

/// Returns the bytes of `value` in `range`. A small part of a large value is copied, because a
/// slice would keep the whole value in memory while memory limits count only the part.
pub fn part_of(value: &Bytes, range: Range<usize>) -> Bytes {
    match value.len() > SHARED_BYTES_MAX && range.len() < value.len() / 2 {
        true => Bytes::copy_from_slice(&value[range]),
        false => value.slice(range),
    }
}

#[test]
fn a_small_part_does_not_keep_a_large_value() {
    let value = Bytes::from(vec![7; 1 << 20]);
    let small = part_of(&value, 5..8);
    assert!(value.is_unique());
    assert_eq!(small, [7; 3][..]);
    let _large = part_of(&value, 5..1 << 20);
    assert!(!value.is_unique());
}
