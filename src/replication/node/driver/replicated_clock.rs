//! The driver's part in the replicated clock: the master advances it and sends it to the other nodes,
//! which report how far their wall clocks are from it.

use super::Driver;
use crate::node::clock::{SLEW_OFFSET_MS_MAX, StampClock};
use crate::node::environment::Environment;
use crate::node::message::NodeMessage;
use crate::paxos::NodeId;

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
        self.clock.stamp_ms(self.now_us).max(self.applied.stamp_ms)
    }

    /// Returns the time that the replicated clock should show: this node's wall clock plus the
    /// known offsets from it.
    pub(super) fn replicated_clock_target_ms(&self, environment: &dyn Environment) -> u64 {
        let ahead_ms = self.applied.ahead_ms.saturating_add(self.wall_clocks.own_behind_ms);
        environment.wall_ms().saturating_add_signed(ahead_ms)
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
