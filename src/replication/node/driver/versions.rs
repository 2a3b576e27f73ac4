//! The consensus loop's part in cluster version upgrades: it tracks the versions that the members
//! support, proposes upgrades, and records the version in the transaction log.

use bytes::BytesMut;

use super::Driver;
use crate::command::batch;
use crate::keyspace::{CLUSTER_VERSION, ClusterRecord, Identity};
use crate::node::environment::Environment;
use crate::node::version_gate::{VersionGate, VersionSettings};
use crate::paxos::Value;
use crate::planted::{Bug, plants};
use crate::transaction_log::CLUSTER_VERSION_MAX;

const _: () = assert!(CLUSTER_VERSION == CLUSTER_VERSION_MAX, "each version has a segment format");

/// What this node knows of the cluster version, apart from the one that its store has applied.
pub(super) struct Versions {
    /// The versions that the members support, and the upgrade that is due.
    pub(super) gate: VersionGate,
    /// The highest cluster version that a master has announced to this node.
    announced: u16,
    /// The cluster version last recorded in the transaction log. Recording it keeps older releases
    /// from opening the log.
    in_log: u16,
    /// An upgrade counts as in flight until this time, so that no further one is proposed.
    raising_until_us: u64,
}

impl Versions {
    pub(super) fn new(settings: VersionSettings) -> Versions {
        Versions { gate: VersionGate::new(settings), announced: 0, in_log: 0, raising_until_us: 0 }
    }

    /// Returns the highest cluster version that a master has announced to this node.
    pub(super) fn announced(&self) -> u16 {
        self.announced
    }

    pub(super) fn note_announced(&mut self, version: u16) {
        self.announced = self.announced.max(version);
    }

    /// Returns whether this node has proposed an upgrade that may still be in flight.
    pub(super) fn is_raising(&self, now_us: u64) -> bool {
        now_us < self.raising_until_us
    }
}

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
        if self.cluster_version() > self.versions.in_log {
            self.versions.in_log = self.cluster_version();
            environment.mark_log(self.versions.in_log);
        }
        let is_ignored = |node| {
            plants(Bug::GateIgnoresLearner)
                && self.replica.followers().iter().any(|it| it.node == node && !it.votes)
        };
        let own = self.versions.gate.highest();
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
            self.versions.gate.set_others_delay(self.others_raise_after_us(environment));
        }
        self.versions.gate.observe(highest, leads_empty_cluster, self.now_us);
    }

    /// Returns whether the cluster version is at least `version`. If not, the leader proposes the
    /// upgrade as soon as all members support that version.
    pub(super) fn require_version(
        &mut self,
        version: u16,
        environment: &mut dyn Environment,
    ) -> bool {
        if self.cluster_version() < version {
            self.versions.gate.request(version);
            self.propose_raise(environment);
        }
        self.cluster_version() >= version
    }

    /// Proposes the entry that upgrades the cluster version, if one is due. The first such entry
    /// also gives the cluster its identity. The caller has checked that this node leads.
    pub(super) fn propose_raise(&mut self, environment: &mut dyn Environment) {
        let due = self.versions.gate.due(self.cluster_version());
        let Some(version) = due.filter(|_| !self.versions.is_raising(self.now_us)) else {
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
        self.versions.raising_until_us = self.now_us + 2 * self.settings.lease_us;
        self.flush(environment);
    }
}
