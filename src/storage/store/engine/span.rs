//! Positions and ranges among sorted rows.

use std::ops::{Bound, Range};

use bytes::Bytes;

/// The position from which rows are read.
#[derive(Clone, Copy)]
pub enum Seek<'a> {
    /// Ascending, from this row on.
    From(&'a [u8]),
    /// Descending, below this row or from the end.
    Below(Option<&'a [u8]>),
}

impl Seek<'_> {
    /// Returns whether a range with this lower bound begins at or before the position.
    pub fn reaches(self, low: &[u8]) -> bool {
        match self {
            Seek::From(row) => low <= row,
            Seek::Below(end) => end.is_none_or(|end| low < end),
        }
    }
}

/// The rows with `first <= row < end`, and the direction in which they are read.
#[derive(Clone)]
pub struct Span {
    pub first: Bytes,
    pub end: Option<Bytes>,
    pub reverse: bool,
}

impl Span {
    pub fn from(first: Bytes) -> Span {
        Span { first, end: None, reverse: false }
    }

    pub fn ends_above(&self, row: &[u8]) -> bool {
        Seek::Below(self.end.as_deref()).reaches(row)
    }

    pub fn bounds(&self) -> (Bound<&[u8]>, Bound<&[u8]>) {
        (
            Bound::Included(&self.first),
            self.end.as_deref().map_or(Bound::Unbounded, Bound::Excluded),
        )
    }

    /// Removes `row` and all rows that come before it in this direction.
    pub fn skip_through(&mut self, row: Bytes) {
        match self.reverse {
            true => self.end = Some(row),
            false => self.first = [&row[..], &[0]].concat().into(),
        }
    }

    /// Removes the position that comes next in this direction.
    pub fn take(&self, positions: &mut Range<usize>) -> Option<usize> {
        if self.reverse { positions.next_back() } else { positions.next() }
    }
}

/// Returns the length of the common prefix.
pub fn shared_bytes(one: &[u8], other: &[u8]) -> usize {
    let words = one.as_chunks::<8>().0.iter().zip(other.as_chunks::<8>().0);
    let at = 8 * words.take_while(|(one, other)| one == other).count();
    at + one[at..].iter().zip(&other[at..]).take_while(|(one, other)| one == other).count()
}

/// Returns the shortest bound with `left < bound <= right`. `left` must be below `right`.
pub fn separator<'a>(left: &[u8], right: &'a [u8]) -> &'a [u8] {
    &right[..=shared_bytes(left, right)]
}
