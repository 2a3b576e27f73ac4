//! The consensus loop's part in cluster version upgrades: it tracks the versions that the members
//! support, proposes upgrades, and records the version in the transaction log.

use bytes::BytesMut;

use super::Driver;
use crate::command::batch;
use crate::keyspace::{CLUSTER_VERSION, ClusterRecord, Identity};
use crate::node::environment::Environment;
use crate::paxos::Value;
use crate::planted::{Bug, plants};
use crate::transaction_log::CLUSTER_VERSION_MAX;

const _: () = assert!(CLUSTER_VERSION == CLUSTER_VERSION_MAX, "each version has a segment format");

impl Driver {
    pub(super) fn cluster_version(&self) -> u16 {
        self.applied.cluster.map_or(0, |(_, version)| version)
    }

    /// Records the applied cluster version in the transaction log, and notes the versions that the
    /// members support. Followers do this too, so that the delay before an automatic upgrade does
    /// not start over when one of them becomes the master.
    pub(super) fn track_versions(&mut self, environment: &mut dyn Environment) {
        // Only an applied upgrade counts. An upgrade that is merely in the log may still be
        // truncated, and the previous release must then be able to open the log.
        if self.cluster_version() > self.log_marked {
            self.log_marked = self.cluster_version();
            environment.mark_log(self.log_marked);
        }
        let is_ignored = |node| {
            plants(Bug::GateIgnoresLearner)
                && self.replica.followers().iter().any(|it| it.node == node && !it.votes)
        };
        let own = self.version_gate.highest();
        let highest = self.membership.ids().map(|node| {
            match node == self.settings.node || is_ignored(node) {
                true => Some(own),
                false => environment.peer_version(node),
            }
        });
        // Only entries that carry commands set the replicated clock. If it is still 0, no such
        // entry was applied.
        let leads_empty_cluster = self.established() && self.applied.stamp_ms == 0;
        if self.cluster_version() < own {
            self.version_gate.set_others_delay(self.others_raise_after_us(environment));
        }
        self.version_gate.observe(highest, leads_empty_cluster, self.now_us);
    }

    /// Returns whether the cluster version is at least `version`. If not, the leader proposes the
    /// upgrade as soon as all members support that version.
    pub(super) fn require_version(
        &mut self,
        version: u16,
        environment: &mut dyn Environment,
    ) -> bool {
        if self.cluster_version() < version {
            self.version_gate.request(version);
            self.propose_raise(environment);
        }
        self.cluster_version() >= version
    }

    /// Proposes the entry that upgrades the cluster version, if one is due. The first such entry
    /// also gives the cluster its identity. The caller has checked that this node leads.
    pub(super) fn propose_raise(&mut self, environment: &mut dyn Environment) {
        let due = self.version_gate.due(self.cluster_version());
        let Some(version) = due.filter(|_| self.now_us >= self.cluster_proposed_until_us) else {
            return;
        };
        tracing::info!(
            version,
            "raising the cluster version; older releases cannot join afterwards"
        );
        let identity = self.applied.cluster.map(|(identity, _)| identity);
        let identity = identity.unwrap_or_else(|| Identity(self.random.u128(..)));
        let mut items = BytesMut::new();
        let record = ClusterRecord { version, identity, members: self.membership.names() };
        batch::encode_cluster(&mut items, &record);
        let payload = batch::seal(self.stamp_ms(), self.random.u64(..), 1, &[items]);
        let position =
            self.replica.propose(Value::Batch(payload)).expect("the caller has checked leadership");
        self.lead.iter_mut().for_each(|lead| lead.raise = position.index);
        self.cluster_proposed_until_us = self.now_us + 2 * self.settings.lease_us;
        self.flush(environment);
    }
}
