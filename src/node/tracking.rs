//! Records which items of a submission come from clients with CLIENT TRACKING. This is not part of
//! the log, so only the node that proposed an entry knows which client changed or read a key.

use std::ops::Range;

/// A client with CLIENT TRACKING enabled.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Keeper {
    /// The client id.
    pub client: u64,
    /// The keys that its transactions and scripts read are tracked.
    pub reads: bool,
    /// NOLOOP: the client gets no invalidations for its own writes.
    pub no_loop: bool,
}

/// Maps ascending ranges of items to tracking clients. Most items have none.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Keepers(Vec<(Range<u32>, Keeper)>);

impl Keepers {
    /// Assigns `count` items, starting at index `before`, to a client.
    pub fn push(&mut self, before: u32, count: u32, keeper: Keeper) {
        self.0.push((before..before + count, keeper));
    }

    /// Appends the ranges of `others`, shifted by `before` items.
    pub fn append(&mut self, before: u32, others: &Keepers) {
        let moved = |(items, keeper): &(Range<u32>, Keeper)| {
            (before + items.start..before + items.end, *keeper)
        };
        self.0.extend(others.0.iter().map(moved));
    }

    /// Returns the mapping for the items in `range`, renumbered from 0.
    pub fn slice(&self, range: Range<u32>) -> Keepers {
        let clipped = |(items, keeper): &(Range<u32>, Keeper)| {
            let (start, end) = (items.start.max(range.start), items.end.min(range.end));
            (start < end).then(|| (start - range.start..end - range.start, *keeper))
        };
        Keepers(self.0.iter().filter_map(clipped).collect())
    }

    /// Returns the tracking client that issued an item, if any.
    pub fn of(&self, item: u32) -> Option<Keeper> {
        let at = self.0.partition_point(|(items, _)| items.end <= item);
        self.0.get(at).filter(|(items, _)| items.contains(&item)).map(|(_, keeper)| *keeper)
    }

    /// Returns whether the reads of any item are tracked.
    pub fn keep_reads(&self) -> bool {
        self.0.iter().any(|(_, keeper)| keeper.reads)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn items_are_found_in_their_entry() {
        let keeper = |client| Keeper { client, reads: client == 2, no_loop: true };
        let (mut one, mut two, mut entry) = Default::default();
        Keepers::push(&mut one, 0, 3, keeper(1));
        Keepers::push(&mut two, 1, 1, keeper(2));
        Keepers::append(&mut entry, 2, &one);
        assert!(!entry.keep_reads());
        entry.append(5, &two);
        assert!(entry.keep_reads());
        let found: Vec<_> = (0..8).map(|item| entry.of(item).map(|keeper| keeper.client)).collect();
        assert_eq!(found, [None, None, Some(1), Some(1), Some(1), None, Some(2), None]);
    }
}
