//! The tester, tested: deliberate faults in the protocol, each of which some life must find.
//!
//! Each is searched for under the ordinary plans, with what it needs made more frequent.
//! `ARAKOON_BUG=Name` searches for one only.

use arakoon::planted::{Bug, plant};

use crate::faults::{FAULTS, Fault};
use crate::plan::Plan;
use crate::runner::run;

/// Lives within which each must be found.
const SEEDS_MAX: u64 = 40_000;

/// With the checks of which one must find it.
const BUGS: [(Bug, &[&str]); 9] = [
    (Bug::BallotReused, &["chosen once", "one master", "old reads"]),
    (Bug::PromiseBeforeDisk, &["chosen once", "one master", "old reads"]),
    (Bug::LeaseFromAnswer, &["one master", "old reads"]),
    (Bug::NoWaitAfterRestart, &["one master", "old reads"]),
    (Bug::HalfSyncedOutranks, &["chosen once", "one master", "old reads"]),
    (Bug::BelievesEveryChosen, &["chosen once"]),
    (Bug::ReleaseEndsInheritedWait, &["one master", "old reads"]),
    (Bug::LeasesBySteeredClock, &["one master", "old reads"]),
    (Bug::StuckLeaderStays, &["liveness"]),
];

/// The plan of a seed in which what a fault needs is frequent.
fn plan(seed: u64, bug: Bug) -> Plan {
    let mut plan = Plan::new(seed);
    plan.ends_with_deaf_leader = bug == Bug::StuckLeaderStays;
    match bug {
        Bug::BelievesEveryChosen => return plan.with_late_question(),
        Bug::ReleaseEndsInheritedWait => return plan.with_wiped_voter(),
        // A new leader's log goes out one entry at a time, so that many followers have half of it.
        Bug::HalfSyncedOutranks => {
            plan.chunk_bytes = 1;
            plan.strike_often(&[Fault::CutNode, Fault::Crash]);
        }
        Bug::PromiseBeforeDisk => return plan.with_forgetful_voter(),
        // Answers to a candidate's earlier life tell the next one of no higher ballot.
        Bug::BallotReused => {
            plan = Plan { course: Vec::new(), ..plan.calm(3, 500_000) };
            (plan.repeated, plan.late, plan.late_us_max) = (0.3, 0.3, 50_000);
            plan.strike_often(&[Fault::HoldDisk, Fault::Crash, Fault::Campaign]);
        }
        Bug::LeaseFromAnswer => plan.strike_often(&[Fault::CutNode, Fault::Stall]),
        Bug::NoWaitAfterRestart => plan.strike_often(&[Fault::CutNode, Fault::Crash]),
        Bug::LeasesBySteeredClock => {
            plan.slew_ppm = 100_000;
            plan.strike_often(&[Fault::CutNode]);
        }
        _ => {}
    }
    plan
}

impl Plan {
    /// These faults strike more often than any other.
    fn strike_often(&mut self, faults: &[Fault]) {
        self.fault_every_us = 100_000;
        for (weight, fault) in self.weights.iter_mut().zip(FAULTS) {
            *weight = if faults.contains(&fault) { 30 } else { (*weight).min(3) };
        }
    }
}

/// The plan for a fault by its name, which is switched on.
pub fn of(seed: u64, name: &str) -> Plan {
    let named = BUGS.iter().map(|(bug, _)| *bug).find(|bug| format!("{bug:?}") == name);
    let bug = named.unwrap_or_else(|| panic!("ARAKOON_BUG is {name:?}"));
    plant(Some(bug));
    plan(seed, bug)
}

#[test]
#[ignore = "takes minutes: .ci/test runs it apart from the others"]
fn planted_bugs_are_found() {
    let wanted = std::env::var("ARAKOON_BUG").ok();
    let is_wanted = |bug: Bug| wanted.as_ref().is_none_or(|name| *name == format!("{bug:?}"));
    let mut missed = Vec::new();
    for (bug, checks) in BUGS.into_iter().filter(|(bug, _)| is_wanted(*bug)) {
        plant(Some(bug));
        let found = (0..SEEDS_MAX).find_map(|seed| Some((seed, run(plan(seed, bug), false)?)));
        plant(None);
        match found {
            Some((seed, (check, what))) if checks.contains(&check) => {
                println!("{bug:?}: {} lives, {check}: {what}", seed + 1);
                let healthy = run(plan(seed, bug), false);
                assert!(healthy.is_none(), "{bug:?}: seed {seed} fails without it: {healthy:?}");
            }
            found => missed.push((bug, found)),
        }
    }
    assert!(missed.is_empty(), "not found, or by another check: {missed:?}");
}
