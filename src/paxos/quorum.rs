//! Quorums, defined as predicates over sets of members.
//!
//! Every quorum that chooses an entry (accept) or grants a lease must intersect every quorum that
//! elects a leader (prepare). Otherwise a new leader could miss a chosen entry, or two nodes could
//! hold the lease at once.

use super::types::NodeId;
use crate::planted::{Bug, plants};

/// A set of member ids.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct NodeSet(u64);

impl NodeSet {
    /// The empty set.
    pub const EMPTY: NodeSet = NodeSet(0);

    /// Adds a member.
    pub fn insert(&mut self, node: NodeId) {
        self.0 |= 1 << node.0;
    }

    /// Returns whether the member is in the set.
    pub fn contains(self, node: NodeId) -> bool {
        self.0 & (1 << node.0) != 0
    }

    /// Returns the number of members in the set.
    pub fn len(self) -> usize {
        self.0.count_ones() as usize
    }

    /// Returns whether the set is empty.
    pub fn is_empty(self) -> bool {
        self.0 == 0
    }

    fn intersects(self, other: NodeSet) -> bool {
        self.0 & other.0 != 0
    }
}

impl FromIterator<NodeId> for NodeSet {
    fn from_iter<I: IntoIterator<Item = NodeId>>(nodes: I) -> Self {
        let mut set = NodeSet::EMPTY;
        nodes.into_iter().for_each(|node| set.insert(node));
        set
    }
}

/// Decides which sets of members can elect a leader, choose an entry, or grant a lease.
#[derive(Clone, Debug)]
pub struct Quorums {
    member_count: usize,
    /// The members of each zone. The list is empty if no zones are configured.
    zones: Vec<NodeSet>,
}

impl Quorums {
    /// The most members that a cluster may have. Checking all pairs of quorums takes time
    /// exponential in this number.
    pub const MEMBERS_MAX: usize = 7;

    /// Creates the quorum rules. `zones` names the zone of each member, or is empty. With zones, an
    /// accept quorum includes a member of each zone, so a chosen entry is on disk in all of them.
    ///
    /// # Panics
    /// If there are no members or more than [`Quorums::MEMBERS_MAX`], or if two quorums that must
    /// intersect do not.
    pub fn new(member_count: usize, zones: &[String]) -> Quorums {
        assert!(
            (1..=Self::MEMBERS_MAX).contains(&member_count),
            "{member_count} members, expected 1 to 7"
        );
        assert!(
            zones.is_empty() || zones.len() == member_count,
            "{} zones, {member_count} members",
            zones.len()
        );
        let mut names: Vec<&String> = zones.iter().collect();
        names.sort();
        names.dedup();
        let zones = names
            .iter()
            .map(|name| {
                let inside = |id: &usize| zones[*id] == **name;
                (0..member_count).filter(inside).map(|id| NodeId(id as u8)).collect()
            })
            .collect();
        let quorums = Quorums { member_count, zones };
        quorums.check();
        quorums
    }

    /// Returns whether promises from `set` elect a leader.
    pub fn prepare(&self, set: NodeSet) -> bool {
        self.majority(set)
    }

    /// Returns whether an entry is chosen. That requires votes (`voting`) from a majority, and a
    /// copy on disk (`holding`) in every zone. A copy on a non-voting learner counts too. Otherwise
    /// the only node of a zone could never become a voter again after losing its disk.
    pub fn accept(&self, voting: NodeSet, holding: NodeSet) -> bool {
        self.majority(voting)
            && (self.zones.iter().all(|zone| zone.intersects(holding)) || plants(Bug::ZoneIgnored))
    }

    /// Returns whether a leader holds a lease once the members in `set` have granted it.
    pub fn lease(&self, set: NodeSet) -> bool {
        self.majority(set)
    }

    fn majority(&self, set: NodeSet) -> bool {
        set.len() > self.member_count / 2
    }

    fn check(&self) {
        let sets = || (0..1u64 << self.member_count).map(NodeSet);
        let everyone = NodeSet((1 << self.member_count) - 1);
        for prepare in sets().filter(|set| self.prepare(*set)) {
            for other in sets().filter(|set| self.accept(*set, everyone) || self.lease(*set)) {
                assert!(
                    prepare.intersects(other),
                    "quorums {prepare:?} and {other:?} do not intersect"
                );
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn set(member_count: &[u8]) -> NodeSet {
        member_count.iter().map(|id| NodeId(*id)).collect()
    }

    #[test]
    fn a_majority_is_more_than_half() {
        for (member_count, least) in [(1, 1), (2, 2), (3, 2), (4, 3), (5, 3), (6, 4), (7, 4)] {
            let quorums = Quorums::new(member_count, &[]);
            let nodes: Vec<u8> = (0..member_count as u8).collect();
            assert!(quorums.prepare(set(&nodes[..least])), "{least} of {member_count}");
            assert!(!quorums.prepare(set(&nodes[..least - 1])), "{} of {member_count}", least - 1);
        }
    }

    #[test]
    fn an_accept_quorum_includes_every_zone() {
        let zones = ["a", "a", "b"].map(String::from);
        let quorums = Quorums::new(3, &zones);
        let accept = |voting: &[u8], holding: &[u8]| quorums.accept(set(voting), set(holding));
        assert!(!accept(&[0, 1], &[0, 1]));
        assert!(accept(&[0, 2], &[0, 2]));
        assert!(accept(&[0, 1], &[0, 1, 2]), "a learner's copy counts for its zone");
        assert!(!accept(&[2], &[0, 1, 2]));
        assert!(quorums.prepare(set(&[0, 1])), "a leader may be elected by one zone");
    }

    /// Compares the predicates with a naive count, for all subsets of random clusters.
    #[test]
    fn quorums_agree_with_a_plain_count() {
        let mut random = fastrand::Rng::with_seed(7);
        for _ in 0..200 {
            let member_count = random.usize(1..=Quorums::MEMBERS_MAX);
            let zoned = random.bool();
            let zones: Vec<String> = (0..if zoned { member_count } else { 0 })
                .map(|_| random.u8(0..3).to_string())
                .collect();
            let quorums = Quorums::new(member_count, &zones);
            for bits in 0..1u32 << member_count {
                let inside: Vec<usize> =
                    (0..member_count).filter(|id| bits >> id & 1 == 1).collect();
                let nodes: NodeSet = inside.iter().map(|id| NodeId(*id as u8)).collect();
                let majority = 2 * inside.len() > member_count;
                let everywhere =
                    zones.iter().all(|zone| inside.iter().any(|id| zones[*id] == *zone));
                assert_eq!(quorums.prepare(nodes), majority, "{inside:?} of {member_count}");
                assert_eq!(quorums.lease(nodes), majority, "{inside:?} of {member_count}");
                assert_eq!(
                    quorums.accept(nodes, nodes),
                    majority && everywhere,
                    "{inside:?}, {zones:?}"
                );
            }
        }
    }
}
