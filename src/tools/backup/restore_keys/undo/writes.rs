//! Selects the writes to undo.

use std::fmt;
use std::str::FromStr;

use crate::backup::{Filter, LoggedWrite, Moment};

/// A range of log indexes, with both of its ends, or one write at an index.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct IndexRange {
    pub(super) first: u64,
    pub(super) last: u64,
    /// The position of that write in its entry.
    item: Option<usize>,
}

impl FromStr for IndexRange {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<IndexRange, Self::Err> {
        let ((first, last), item) = match text.split_once('.') {
            Some((index, item)) => ((index, index), Some(item.trim().parse())),
            None => (text.split_once('-').unwrap_or((text, text)), None),
        };
        match (first.trim().parse(), last.trim().parse(), item.transpose()) {
            (Ok(first @ 1..), Ok(last), Ok(item)) if first <= last => {
                Ok(IndexRange { first, last, item })
            }
            _ => Err(
                "expected an index from `arakoon history`, a range such as 5171-5180, or one write such as 5171.2",
            ),
        }
    }
}

impl fmt::Display for IndexRange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            IndexRange { first, item: Some(item), .. } => write!(f, "{first}.{item}"),
            IndexRange { first, last, .. } if first == last => write!(f, "{first}"),
            IndexRange { first, last, .. } => write!(f, "{first}-{last}"),
        }
    }
}

/// The writes at some indexes that match a filter.
#[derive(Clone, Debug)]
pub struct Writes {
    pub(super) ranges: Vec<IndexRange>,
    pub(super) filter: Filter,
    /// Whether [`Writes::add`] may extend the last range.
    is_open: bool,
}

impl Writes {
    /// Selects the writes in `ranges` that have the command, key and user of `filter`.
    pub fn new(ranges: Vec<IndexRange>, filter: Filter) -> Writes {
        Writes { ranges, filter, is_open: false }
    }

    /// Adds the next entry that the history of the backup has visited with the same filter.
    pub fn add(&mut self, moment: Moment, writes: &[LoggedWrite]) {
        // After a correction of the clock, a span of time can be several ranges of indexes.
        self.is_open &= self.filter.spans(moment);
        // The writes without keys belong to it too, so that the undo can say which of them stay.
        if !writes.is_empty() {
            let open = self.ranges.pop_if(|_| self.is_open);
            let last = moment.index.0;
            self.ranges.push(IndexRange {
                first: open.map_or(last, |it| it.first),
                last,
                item: None,
            });
            self.is_open = true;
        }
    }

    /// Returns the ranges of indexes.
    pub fn ranges(&self) -> &[IndexRange] {
        &self.ranges
    }

    pub(super) fn includes(&self, index: u64) -> bool {
        self.ranges.iter().any(|range| (range.first..=range.last).contains(&index))
    }

    pub(super) fn selects(&self, (index, item): (u64, usize), write: &LoggedWrite) -> bool {
        let has_write = |range: &IndexRange| {
            (range.first..=range.last).contains(&index) && range.item.is_none_or(|it| it == item)
        };
        self.ranges.iter().any(has_write) && self.filter.matches(write)
    }

    /// Returns the range from the first index to the last.
    pub(super) fn span(&self) -> Option<IndexRange> {
        self.ranges.iter().copied().reduce(|all, next| IndexRange {
            first: all.first.min(next.first),
            last: all.last.max(next.last),
            item: None,
        })
    }
}
