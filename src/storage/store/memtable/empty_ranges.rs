//! Tracks row ranges that are permanently empty, so that scans can skip their tombstones.

use bytes::Bytes;

/// Key ranges that are known to stay empty, at most one per four-byte key prefix.
#[derive(Default)]
pub(in crate::store) struct EmptyRanges {
    /// The prefix and the inclusive bounds of each range.
    ranges: Vec<([u8; 4], Bytes, Bytes)>,
}

impl EmptyRanges {
    /// Records that the row key range `first..=last` is empty. It must stay empty until all rows
    /// with the same four-byte prefix are discarded. One range is kept per prefix, so this replaces
    /// any earlier one.
    pub fn note(&mut self, first: Bytes, last: Bytes) {
        assert!(
            first <= last && space_of(&first) == space_of(&last),
            "invalid range: {} to {}",
            first.escape_ascii(),
            last.escape_ascii()
        );
        self.forget(space_of(&first));
        self.ranges.push((space_of(&first), first, last));
    }

    /// Returns the key at which a scan from `first` can start: the end of the empty range that
    /// contains `first`, or else `first` itself.
    pub fn first<'a>(&'a self, first: &'a [u8]) -> &'a [u8] {
        let range = self.range_beside(first).filter(|&(from, to)| from <= first && first < to);
        range.map_or(first, |(_, to)| to)
    }

    /// Asserts that a row being written is outside every empty range.
    pub fn check(&self, row: &[u8]) {
        let within = self.range_beside(row).is_some_and(|(from, to)| from <= row && row <= to);
        assert!(!within, "row {} was written into a range declared empty", row.escape_ascii());
    }

    /// Returns the bounds of the range that has the same prefix as `row`.
    fn range_beside(&self, row: &[u8]) -> Option<(&[u8], &[u8])> {
        let wanted = row.first_chunk()?;
        let (_, from, to) = self.ranges.iter().find(|(space, ..)| space == wanted)?;
        Some((from, to))
    }

    /// Forgets which range of row keys was known to be empty under the key prefix `space`.
    pub fn forget(&mut self, space: [u8; 4]) {
        self.ranges.retain(|(other, ..)| *other != space);
    }

    /// Removes all ranges.
    pub fn clear(&mut self) {
        self.ranges.clear();
    }

    /// Adds the empty ranges that were declared while a log entry was applied.
    pub fn extend(&mut self, of_entry: EmptyRanges) {
        of_entry.ranges.into_iter().for_each(|(_, first, last)| self.note(first, last));
    }
}

fn space_of(row: &[u8]) -> [u8; 4] {
    *row.first_chunk().expect("a row begins with its space")
}

#[test]
fn a_scan_starts_after_an_empty_range() {
    let mut empty = EmptyRanges::default();
    assert_eq!(empty.first(b"0001Da"), b"0001Da");
    empty.note(Bytes::from_static(b"0001D"), Bytes::from_static(b"0001Dk"));
    empty.note(Bytes::from_static(b"0002D"), Bytes::from_static(b"0002Db"));
    for (first, begins) in [
        ("0001C", "0001C"),
        ("0001D", "0001Dk"),
        ("0001Dc", "0001Dk"),
        ("0001Dk", "0001Dk"),
        ("0001Dl", "0001Dl"),
        ("0002D", "0002Db"),
    ] {
        assert_eq!(empty.first(first.as_bytes()), begins.as_bytes());
    }
    empty.note(Bytes::from_static(b"0001D"), Bytes::from_static(b"0001Dm"));
    assert_eq!(empty.first(b"0001Dl"), b"0001Dm");
    empty.forget(*b"0001");
    assert_eq!(empty.first(b"0001Dl"), b"0001Dl");
}

#[test]
#[should_panic(expected = "declared empty")]
fn writing_into_an_empty_range_panics() {
    let mut empty = EmptyRanges::default();
    empty.note(Bytes::from_static(b"0001D"), Bytes::from_static(b"0001Dk"));
    empty.check(b"0001Dl");
    empty.check(b"0001Db");
}
