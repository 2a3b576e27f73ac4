//! Compares the hashes of the nodes' snapshots. Nodes with the same data have the same hash at an index.

use std::collections::BTreeMap;

use crate::node::message::SnapshotId;
use crate::paxos::{Index, NodeId, NodeSet};

/// The number of hashes that are remembered for each node. A node with a full disk writes many
/// snapshots that no other node has.
const HASHES_MAX: usize = 64;

type Hashes = BTreeMap<Index, [u8; 32]>;

/// The newest hashes of each node, including this one.
#[derive(Debug, Default)]
pub(in crate::node) struct SnapshotComparison {
    hashes: BTreeMap<NodeId, Hashes>,
    mismatch: Option<(Index, NodeId)>,
    /// The nodes whose data is an unconfirmed copy. They would only repeat the vote of its source.
    copies: NodeSet,
}

/// Returns the highest index that both have, if their hashes differ there.
fn difference(one: &Hashes, other: &Hashes) -> Option<Index> {
    let (index, hash) = one.iter().rev().find(|(index, _)| other.contains_key(index))?;
    (other[index] != *hash).then_some(*index)
}

impl SnapshotComparison {
    /// Records that `node` has this snapshot, and whether its data is an unconfirmed copy.
    pub fn note(&mut self, node: NodeId, name: SnapshotId, is_copy: bool) {
        let others = self.copies.iter().filter(|other| *other != node);
        self.copies = others.chain(is_copy.then_some(node)).collect();
        let own = self.hashes.entry(node).or_default();
        if own.insert(name.index, name.hash) == Some(name.hash) {
            return;
        }
        if own.len() > HASHES_MAX {
            own.pop_first();
        }
        self.update_mismatch();
    }

    /// Forgets the hashes of every node for which `is_member` returns false.
    pub fn retain(&mut self, is_member: impl Fn(NodeId) -> bool) {
        self.hashes.retain(|node, _| is_member(*node));
        self.update_mismatch();
    }

    fn update_mismatch(&mut self) {
        let differences = self.hashes.iter().filter_map(|(node, hashes)| {
            let found = self.hashes.values().filter_map(|other| difference(hashes, other));
            let (count, index) = found.fold((0, None), |(n, max), it| (n + 1, max.max(Some(it))));
            Some((count, index?, *node))
        });
        let mismatch = differences.max().map(|(_, index, node)| (index, node));
        let before = std::mem::replace(&mut self.mismatch, mismatch);
        if let Some((index, node)) =
            mismatch.filter(|(index, _)| before.is_none_or(|it| it.0 != *index))
        {
            tracing::error!(
                %index, %node,
                "SNAPSHOT MISMATCH: nodes have different data at this index; a node that differs from a \
                 majority repairs itself, so start any node that is down"
            );
        }
    }

    /// Returns an index at which two nodes differ that have not agreed since, and the node that
    /// differs from the most others.
    pub fn mismatch(&self) -> Option<(Index, NodeId)> {
        self.mismatch
    }

    /// Returns the hash that each node has reported for `index`.
    pub fn reports(&self, index: Index) -> impl Iterator<Item = (NodeId, SnapshotId)> {
        let report = move |(node, hashes): (&NodeId, &Hashes)| {
            Some((*node, SnapshotId { index, hash: *hashes.get(&index)? }))
        };
        self.hashes.iter().filter_map(report)
    }

    /// Returns the snapshots that `node` has reported from the index `first` on, newest first.
    pub fn snapshots_of(&self, node: NodeId, first: Index) -> impl Iterator<Item = SnapshotId> {
        let hashes = self.hashes.get(&node).into_iter().flat_map(move |it| it.range(first..).rev());
        hashes.map(|(index, hash)| SnapshotId { index: *index, hash: *hash })
    }

    /// Returns the snapshot that more than half of `voters` have at `index`, not counting copies.
    pub fn majority(&self, index: Index, voters: NodeSet) -> Option<SnapshotId> {
        let counts = |node| voters.contains(node) && !self.copies.contains(node);
        let votes = || self.reports(index).filter(|(node, _)| counts(*node)).map(|it| it.1);
        votes().find(|name| 2 * votes().filter(|other| other == name).count() > voters.len())
    }

    /// Returns whether all of `voters` have reported this snapshot.
    pub fn is_unanimous(&self, name: SnapshotId, voters: NodeSet) -> bool {
        let agrees =
            |(node, other): &(NodeId, SnapshotId)| voters.contains(*node) && *other == name;
        !voters.is_empty() && self.reports(name.index).filter(agrees).count() == voters.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn name(index: u64, byte: u8) -> SnapshotId {
        SnapshotId { index: Index(index), hash: [byte; 32] }
    }

    #[test]
    fn a_mismatch_lasts_until_the_nodes_agree_at_a_later_index() {
        let mut comparison = SnapshotComparison::default();
        comparison.note(NodeId(0), name(10, 2), false);
        assert_eq!(comparison.mismatch(), None);
        comparison.note(NodeId(1), name(10, 1), false);
        comparison.note(NodeId(2), name(10, 1), false);
        assert_eq!(comparison.mismatch(), Some((Index(10), NodeId(0))));
        comparison.note(NodeId(1), name(20, 3), false);
        comparison.note(NodeId(2), name(20, 3), false);
        assert!(comparison.mismatch().is_some(), "the node that differed has not reported yet");
        comparison.note(NodeId(0), name(20, 3), false);
        comparison.note(NodeId(1), name(10, 1), false);
        assert_eq!(comparison.mismatch(), None);
    }

    #[test]
    fn only_voters_count_and_half_of_them_is_no_majority() {
        let mut comparison = SnapshotComparison::default();
        for (node, hash) in [(0, 1), (1, 1), (2, 2), (4, 1)] {
            comparison.note(NodeId(node), name(10, hash), false);
        }
        let majority =
            |voters: u8| comparison.majority(Index(10), (0..voters).map(NodeId).collect());
        assert_eq!([3, 4, 5].map(majority), [Some(name(10, 1)), None, Some(name(10, 1))]);
    }

    #[test]
    fn a_copy_does_not_outvote_the_node_that_differs_from_its_source() {
        let (mut comparison, voters) =
            (SnapshotComparison::default(), (0..3).map(NodeId).collect());
        for (node, hash, is_copy) in [(0, 1, false), (1, 2, false), (2, 2, true)] {
            comparison.note(NodeId(node), name(10, hash), is_copy);
        }
        assert_eq!(comparison.majority(Index(10), voters), None);
        assert!(comparison.mismatch().is_some() && !comparison.is_unanimous(name(10, 2), voters));
        comparison.note(NodeId(2), name(10, 2), false);
        assert_eq!(comparison.majority(Index(10), voters), Some(name(10, 2)));
    }
}
