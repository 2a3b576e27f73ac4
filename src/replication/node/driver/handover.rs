//! A planned handover of leadership, which loses no write and interrupts clients only briefly.
//!
//! The master serves clients until its successor has nearly caught up, and has shown that it reaches a
//! quorum (`paxos::survey`). Then it pauses writes in the
//! queue, and waits until the successor has its whole log and every entry is applied. Finally it
//! releases its lease and nominates the successor, which campaigns immediately (`paxos::handover`).
//! The queued writes are refused with TRYAGAIN: they were not proposed and never will be.
//!
//! Safety does not depend on any of this, because every new leader adopts the chosen entries. A
//! handover only makes the election fast.

use super::Driver;
use crate::node::environment::{Environment, HandOverRequest};
use crate::node::message::NodeMessage;
use crate::node::status::HandOverState;
use crate::paxos::{Ballot, FollowerStatus, Index, NodeId};

/// During a leadership handover, writes are paused once the successor is at most this many log
/// entries behind.
const NEARLY_CURRENT_ENTRIES: u64 = 256;
/// The longest time for which a leadership handover pauses writes. If the handover does not
/// complete during the pause, writes resume for the same length of time.
const PAUSE_US_MAX: u64 = 200_000;
/// After a replica asks for leadership, the master waits at most this long for the replica to catch
/// up.
const REQUEST_TIMEOUT_US: u64 = 10_000_000;

/// A handover in progress.
#[derive(Clone, Copy, Debug)]
pub(super) struct HandOver {
    order: HandOverRequest,
    began_us: u64,
    deadline_us: u64,
    /// Since when a successor has been available, but has not shown that it could commit.
    unproved_since_us: Option<u64>,
    /// The time at which writes were paused for the leadership handover; `None` if they are not
    /// paused.
    paused_since_us: Option<u64>,
    /// The earliest time at which the leadership handover may pause writes again.
    next_pause_at_us: u64,
}

impl Driver {
    pub(super) fn begin_hand_over(&mut self, order: HandOverRequest) {
        if !self.serves() || self.hand_over.is_some() || self.stopping() {
            return;
        }
        let deadline_us = order.timeout_us.map_or(u64::MAX, |us| self.now_us().saturating_add(us));
        let target = order.target.map_or("any", |it| self.membership.name(it));
        tracing::info!(%target, force = order.force, "handover requested; waiting for the successor to catch up");
        self.hand_over = Some(HandOver {
            order,
            began_us: self.now_us,
            deadline_us,
            unproved_since_us: None,
            paused_since_us: None,
            next_pause_at_us: 0,
        });
    }

    pub(super) fn abort_hand_over(&mut self) {
        if self.hand_over.take().is_some() {
            tracing::info!("handover aborted");
        }
    }

    /// Aborts a handover whose target does not respond or cannot lead.
    pub(super) fn abort_hand_over_without_successor(&mut self) {
        if self.hand_over.is_some_and(|it| self.successor(it.order.target).is_none()) {
            self.abort_hand_over();
        }
    }

    /// Asks the leader to hand over to this node. If there is no leader and `force` is set,
    /// campaigns instead.
    pub(super) fn ask_for_mastership(&mut self, force: bool, environment: &mut dyn Environment) {
        match self.replica.leader() {
            Some(leader) if leader != self.node() => {
                let ballot = self.replica.state().promised;
                environment.send(leader, NodeMessage::AskForMastership { ballot });
            }
            None if force => self.replica.campaign(),
            _ => {}
        }
    }

    /// Handles a replica's request for leadership. A stale request causes at most a needless
    /// handover: only the leader of that ballot reacts, and it hands over only to a voter that has
    /// caught up.
    pub(super) fn on_mastership_request(&mut self, from: NodeId, ballot: Ballot) {
        if self.replica.is_leader() && ballot == self.replica.state().promised {
            let timeout_us = Some(REQUEST_TIMEOUT_US);
            self.begin_hand_over(HandOverRequest { target: Some(from), force: false, timeout_us });
        }
    }

    /// Returns whether a handover has paused writes.
    pub(super) fn pauses_writes(&self) -> bool {
        self.hand_over.is_some_and(|it| it.paused_since_us.is_some())
            || self.holds_writes_for_successor()
    }

    pub(super) fn hand_over_state(&self) -> HandOverState {
        match self.hand_over {
            None => HandOverState::None,
            Some(HandOver { paused_since_us: None, .. }) => HandOverState::Waiting,
            Some(_) => HandOverState::Holding,
        }
    }

    pub(super) fn advance_handover(&mut self, environment: &mut dyn Environment) {
        let Some(mut handover) = self.hand_over else { return };
        if !self.serves() {
            self.hand_over = None;
            return;
        }
        if handover.order.target.is_some_and(|node| self.conditions.unfit.contains(node)) {
            tracing::warn!(
                "handover cancelled, because the successor's disk is nearly full or its data is being replaced; this node remains the master"
            );
            self.hand_over = None;
            return;
        }
        let now_us = self.now_us();
        let late = now_us >= handover.deadline_us;
        self.replica.survey(handover.began_us);
        self.flush(environment);
        let available = self.successor(handover.order.target);
        let proved = (self.successors(handover.order.target))
            .filter(|it| self.replica.could_take_over(it.node, handover.began_us))
            .max_by_key(|it| it.matched);
        let successor = proved.or(available.filter(|_| late && handover.order.force));
        let target_has_stalled = handover.order.target.is_some_and(|it| self.stalled.contains(it));
        let is_unproved =
            successor.is_none() && (target_has_stalled || available.is_some_and(|it| !it.behind));
        let since_us = handover.unproved_since_us.unwrap_or(now_us);
        handover.unproved_since_us = is_unproved.then_some(since_us);
        if is_unproved && !handover.order.force && now_us > since_us + self.settings.stall_us() {
            tracing::warn!(
                "handover cancelled, because the successor does not reach a working majority and every zone; this node remains the master"
            );
            self.hand_over = None;
            return;
        }
        // A forced handover accepts a successor that is behind, but not one that is unresponsive,
        // since that would pause writes for nothing.
        if late && (!handover.order.force || successor.is_none()) {
            tracing::warn!(
                "handover timed out before the successor caught up; this node remains the master"
            );
            self.hand_over = None;
            return;
        }
        let last = self.replica.last().index;
        let missing_entries = successor
            .as_ref()
            .map_or(u64::MAX, |successor| last.0.saturating_sub(successor.matched.0));
        match handover.paused_since_us {
            None => {
                let begins = missing_entries <= NEARLY_CURRENT_ENTRIES
                    && now_us >= handover.next_pause_at_us;
                if begins || late {
                    handover.paused_since_us = Some(now_us);
                }
            }
            Some(since_us) => {
                let settled = self.proposals.in_flight() == 0 && self.applied.index >= last;
                let waited = now_us >= since_us + PAUSE_US_MAX.min(self.lease_us());
                match successor {
                    Some(successor)
                        if (settled && missing_entries == 0) || (late && (settled || waited)) =>
                    {
                        return self.hand_over_now(successor.node, last, environment);
                    }
                    _ if waited => {
                        handover.paused_since_us = None;
                        handover.next_pause_at_us = now_us + (now_us - since_us);
                    }
                    _ => {}
                }
            }
        }
        self.hand_over = Some(handover);
    }

    fn hand_over_now(&mut self, successor: NodeId, last: Index, environment: &mut dyn Environment) {
        tracing::info!(successor = %self.membership.name(successor), %last, "transferring leadership");
        self.hand_over = None;
        self.expect_successor();
        self.replica.hand_over_to(successor, "planned handover");
        self.flush(environment);
    }

    /// Returns whether a handover could succeed now.
    pub(super) fn has_successor(&self) -> bool {
        self.successor(None).is_some()
    }

    /// Returns the possible successor with the longest matching log.
    fn successor(&self, target: Option<NodeId>) -> Option<FollowerStatus> {
        self.successors(target).max_by_key(|it| it.matched)
    }

    /// Iterates over the nodes that may take over, considering only `target` if it is given.
    fn successors(&self, target: Option<NodeId>) -> impl Iterator<Item = FollowerStatus> + use<> {
        let unfit = self.conditions.unfit;
        let is_wanted = move |node| !unfit.contains(node) && target.is_none_or(|it| it == node);
        self.working_voters().filter(move |it| is_wanted(it.node))
    }

    /// Iterates over the followers that could lead, respond and store entries.
    pub(super) fn working_voters(&self) -> impl Iterator<Item = FollowerStatus> + use<> {
        let lease_us = self.lease_us();
        let followers = self.replica.followers().into_iter();
        followers.filter(move |it| it.may_lead && it.silent_us < lease_us && !it.is_stalled)
    }
}
