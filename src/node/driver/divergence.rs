//! Finds out that this node's data differs from the majority's, and replaces it.
//!
//! Every node announces the hashes of its snapshots. If more than half of the data voters have another
//! hash than this node at the same index, this node has *diverged*. It then serves no client, backup or
//! peer from its data, applies nothing, and does not lead. Its log is not in doubt, so it still votes.
//! It asks the leader for a newer snapshot with the messages of `skips.rs`.
//!
//! Without such a majority no node knows which data is right, and they only report the mismatch.

use std::fmt::Write;

use super::Driver;
use crate::node::environment::{Environment, SnapshotJob};
use crate::node::message::{NodeMessage, SnapshotId};
use crate::node::snapshot::SnapshotComparison;
use crate::paxos::{Index, NodeId, NodeSet};
use crate::planted::{Bug, plants};

/// The hashes are announced this often, for nodes that have missed them.
const ANNOUNCE_EVERY_US: u64 = 2_000_000;

#[derive(Debug, Default)]
pub(super) struct Divergence {
    pub comparison: SnapshotComparison,
    pub has_diverged: bool,
    /// See [`crate::node::Status::divergences`].
    pub count: u64,
    announce_at_us: u64,
    ask_at_us: u64,
}

impl Divergence {
    pub fn new(has_diverged: bool) -> Divergence {
        Divergence { has_diverged, count: has_diverged.into(), ..Divergence::default() }
    }

    /// Makes the next step announce this node's hashes.
    pub fn announce_now(&mut self) {
        self.announce_at_us = 0;
    }
}

impl Driver {
    pub(super) fn settle_divergence(&mut self, environment: &mut dyn Environment) {
        if self.now_us >= self.divergence.announce_at_us {
            self.announce_snapshots(environment);
        }
        if !self.divergence.has_diverged {
            self.judge_own_snapshots(environment);
        }
        if !self.divergence.has_diverged {
            return;
        }
        if self.replica.is_leader() {
            self.replica.hand_over("its data differs from the majority's");
            self.flush(environment);
        }
        let is_due = self.now_us >= self.divergence.ask_at_us;
        if let Some(leader) = self.replica.leader().filter(|_| is_due) {
            self.divergence.ask_at_us = self.now_us + self.settings.heartbeat_us();
            let index = self.last_own_state();
            environment.send(leader, NodeMessage::Skipped { digest: 0, index });
        }
    }

    /// Handles the leader's offer of a snapshot to replace this node's data.
    pub(super) fn on_replacement(
        &mut self,
        from: NodeId,
        snapshot: Option<SnapshotId>,
        environment: &mut dyn Environment,
    ) {
        let is_newer = snapshot.is_some_and(|name| name.index > self.last_own_state());
        if is_newer && self.replica.leader() == Some(from) {
            self.begin_catch_up(from, environment);
        }
    }

    /// Returns the highest index of this node's store and snapshots. A replacement must be newer, so
    /// that no restart prefers them to it.
    fn last_own_state(&self) -> Index {
        self.snapshots.newest().map_or(self.dispatched, |name| name.index.max(self.dispatched))
    }

    fn announce_snapshots(&mut self, environment: &mut dyn Environment) {
        self.divergence.announce_at_us = self.now_us + ANNOUNCE_EVERY_US;
        let (node, members) = (self.node(), &self.membership);
        let is_member = |id| members.get(id).is_some_and(|member| !member.is_removed());
        self.divergence.comparison.retain(is_member);
        for name in self.snapshots.local() {
            self.divergence.comparison.note(node, name);
            for other in self.others() {
                environment.send(other, NodeMessage::SnapshotDigest(name));
            }
        }
    }

    /// Judges by the newest own snapshot for which the majority's hash is known. A snapshot that is being
    /// fetched will replace the data anyway.
    fn judge_own_snapshots(&mut self, environment: &mut dyn Environment) {
        let comparison = &self.divergence.comparison;
        let is_fetching = self.catch_up.progress().is_some() || self.catch_up.installing();
        if comparison.mismatch().is_none() || is_fetching || plants(Bug::DivergedNodeServes) {
            return;
        }
        let voters: NodeSet = self.membership.ids().filter(|id| self.is_data_voter(*id)).collect();
        let judged = |own: SnapshotId| Some((own, comparison.majority(own.index, voters)?));
        let verdict = self.snapshots.local().find_map(judged);
        let Some((name, _)) = verdict.filter(|(own, majority)| own != majority) else { return };
        let mut report = format!("The snapshots at log index {} have these hashes:\n", name.index);
        for (node, reported) in comparison.reports(name.index) {
            let (node, hash) = (self.membership.name(node), reported.short_hash());
            writeln!(report, "{node} {hash}").expect("writing to memory cannot fail");
        }
        tracing::error!(
            index = %name.index,
            "this node's data differs from the majority's; it stops serving until it has fetched theirs"
        );
        self.divergence.has_diverged = true;
        self.divergence.count += 1;
        environment.snapshot(SnapshotJob::MarkDiverged { name, report });
    }
}
