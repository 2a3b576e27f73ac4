//! A randomized simulation of Paxos alone, without the transaction log, store or clients. Each
//! short run reorders and drops messages, crashes nodes, erases disks, takes snapshots and lets
//! clocks drift. See `docs/testing.md`.

mod checks;
mod cluster;
mod disk;
mod faults;
mod network;
mod node;
mod plan;
#[cfg(feature = "planted-bugs")]
mod planted;
mod runner;
mod sequences;
mod slewed_clocks;
mod steps;

use std::time::Duration;

use plan::Plan;
use runner::{run, run_many};

/// The allocator that the server uses.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// The seeds of an ordinary test run.
const SEEDS: std::ops::Range<u64> = 0..2_000;

fn variable<T>(name: &str, parse: impl Fn(&str) -> Option<T>) -> Option<T> {
    let text = std::env::var(name).ok()?;
    Some(parse(&text).unwrap_or_else(|| panic!("{name} is {text:?}")))
}

/// `ARAKOON_SEEDS=FROM..TO` selects other seeds. With `ARAKOON_SECONDS=N`, the test runs seeds from
/// `FROM` on for that long.
#[test]
fn many_seeds() {
    let range = |text: &str| {
        let (from, to) = text.split_once("..")?;
        Some(from.parse().ok()?..to.parse().ok()?)
    };
    let seeds = variable("ARAKOON_SEEDS", range).unwrap_or(SEEDS);
    let seconds = variable("ARAKOON_SECONDS", |text| text.parse().ok());
    let end = if seconds.is_some() { u64::MAX } else { seeds.end };
    let failed = run_many(seeds.start..end, seconds.map(Duration::from_secs));
    assert!(failed.is_empty(), "{} seeds failed: {failed:?}", failed.len());
}

#[cfg(not(feature = "planted-bugs"))]
fn one_plan(seed: u64) -> Plan {
    Plan::new(seed)
}

/// Returns the simulation parameters of a seed. With `ARAKOON_BUG=Name`, injects that bug and
/// returns the parameters used to search for it.
#[cfg(feature = "planted-bugs")]
fn one_plan(seed: u64) -> Plan {
    std::env::var("ARAKOON_BUG").map_or_else(|_| Plan::new(seed), |name| planted::of(seed, &name))
}

/// Runs the seed `ARAKOON_SEED`, and prints its trace.
#[test]
fn one_seed() {
    let seed = variable("ARAKOON_SEED", |text| text.parse().ok()).unwrap_or(7);
    let failure = run(one_plan(seed), true);
    assert!(failure.is_none(), "seed {seed} violates: {failure:?}");
}
