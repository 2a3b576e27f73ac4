//! The scenario in which the data features run beside an operator's work: users, an upgrade, a rolling
//! restart, or a failure that lasts.

use fastrand::Rng;

use crate::features::Feature;
use crate::plan::Plan;
use crate::runner::run_seeds;
use crate::users::FirstUsers;

/// A script that injects its own faults ends them before this time.
const SCRIPT_US_MAX: u64 = 3_600_000_000;

/// Returns the parameters of the run `seed` of this scenario.
pub fn plan(seed: u64) -> Plan {
    let mut data = Feature::DATA;
    Rng::with_seed(seed ^ 0x09e2_a7ed).shuffle(&mut data);
    let scripted = |plan| Plan { faults_us: SCRIPT_US_MAX, ..plan };
    let mut plan = match seed % 5 {
        0 => Plan { users: Some(FirstUsers::Config), ..under_faults(seed, Feature::Users) },
        1 => Plan {
            oldest_version: arakoon::keyspace::V3,
            faults_us: 8_000_000,
            ..under_faults(seed, Feature::Upgrade)
        },
        2 => scripted(crate::rolling_restart::plan(seed / 5)),
        3 => scripted(crate::full_disks::plan(seed / 5)),
        _ => scripted(crate::partial_failures::plan(seed / 5)),
    };
    plan.features.extend(&data[..3]);
    plan
}

fn under_faults(seed: u64, feature: Feature) -> Plan {
    crate::mixed::plan_with(seed, &[feature])
}

#[test]
fn data_features_work_beside_the_operator() {
    let Some(counts) = run_seeds(5, plan) else { return };
    for what in ["json", "message received", "documents found", "cache full", "read checked"] {
        assert!(counts.get(what).is_some_and(|count| *count > 0), "never: {what}");
    }
}
