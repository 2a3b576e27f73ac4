//! The scenario in which the data features run beside an operator's work: users, an upgrade, an import, a
//! recovery, a rolling restart, or a failure that lasts.

use fastrand::Rng;

use crate::features::Feature;
use crate::plan::Plan;
use crate::runner::run_seeds;
use crate::users::FirstUsers;

/// A script that injects its own faults ends them before this time.
const SCRIPT_US_MAX: u64 = 3_600_000_000;

/// Of this many seeds, three have a script, which takes far longer than random faults.
const TURNS: u64 = 19;

/// The operator's work that runs under random faults, and the proxy, which must hide it.
const UNDER_FAULTS: [Feature; 5] =
    [Feature::Users, Feature::Upgrade, Feature::Import, Feature::Disaster, Feature::Proxy];

/// Returns the parameters of the run `seed` of this scenario.
pub fn plan(seed: u64) -> Plan {
    let (mut rng, mut data) = (Rng::with_seed(seed ^ 0x09e2_a7ed), Feature::DATA);
    rng.shuffle(&mut data);
    let scripted = |plan: Plan| Plan {
        faults_us: SCRIPT_US_MAX,
        snapshot_chunk_bytes: plan.snapshot_chunk_bytes.max(crate::mixed::SNAPSHOT_CHUNK_BYTES_MIN),
        ..plan
    };
    let mut plan = match seed % TURNS {
        0 => scripted(crate::rolling_restart::plan(seed / TURNS)),
        1 => scripted(crate::full_disks::plan(seed / TURNS)),
        2 => scripted(crate::partial_failures::plan(seed / TURNS)),
        turn => under_faults(seed, UNDER_FAULTS[turn as usize % 4], &mut rng),
    };
    let fits = |feature: &Feature| plan.features.iter().all(|other| feature.goes_with(*other));
    let data: Vec<Feature> = data.into_iter().filter(fits).take(3).collect();
    plan.features.extend(data);
    plan
}

/// Returns the parameters of a run with `first`, and often with more of [`UNDER_FAULTS`].
fn under_faults(seed: u64, first: Feature, rng: &mut Rng) -> Plan {
    let (mut others, mut features) = (UNDER_FAULTS, vec![first]);
    rng.shuffle(&mut others);
    for other in others.into_iter().take(rng.usize(..4)) {
        if features.iter().all(|feature| feature.goes_with(other)) {
            features.push(other);
        }
    }
    Plan {
        users: features.contains(&Feature::Users).then_some(FirstUsers::Config),
        faults_us: 8_000_000,
        ..crate::mixed::plan_with(seed, &features)
    }
}

#[test]
fn data_features_work_beside_the_operator() {
    let Some(counts) = run_seeds(TURNS, plan) else { return };
    for what in [
        "json",
        "message received",
        "documents found",
        "cache full",
        "read checked",
        "import ended under faults",
        "cluster recovered",
        "reply recovered",
    ] {
        assert!(counts.get(what).is_some_and(|count| *count > 0), "never: {what}");
    }
}
