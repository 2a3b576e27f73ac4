//! Leases stay safe while time daemons slew the clocks. A master is partitioned, and the other
//! nodes elect a new one.

use crate::plan::Plan;
use crate::runner::run;
use crate::steps::{Act, When};

/// The default maximum slew rate of chrony, rounded up.
const SLEW_PPM: i64 = 100_000;

/// Returns a plan that makes one node the leader, and then partitions it from all others.
fn plan(seed: u64) -> Plan {
    let mut plan = Plan::new(seed).with_fewer_faults(3, 500_000);
    plan.faults_us = 3_500_000;
    (plan.weights, plan.drift_ppm, plan.slew_ppm) = (Default::default(), 500, SLEW_PPM);
    (plan.one_catches_up, plan.ends_with_stuck_leader) = (false, false);
    let leader = (seed % 3) as usize;
    let others: Vec<usize> = (0..3).filter(|other| *other != leader).collect();
    plan.sequence = vec![
        (When::After(600), vec![Act::HandOverTo(leader)]),
        (When::After(400 + seed % 100), vec![Act::Partition(leader, others.clone())]),
        (When::After(1_500), vec![Act::Reconnect(leader, others)]),
    ];
    plan
}

#[test]
fn two_masters_never_serve_while_clocks_are_slewed() {
    for seed in 0..300 {
        let failure = run(plan(seed), false);
        assert!(failure.is_none(), "cut {seed}: {failure:?}");
    }
}

/// Leases that are measured on a slewed clock are unsafe. This shows that the test above can fail.
#[cfg(feature = "planted-bugs")]
#[test]
fn leases_on_a_slewed_clock_let_two_masters_serve() {
    use arakoon::planted::{Bug, plant};
    plant(Some(Bug::LeasesUseSlewedClock));
    let found = (0..300).find_map(|seed| run(plan(seed), false));
    plant(None);
    assert!(matches!(found, Some(("one master" | "stale reads", _))), "{found:?}");
}
