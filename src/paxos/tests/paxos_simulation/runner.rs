//! Runs seeds and reports failures.

use std::ops::Range;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::{Duration, Instant};

use crate::cluster::Cluster;
use crate::plan::Plan;

/// The name of a failed check, and a description of the violation.
pub type Failure = (&'static str, String);

/// Runs one plan, and prints its trace if `traced` is set. A panic in the protocol counts as a
/// failure.
pub fn run(plan: Plan, traced: bool) -> Option<Failure> {
    if traced {
        println!("{plan:?}");
    }
    let mut cluster = Cluster::new(plan, traced);
    let ended = catch_unwind(AssertUnwindSafe(|| cluster.run()));
    if let Some(trace) = &cluster.trace {
        println!("{}\n{}", trace.join("\n"), cluster.describe().join("\n"));
    }
    match ended {
        Ok(()) => cluster.checks.failure,
        Err(panic) => {
            let text = panic.downcast_ref::<String>().cloned();
            let text = text.or_else(|| panic.downcast_ref::<&str>().map(|text| text.to_string()));
            Some(("assertion in the protocol", text.unwrap_or_default()))
        }
    }
}

/// Runs the seeds on all processors, for no longer than `at_most`. Prints each failure with the
/// command that replays it through the test `replay`, and returns the failed seeds.
pub fn run_many(
    plan: fn(u64) -> Plan,
    replay: &str,
    seeds: Range<u64>,
    at_most: Option<Duration>,
) -> Vec<u64> {
    let (began, threads) =
        (Instant::now(), std::thread::available_parallelism().map_or(1, usize::from));
    let work = |first: u64| {
        let (mut count, mut failed) = (0, Vec::new());
        for seed in (seeds.start + first..seeds.end).step_by(threads) {
            if at_most.is_some_and(|at_most| began.elapsed() >= at_most) {
                break;
            }
            count += 1;
            if let Some((check, what)) = run(plan(seed), false) {
                println!(
                    "seed {seed} violates: {check}: {what}\nto replay: ARAKOON_SEED={seed} \
                     cargo test --test paxos_simulation {replay} -- --nocapture"
                );
                failed.push(seed);
            }
        }
        (count, failed)
    };
    let (mut count, mut failed) = (0, Vec::new());
    std::thread::scope(|scope| {
        let workers: Vec<_> =
            (0..threads as u64).map(|first| scope.spawn(move || work(first))).collect();
        for worker in workers {
            let (of_worker, its_failed) = worker.join().expect("failures are caught");
            count += of_worker;
            failed.extend(its_failed);
        }
    });
    let seconds = began.elapsed().as_secs_f64();
    println!(
        "{count} runs from seed {} on: {} failed; {seconds:.0} s, {:.0} a minute",
        seeds.start,
        failed.len(),
        f64::from(count) / seconds * 60.0
    );
    failed
}
