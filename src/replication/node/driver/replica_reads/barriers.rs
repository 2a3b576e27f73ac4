//! Passes [`ReadBarrier`]s, by a read index that was requested after they were created.
//!
//! Barriers are numbered, and the id of a request is the newest number plus a random offset. A reply
//! therefore covers all barriers up to its number, and only the newest barrier is kept.

use std::collections::VecDeque;

use crate::keyspace::V2;
use crate::node::driver::Driver;
use crate::node::environment::Environment;
use crate::node::message::PeerMessage;
use crate::node::read_index::ReadBarrier;
use crate::paxos::{Ballot, Index, NodeId};
use crate::planted::{Bug, plants};

/// The most read indexes that wait to be applied. Beyond that, the newest replaces the one before.
const GRANTED_MAX: usize = 64;

#[derive(Debug)]
pub(super) struct Barriers {
    newest: ReadBarrier,
    /// The leader that is asked, and the highest cluster version that it supports.
    asked: Option<(NodeId, u16)>,
    /// It is drawn for each such leader, so that no reply of another node, to a read or to an
    /// earlier process fits.
    id_offset: u64,
    /// The newest barrier for which a request was sent.
    requested: u64,
    resend_at_us: u64,
    /// The newest barrier that has a read index.
    answered: u64,
    /// The barriers that wait until their read index is applied, oldest first.
    granted: VecDeque<(u64, Index)>,
    /// The newest barrier whose request that leader has refused, as it offers no reads on replicas.
    refused: u64,
}

impl Barriers {
    pub fn awaits_applied(&self) -> bool {
        !self.granted.is_empty()
    }

    /// Returns the barrier for which the request `id` was sent.
    fn number_of(&self, id: u64) -> Option<u64> {
        Some(id.wrapping_sub(self.id_offset)).filter(|it| (1..=self.requested).contains(it))
    }

    fn grant(&mut self, number: u64, index: Index, applied: Index) {
        if number > self.answered {
            self.answered = number;
            self.granted.truncate(GRANTED_MAX - 1);
            self.granted.push_back((number, index));
        }
        self.pass_applied(applied);
    }

    fn pass_applied(&mut self, applied: Index) {
        while let Some((number, _)) = self.granted.pop_front_if(|(_, index)| *index <= applied) {
            self.newest.pass_up_to(number);
        }
    }
}

impl Driver {
    pub(super) fn on_barrier(&mut self, barrier: ReadBarrier) {
        let barriers = self.replica_reads.barriers.get_or_insert_with(|| Barriers {
            newest: barrier.clone(),
            asked: None,
            id_offset: 0,
            requested: 0,
            resend_at_us: 0,
            answered: 0,
            granted: VecDeque::new(),
            refused: 0,
        });
        if barrier.number() > barriers.newest.number() {
            barriers.newest = barrier;
        }
    }

    /// Handles a reply that may belong to a barrier.
    pub(super) fn on_barrier_reply(&mut self, id: u64, granted: Option<(Ballot, Index)>) {
        let Some(barriers) = &mut self.replica_reads.barriers else { return };
        let Some(number) = barriers.number_of(id).or(barriers.number_of(!id)) else { return };
        match granted {
            Some((ballot, index)) => {
                self.replica.note_chosen(ballot, index);
                barriers.grant(number, index, self.applied.index);
            }
            None => barriers.refused = barriers.refused.max(number),
        }
    }

    /// Takes the chosen index of an `Accept` as the read index, if its sender has refused the
    /// request and supports only cluster version 2, so that no second reply will come.
    ///
    /// Both messages use one channel, so the sender still led after the request had arrived. If it
    /// and this node are a majority, no other leader had been elected by then. In a larger cluster,
    /// barriers wait for a master that grants a read index.
    pub(in crate::node::driver) fn note_accept(
        &mut self,
        from: NodeId,
        ballot: Ballot,
        chosen: Index,
    ) {
        let Some(barriers) = &mut self.replica_reads.barriers else { return };
        if barriers.refused <= barriers.answered || barriers.asked != Some((from, V2)) {
            return;
        }
        let (state, voters) = (self.replica.state(), self.replica.members().voters());
        let pair = voters.iter().filter(|it| [from, self.settings.node].contains(it)).count();
        // A new leader knows all chosen entries only once one of its own is chosen.
        let is_established = self.replica.position_at(chosen).is_some_and(|it| it.ballot == ballot);
        if state.voting && state.promised == ballot && pair > voters.len() / 2 && is_established {
            barriers.grant(barriers.refused, chosen, self.applied.index);
        }
    }

    pub(super) fn advance_barriers(&mut self, environment: &mut dyn Environment) {
        // A master acknowledges a write only after it has applied it.
        let is_current = self.has_read_lease()
            || plants(Bug::LoginConfirmedByHeartbeat) && self.status.has_caught_up;
        let Some(barriers) = &mut self.replica_reads.barriers else { return };
        let number = barriers.newest.number();
        if is_current {
            barriers.answered = number;
            barriers.granted.clear();
            return barriers.newest.pass_up_to(number);
        }
        barriers.pass_applied(self.applied.index);
        let is_due = number > barriers.requested || self.now_us >= barriers.resend_at_us;
        if number == barriers.answered || !is_due {
            return;
        }
        // A master below version 2 does not know the request, and its users cannot change.
        let Some(leader) = self.replica.leader().filter(|it| *it != self.settings.node) else {
            return;
        };
        let Some(version) = environment.peer_version(leader).filter(|it| *it >= V2) else { return };
        if barriers.asked.replace((leader, version)) != Some((leader, version)) {
            (barriers.id_offset, barriers.refused) = (self.random.u64(..), 0);
        }
        (barriers.requested, barriers.resend_at_us) =
            (number, self.now_us + self.settings.resend_us());
        let id = barriers.id_offset.wrapping_add(number);
        environment.send(leader, PeerMessage::ReadIndexRequest { id });
    }
}
