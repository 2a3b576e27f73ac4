//! Clients that keep values of their own (CLIENT TRACKING), as their updates know them. The log says nothing of them:
//! only the node that proposed an entry can tell who changed what.

use std::ops::Range;

/// One of them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Keeper {
    /// Its number.
    pub client: u64,
    /// It keeps what its transactions and scripts read.
    pub reads: bool,
    /// NOLOOP: it does not want to hear of its own changes.
    pub no_loop: bool,
}

/// Which items are whose; most are nobody's.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Keepers(Vec<(Range<u32>, Keeper)>);

impl Keepers {
    /// The next items, behind so many.
    pub fn push(&mut self, before: u32, count: u32, keeper: Keeper) {
        self.0.push((before..before + count, keeper));
    }

    /// The same for items of which others know whose they are.
    pub fn append(&mut self, before: u32, others: &Keepers) {
        let moved = |(items, keeper): &(Range<u32>, Keeper)| {
            (before + items.start..before + items.end, *keeper)
        };
        self.0.extend(others.0.iter().map(moved));
    }

    /// Returns the same for these items alone, numbered from 0.
    pub fn slice(&self, range: Range<u32>) -> Keepers {
        let clipped = |(items, keeper): &(Range<u32>, Keeper)| {
            let (start, end) = (items.start.max(range.start), items.end.min(range.end));
            (start < end).then(|| (start - range.start..end - range.start, *keeper))
        };
        Keepers(self.0.iter().filter_map(clipped).collect())
    }

    /// Who proposed an item.
    pub fn of(&self, item: u32) -> Option<Keeper> {
        let at = self.0.partition_point(|(items, _)| items.end <= item);
        self.0.get(at).filter(|(items, _)| items.contains(&item)).map(|(_, keeper)| *keeper)
    }

    /// Whether anybody keeps what is read.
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
