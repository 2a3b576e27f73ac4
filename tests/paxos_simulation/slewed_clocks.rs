//! Leases while time daemons slew clocks: a master is cut off, and the others elect another one.

use crate::plan::Plan;
use crate::runner::run;
use crate::steps::{Act, When};

/// What chrony slews by default, in parts per million, and rounded up.
const SLEW_PPM: i64 = 100_000;

/// The leader of that moment, whoever it is, is cut off from all others.
fn plan(seed: u64) -> Plan {
    let mut plan = Plan::new(seed).calm(3, 500_000);
    plan.faults_us = 3_500_000;
    (plan.weights, plan.drift_ppm, plan.slew_ppm) = (Default::default(), 500, SLEW_PPM);
    (plan.one_catches_up, plan.ends_with_deaf_leader) = (false, false);
    let leader = (seed % 3) as usize;
    let others: Vec<usize> = (0..3).filter(|other| *other != leader).collect();
    plan.course = vec![
        (When::After(600), vec![Act::HandOverTo(leader)]),
        (When::After(400 + seed % 100), vec![Act::Part(leader, others.clone())]),
        (When::After(1_500), vec![Act::Join(leader, others)]),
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

/// Leases on a clock that is slewed do not keep what they promise, so the test above can fail.
#[cfg(feature = "planted-bugs")]
#[test]
fn leases_on_a_slewed_clock_let_two_masters_serve() {
    use arakoon::planted::{Bug, plant};
    plant(Some(Bug::LeasesBySteeredClock));
    let found = (0..300).find_map(|seed| run(plan(seed), false));
    plant(None);
    assert!(matches!(found, Some(("one master" | "old reads", _))), "{found:?}");
}
