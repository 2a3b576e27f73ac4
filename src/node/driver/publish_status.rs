//! What others hear of the driver: whether it serves, why it does not, and where it stands.

use std::sync::Arc;

use super::Driver;
use super::proposals::answer_within_us;
use crate::node::clock::OFF_REPORTED_MS;
use crate::node::environment::Environment;
use crate::node::refusal::Refusal;
use crate::node::status::{Role, Status};
use crate::paxos::{Index, NodeId, Rank};
use crate::planted::{Bug, plants};

impl Driver {
    pub(super) fn established(&self) -> bool {
        self.applied.skipped.is_none()
            && self.lead.is_some_and(|lead| {
                self.applied.index >= lead.establish || plants(Bug::AnswersBeforeEstablished)
            })
    }

    pub(super) fn serves(&self) -> bool {
        self.established() && self.now_us < self.replica.lease_until_us()
    }

    /// Why nothing is answered here, for a node that does not serve.
    pub(super) fn refusal(&self) -> Refusal {
        if self.replica.is_leader() {
            return match self.established() {
                false if self.applied.skipped.is_some() => Refusal::UNCONFIRMED,
                true => Refusal::ClusterDown("the master has lost contact with a quorum"),
                false => Refusal::TryAgain("the new master is not ready yet"),
            };
        }
        match self.replica.leader() {
            Some(node) => match self.membership.get(node) {
                Some(master) => Refusal::Moved { address: master.client_address.clone() },
                None => Refusal::ClusterDown("no master is known"),
            },
            None if self.replica.state().members.is_empty() => {
                Refusal::Loading("the node is waiting for its cluster")
            }
            None if self.now_us < self.successor_expected_until_us => {
                Refusal::TryAgain("the mastership is being handed over")
            }
            None => Refusal::ClusterDown("no master is known"),
        }
    }

    pub(super) fn refusal_of_updates(&self) -> Option<Refusal> {
        if !self.serves() {
            return Some(self.refusal());
        }
        if self.stopping_since_us.is_some() {
            return Some(Refusal::TryAgain("the master hands over"));
        }
        self.updates_refused()
    }

    /// Who leads, and whether it can acknowledge anything.
    pub(super) fn note_contact(&mut self) {
        let leads = self.replica.is_leader();
        if leads {
            // What is proposed waits for so long; a node that is silent for less is waited for.
            let span_us = answer_within_us(self.settings.lease_us);
            self.updates_lack = self.replica.updates_lack(span_us);
        }
        match leads || self.replica.leader().is_some() {
            true => self.followed_until_us = self.now_us,
            false => self.updates_lack.clear(),
        }
    }

    /// The zones that have no node left, or nothing if that is not the reason.
    fn silent_zones(&self) -> Vec<&str> {
        let zones = &self.settings.zones;
        let silent = |seat: usize| self.updates_lack.contains(&NodeId(seat as u8));
        let is_silent = |zone: &&String| {
            zones.iter().enumerate().all(|(seat, other)| other != *zone || silent(seat))
        };
        let mut silent: Vec<&str> = zones.iter().filter(is_silent).map(String::as_str).collect();
        silent.sort_unstable();
        silent.dedup();
        silent
    }

    fn updates_refused(&self) -> Option<Refusal> {
        if !self.updates_lack.is_empty() {
            let names = |node: &NodeId| self.membership.name(*node);
            let silent: Vec<&str> = self.updates_lack.iter().map(names).collect();
            let silent = silent.join(", ");
            let zones = self.silent_zones().join(", ");
            return Some(Refusal::NoReplicas(match zones.is_empty() {
                true => format!("too few nodes answer the master; silent: {silent}"),
                false => {
                    format!("no node of the zone {zones} answers the master; silent: {silent}")
                }
            }));
        }
        self.disk_nearly_full.then_some(Refusal::Misconf(
            "the disk is nearly full; only commands that delete data are accepted, until the log is full too",
        ))
    }

    fn role(&self) -> Role {
        let state = self.replica.state();
        match (self.replica.is_leader(), self.serves()) {
            (true, true) => Role::Master,
            (true, false) => Role::Leader,
            _ if state.members.is_empty() => Role::Joining,
            _ if !state.voting => Role::Learner,
            _ => Role::Replica,
        }
    }

    pub(super) fn publish(&mut self, environment: &mut dyn Environment) {
        let established = self.established();
        let serving_until_us = match self.replica.is_leader() && established {
            true => self.replica.lease_until_us(),
            false => 0,
        };
        let serving_from = match self.lead {
            Some(lead) if !plants(Bug::AnswersBeforeEstablished) => lead.establish,
            _ => Index(0),
        };
        // Without a master's word since the start, the log's clock is not known here: it stands where the
        // last run left it, or at 0.
        let kept_ms = self.clock.kept_ms(self.now_us);
        let real_ms = |kept_ms: u64| kept_ms as i64 - self.applied.ahead_ms;
        let wall_off = kept_ms.map_or(0, |kept_ms| environment.wall_ms() as i64 - real_ms(kept_ms));
        let clock_off_ms = if wall_off.unsigned_abs() > OFF_REPORTED_MS { wall_off } else { 0 };
        if (clock_off_ms != 0) != self.clock_is_off {
            self.clock_is_off = clock_off_ms != 0;
            match clock_off_ms {
                0 => tracing::info!("the log's clock and this node's wall clock agree again"),
                _ => tracing::warn!(clock_off_ms, "this node's wall clock is off the log's clock"),
            }
        }
        let refusal = match self.serves() {
            true => Refusal::ClusterDown("the master has lost contact with a quorum"),
            false => self.refusal(),
        };
        self.status = Arc::new(Status {
            role: self.role(),
            serving_until_us,
            serving_from,
            refusal,
            updates_refused: self.updates_refused(),
            stamp_floor: self.clock.floor(self.now_us),
            master: self.master(),
            leader_silent_us: self.replica.leader_silent_us(),
            handover: self.hand_over_state(),
            ballot: self.replica.state().promised,
            incarnation: self.settings.incarnation,
            rank: Rank::new(self.replica.state().accepted, self.replica.last()),
            last: self.replica.last().index,
            durable: self.replica.durable(),
            chosen: self.replica.chosen(),
            applied: self.applied.index,
            base: self.replica.base().index,
            lease_until_us: self.replica.lease_until_us(),
            followers: self.replica.followers(),
            queued: self.proposals.queued() + self.proposals.in_flight(),
            head: self.heads.newest(),
            head_mismatch: self.heads.mismatch(),
            conflict: self.replica.conflict(),
            catch_up: self.catch_up.progress(),
            cluster: self.applied.cluster,
            versions: self.version_gate.members().clone(),
            founding_lacks: self.replica.founding_lacks(),
            updates_lack: self.updates_lack.clone(),
            followed_until_us: self.followed_until_us,
            ahead_ms: self.applied.ahead_ms,
            clock_off_ms,
        });
        environment.publish(&self.status);
    }

    /// Who serves now, as far as this node knows. A leader is not the master before it says so: it
    /// tells the time only once it serves.
    fn master(&self) -> Option<NodeId> {
        let leader = self.replica.leader()?;
        let serves = match leader == self.settings.node {
            true => self.serves(),
            false => self.stamped_under == self.replica.state().promised,
        };
        serves.then_some(leader)
    }
}
