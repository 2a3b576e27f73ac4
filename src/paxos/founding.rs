//! How a cluster comes to be, and how a node without its log comes back (design rule 9).
//!
//! A cluster is founded once, by the first seat, when every other seat has told this life of it
//! that it is empty too. A node that finds a founded cluster which knows another life of its seat
//! joins without a vote, and votes once its log holds the chosen entry that admits its new life.
//!
//! After `arakoon recover` one node has a state but no cluster. The others then fetch it as a head, and
//! the cluster is founded once all of them begin at the same position, as if none had ever been before.
//!
//! That position is the new cluster's *origin*. Its ballot names the recovered seat and that seat's new
//! incarnation, which is above every earlier one. So a list of members shows whether it is of the old cluster or
//! of the new one, also to an empty node, which has no cluster identity to compare.

use super::message::Message;
use super::replica::{Deferred, Event, Replica};
use super::types::{Ballot, Incarnation, Index, NodeId, Position};
use crate::planted::{Bug, plants};

/// How often an empty node asks again.
const HAIL_EVERY_US: u64 = 50_000;
/// How often a node that has joined without a vote asks whether its life is over.
const JOINED_HAIL_EVERY_US: u64 = 500_000;

#[derive(Debug, Default)]
pub(super) struct Founding {
    /// Lives of other seats that answered "empty" to this life, and where their logs begin.
    empty: Vec<(NodeId, Incarnation, Position)>,
    hail_at_us: u64,
}

/// Whether `members` are those of a cluster that existed before the recovery at `origin`.
fn precede(members: &[Incarnation], origin: Position) -> bool {
    let Ballot { node, incarnation, .. } = origin.ballot;
    members.get(usize::from(node.0)).is_some_and(|member| *member < incarnation)
        && !plants(Bug::RecoveredNodeJoinsOldCluster)
}

impl Replica {
    /// The origin that a node without a cluster holds, or has heard another such node to hold.
    fn origin(&self) -> Option<Position> {
        let heard = self.founding.empty.iter().map(|(.., base)| *base);
        std::iter::once(self.log.base()).chain(heard).find(|base| base.index > Index(0))
    }

    /// Forgets the members of a cluster that existed before the recovery at `origin`, if this node only heard of
    /// that cluster: it never had a vote there and holds none of its entries.
    pub(super) fn leave_cluster_before(&mut self, origin: Position) {
        let last = self.log.last();
        let holds_nothing = last.index == Index(0) || (last == origin && last == self.log.base());
        if !self.state.voting && holds_nothing && precede(&self.state.members, origin) {
            tracing::info!("leaving the old cluster for the recovered one");
            self.state.members.clear();
            self.following.start(self.state.promised);
            self.save_state();
        }
    }

    /// The recovered seat must not found the new cluster with a lower incarnation than the origin names, as it
    /// might after losing its disk while its wall clock went back. Returns whether it has to start again.
    fn is_below(&mut self, origin: Position) -> bool {
        let Ballot { node, incarnation, .. } = origin.ballot;
        let below = node == self.settings.node && incarnation > self.settings.incarnation;
        if below {
            self.event(Event::Outlived { above: incarnation });
        }
        below
    }

    /// For a node that waits for its cluster: who has not said that it is empty, too.
    pub fn founding_lacks(&self) -> Vec<NodeId> {
        let heard = |node: &NodeId| self.founding.empty.iter().any(|(empty, ..)| empty == node);
        match self.state.members.is_empty() {
            true => self.others().filter(|node| !heard(node)).collect(),
            false => Vec::new(),
        }
    }

    pub(super) fn begin_founding(&mut self) {
        self.founding.hail_at_us = self.now_us;
        // The previous release let a recovered node take the old cluster's members.
        let base = self.log.base();
        self.leave_cluster_before(base);
        if self.state.members.is_empty() && !self.is_below(base) {
            self.found_if_all_are_empty();
        }
    }

    pub(super) fn tick_founding(&mut self) {
        let joined = !self.state.members.is_empty();
        if self.now_us < self.founding.hail_at_us || (joined && self.state.voting) {
            return;
        }
        let every_us = if joined { JOINED_HAIL_EVERY_US } else { HAIL_EVERY_US };
        self.founding.hail_at_us = self.now_us + every_us;
        self.broadcast(&Message::Hail);
    }

    pub(super) fn on_hail(&mut self, from: NodeId, incarnation: Incarnation) {
        let members = self.state.members.clone();
        // A leader that follows a later life, which lost its disk before it was admitted, hears no
        // earlier one: that one must know, or it would wait for ever.
        let newest = self.newest_heard(from);
        // Not before it is on disk: a founder that forgot it could found a second time.
        self.after_saves(Deferred::Send(
            from,
            Message::Standing { to: incarnation, members, newest, base: Some(self.log.base()) },
        ));
    }

    pub(super) fn on_standing(
        &mut self,
        from: NodeId,
        incarnation: Incarnation,
        to: Incarnation,
        members: Vec<Incarnation>,
        newest: Incarnation,
        base: Position,
    ) {
        if to != self.settings.incarnation {
            return;
        }
        if members.is_empty() {
            self.leave_cluster_before(base);
        }
        if !self.state.members.is_empty() {
            // It joined by what a node said that had not heard of a later life yet.
            let seat = usize::from(self.settings.node.0);
            let known = members.get(seat).copied().unwrap_or_default().max(newest);
            if !self.state.voting && known > self.settings.incarnation {
                self.event(Event::Outlived { above: known });
            }
            return;
        }
        self.founding.empty.retain(|(node, ..)| *node != from);
        if !members.is_empty() {
            return self.on_found(members);
        }
        self.founding.empty.push((from, incarnation, base));
        if base.index > self.log.base().index && !self.is_below(base) {
            return self.event(Event::HeadNeeded { from });
        }
        self.found_if_all_are_empty();
    }

    fn found_if_all_are_empty(&mut self) {
        let own = self.log.base();
        let ready = self.founding.empty.iter().filter(|(.., base)| *base == own).count();
        if self.settings.node != NodeId(0) || ready + 1 < self.settings.seats {
            return;
        }
        self.founding.empty.sort_by_key(|(node, ..)| *node);
        let others = self.founding.empty.iter().map(|(_, incarnation, _)| *incarnation);
        let members: Vec<_> = std::iter::once(self.settings.incarnation).chain(others).collect();
        if precede(&members, own) {
            return;
        }
        self.state.members = members;
        self.state.voting = true;
        self.save_state();
        self.after_saves(Deferred::Founded { announce: true });
    }

    pub(super) fn on_found(&mut self, members: Vec<Incarnation>) {
        if !self.state.members.is_empty() || members.len() != self.settings.seats {
            return;
        }
        if self.origin().is_some_and(|origin| precede(&members, origin)) {
            return;
        }
        self.founding.empty.clear();
        let (known, me) = (members[usize::from(self.settings.node.0)], self.settings.incarnation);
        if known > me {
            return self.event(Event::Outlived { above: known });
        }
        // A founder that has not voted yet, or a new life that has no vote yet.
        self.state.voting = known == me;
        self.state.members = members;
        if !self.state.voting {
            // An earlier life may have granted a lease just before it ended.
            let lease_us = self.settings.lease_us;
            self.state.lease_bound_us = self.state.lease_bound_us.max(lease_us);
            let until_us = self.now_us + self.settings.stretched(lease_us);
            self.restart_wait_until_us = self.restart_wait_until_us.max(until_us);
        }
        // Known members make a candidate: not before the first seat had its time to lead.
        self.election_at_us = self.now_us + self.settings.lease_us / 2 + self.jitter_us();
        self.save_state();
        self.after_saves(Deferred::Founded { announce: false });
    }

    pub(super) fn on_founded(&mut self, announce: bool) {
        if announce {
            let members = self.state.members.clone();
            self.broadcast(&Message::Found { members });
        }
        // The first seat leads a new cluster, unless it is slow: it is where people look first.
        let after_us = if announce { 0 } else { self.settings.lease_us / 2 + self.jitter_us() };
        self.election_at_us = self.now_us + after_us;
        self.event(Event::Joined { voting: self.state.voting });
    }
}
