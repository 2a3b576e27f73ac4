//! A scenario with `replica_reads = "consistent"`. Besides the usual workload, some clients only read,
//! on any node, and the checker judges their reads like those on the master.

use arakoon::node::Role;

use crate::features::Feature;
use crate::panics::Panics;
use crate::plan::{Fault, Plan};
use crate::runner::run_seeds;
use crate::world::World;

/// Returns the parameters of the run `seed` of this scenario.
fn plan(seed: u64) -> Plan {
    let mut plan = Plan::new(seed).with_features(&[Feature::Clients]);
    plan.member_count = plan.member_count.max(3);
    (plan.panics, plan.faults_us) = (Panics::Nowhere, 10_000_000);
    plan.lease_us = plan.lease_us.min(500_000);
    plan.replica_readers = 2 + (seed % 4) as usize;
    plan.at_least(Fault::HandOver, 0.3)
}

impl World {
    /// Counts a read that `node` has served to a client that only reads.
    pub fn note_read(&mut self, node: usize) {
        match self.process(node).map(|process| process.status.role) {
            Some(Role::Replica) => self.tally("read on a replica"),
            Some(Role::Learner) => self.tally("read on a learner"),
            _ => {}
        }
    }
}

#[test]
fn reads_on_replicas_are_linearizable() {
    let Some(counts) = run_seeds(6, plan) else { return };
    assert!(counts.get("read on a replica").is_some_and(|count| *count >= 1_000), "{counts:?}");
}
