//! Records which items (commands or transactions) of a batch of writes come from clients with
//! CLIENT TRACKING. This is not part of the log, so only the node that proposed an entry knows
//! which client changed or read a key.

use std::ops::Range;

/// A client with CLIENT TRACKING enabled.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TrackingClient {
    /// The client id.
    pub client: u64,
    /// Whether the keys read by the client's transactions and scripts are tracked.
    pub reads: bool,
    /// NOLOOP: the client gets no invalidations for its own writes.
    pub no_loop: bool,
}

/// Maps ascending ranges of command indexes to the clients with CLIENT TRACKING that sent those
/// commands. Most commands have no such client.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TrackingClients(Vec<(Range<u32>, TrackingClient)>);

impl TrackingClients {
    /// Records that `tracking_client` sent `count` consecutive commands of a batch, starting at
    /// position `before`.
    pub fn push(&mut self, before: u32, count: u32, tracking_client: TrackingClient) {
        self.0.push((before..before + count, tracking_client));
    }

    /// Appends the command ranges of `others`, shifting their indexes up by `before`.
    pub fn append(&mut self, before: u32, others: &TrackingClients) {
        let moved = |(items, tracking_client): &(Range<u32>, TrackingClient)| {
            (before + items.start..before + items.end, *tracking_client)
        };
        self.0.extend(others.0.iter().map(moved));
    }

    /// Returns the tracking clients of the commands in `range`, with the command indexes shifted to
    /// start at 0.
    pub fn slice(&self, range: Range<u32>) -> TrackingClients {
        let clipped = |(items, tracking_client): &(Range<u32>, TrackingClient)| {
            let (start, end) = (items.start.max(range.start), items.end.min(range.end));
            (start < end).then(|| (start - range.start..end - range.start, *tracking_client))
        };
        TrackingClients(self.0.iter().filter_map(clipped).collect())
    }

    /// Returns the client that sent the command at index `item` of the batch, if that client has
    /// CLIENT TRACKING enabled.
    pub fn of(&self, item: u32) -> Option<TrackingClient> {
        let at = self.0.partition_point(|(items, _)| items.end <= item);
        self.0
            .get(at)
            .filter(|(items, _)| items.contains(&item))
            .map(|(_, tracking_client)| *tracking_client)
    }

    /// Returns the index of each command that has a tracking client, with that client's id, in order.
    pub fn items(&self) -> impl Iterator<Item = (u32, u64)> {
        self.0.iter().flat_map(|(items, sender)| items.clone().map(|item| (item, sender.client)))
    }

    /// Returns whether any of the clients wants invalidation messages for the keys that its
    /// commands read.
    pub fn tracks_any_reads(&self) -> bool {
        self.0.iter().any(|(_, tracking_client)| tracking_client.reads)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn items_are_found_in_their_entry() {
        let tracking_client = |client| TrackingClient { client, reads: client == 2, no_loop: true };
        let (mut one, mut two, mut entry) = Default::default();
        TrackingClients::push(&mut one, 0, 3, tracking_client(1));
        TrackingClients::push(&mut two, 1, 1, tracking_client(2));
        TrackingClients::append(&mut entry, 2, &one);
        assert!(!entry.tracks_any_reads());
        entry.append(5, &two);
        assert!(entry.tracks_any_reads());
        let found: Vec<_> = (0..8)
            .map(|item| entry.of(item).map(|tracking_client| tracking_client.client))
            .collect();
        assert_eq!(found, [None, None, Some(1), Some(1), Some(1), None, Some(2), None]);
    }
}
