//! The driver's part in the replicated clock: the master advances it and sends it to the other nodes,
//! which report how far their wall clocks are from it.

use super::Driver;
use crate::keyspace::V5;
use crate::node::clock::{SLEW_OFFSET_MS_MAX, StampClock, reached_by_majority};
use crate::node::environment::Environment;
use crate::node::message::NodeMessage;
use crate::paxos::{Message, NodeId};
use crate::planted::{Bug, plants};

/// No wall clock counts as later than this, the year 9999, so that no arithmetic on it overflows.
const WALL_MS_MAX: u64 = 253_402_300_799_000;

impl Driver {
    /// Returns whether this node has synchronized its replicated clock with a leader since the node
    /// started.
    pub fn keeps_time(&self) -> bool {
        self.settled_clock().kept_ms(self.now_us).is_some()
    }

    /// Returns the latest time on the replicated clock among the nodes that elected this leader; 0
    /// if none of them had synchronized its clock, or if this node does not lead.
    pub fn electors_time_ms(&self) -> u64 {
        self.lead.map_or(0, |lead| lead.electors_time_ms)
    }

    /// Returns the replicated clock. Until a new leader's first entry is applied, this is the clock
    /// as it was before the election, which cannot have jumped to a wrong wall clock time.
    pub(super) fn settled_clock(&self) -> StampClock {
        match self.lead {
            Some(lead) if self.applied.index < lead.establish => lead.clock_before,
            _ => self.clock,
        }
    }

    pub(super) fn stamp_ms(&self) -> u64 {
        self.stamp_us() / 1000
    }

    pub(super) fn stamp_us(&self) -> u64 {
        self.clock.exact_us(self.now_us).max(self.applied.stamp_ms.saturating_mul(1000))
    }

    /// Returns the time that the replicated clock should show: this node's wall clock plus the
    /// known offsets from it.
    fn replicated_clock_target_ms(&self, environment: &dyn Environment) -> u64 {
        let ahead_ms = self.applied.ahead_ms.saturating_add(self.wall_clocks.own_behind_ms);
        environment.wall_ms().saturating_add_signed(ahead_ms)
    }

    /// Returns the time to which a new leader sets the replicated clock if no elector knows it.
    pub(super) fn time_after_stop_ms(&self, environment: &dyn Environment) -> u64 {
        let own_ms = environment.wall_ms();
        let clock_ms = |node| match environment.peer_version(node) {
            _ if node == self.node() || plants(Bug::JumpTrustsOneClock) => Some(own_ms),
            // An older release does not report its clock.
            Some(..V5) => Some(own_ms),
            _ => self.wall_times.of(node, self.now_us),
        };
        let wall_ms = reached_by_majority(self.replica.members().voters().iter().map(clock_ms));
        wall_ms.min(WALL_MS_MAX).saturating_add_signed(self.applied.ahead_ms)
    }

    /// Tells `to` this node's wall clock, unless this node knows the replicated clock.
    pub(super) fn report_wall_time(&self, to: NodeId, environment: &mut dyn Environment) {
        if !self.keeps_time() && environment.peer_version(to) >= Some(V5) {
            environment.send(to, NodeMessage::WallTime { wall_ms: environment.wall_ms() });
        }
    }

    /// Returns whether `message` is a promise that has overtaken its sender's wall clock. An election
    /// needs the clocks of a majority, so the promise counts only when it is sent again.
    pub(super) fn lacks_wall_time(
        &self,
        from: NodeId,
        message: &Message,
        environment: &dyn Environment,
    ) -> bool {
        matches!(message, Message::Promise { time_ms: 0, .. })
            && !self.keeps_time()
            && environment.peer_version(from).is_none_or(|version| version >= V5)
            && self.wall_times.of(from, self.now_us).is_none()
    }

    /// Returns how far the replicated clock, by which keys expire, is ahead of this node's wall
    /// clock.
    pub(super) fn ahead_of_wall_ms(&self, environment: &dyn Environment) -> i64 {
        self.stamp_ms() as i64 - environment.wall_ms() as i64
    }

    pub(super) fn report_wall_clock(&mut self, master: NodeId, environment: &mut dyn Environment) {
        let ahead_ms = self.ahead_of_wall_ms(environment);
        let off_ms = ahead_ms.abs_diff(self.applied.ahead_ms);
        if self.applied.cluster.is_some() && off_ms > SLEW_OFFSET_MS_MAX.unsigned_abs() {
            environment.send(master, NodeMessage::WallClock { ahead_ms });
        }
    }

    pub(super) fn advance_replicated_clock(&mut self, environment: &mut dyn Environment) {
        if self.lead.is_none() {
            return;
        }
        self.clock.slew(self.replicated_clock_target_ms(environment), self.now_us);
        if self.established() && self.now_us >= self.stamp_sent_at_us + self.settings.heartbeat_us()
        {
            self.stamp_sent_at_us = self.now_us;
            let (ballot, stamp_ms) = (self.replica.state().promised, self.stamp_ms());
            let responsive = self.replica.followers().into_iter().filter(|it| {
                it.votes
                    && it.silent_us < self.lease_us()
                    && environment.peer_version(it.node).is_some()
            });
            let stamp = NodeMessage::Stamp {
                ballot,
                stamp_ms,
                missing_voters: Some(self.missing_voters.clone()),
                responsive_voters: Some(responsive.map(|it| it.node).collect()),
                stalled: Some(self.stalled.iter().collect()),
                cluster_version: self.applied.cluster.map(|(_, version)| version),
            };
            for node in self.others() {
                environment.send(node, stamp.clone());
            }
            self.announce_users_to_learners(environment);
        }
    }
}
