//! A healthy cluster with a witness loses a whole zone, often that of its master.

use crate::cluster::Cluster;
use crate::plan::{Loss, MembersPlan, Plan};
use crate::steps::When;

/// Returns a plan whose only fault is the loss of a zone, and which allows five seconds to recover.
fn plan(seed: u64) -> Plan {
    let plan = Plan::with_founders(seed, ["abw", "aabbw", "aaabbbw"][seed as usize % 3]);
    let members = plan.members.map(|members| MembersPlan {
        continues_after_zone_loss: true,
        splits: 0.0,
        loss: Loss::Zone,
        ..members
    });
    Plan {
        faults_us: 2_000_000 + seed * 1_000,
        weights: Default::default(),
        lost: 0.0,
        late: 0.0,
        late_prepares: 0.0,
        late_us_max: 1,
        stalled_candidates: 0.0,
        sync_us_max: 5_000,
        // A plan with a sequence has no random member changes.
        sequence: vec![(When::After(0), Vec::new())],
        recovery_leases: 5_000_000 / plan.lease_us,
        members,
        ..plan
    }
}

#[test]
fn writes_resume_within_five_seconds_of_the_loss_of_a_zone() {
    let mut suspensions = 0;
    for seed in 0..300 {
        let mut cluster = Cluster::new(plan(seed), false);
        cluster.run();
        assert_eq!(cluster.checks.failure, None, "seed {seed}");
        let mut lists = cluster.checks.members.possible_lists();
        suspensions += usize::from(lists.any(|list| !list.suspended_zones.is_empty()));
    }
    // The other runs lose the witness.
    assert!(suspensions > 200, "only {suspensions} runs suspended a zone");
}
