//! Runs the seeds of a fuzzer until `ARAKOON_SECONDS` have passed, and counts its inputs.

use std::time::{Duration, Instant};

use fastrand::Rng;
use test_support::env_number;

/// The inputs of one seed. It lasts for a minimum number of inputs, and then until the time is up
/// or it has had its maximum number.
pub struct Seed {
    pub number: u64,
    pub rng: Rng,
    /// The number of inputs that have begun.
    pub inputs: usize,
    inputs_min: usize,
    inputs_max: usize,
    until: Instant,
}

impl Seed {
    /// Returns whether another input is due, and counts it.
    pub fn next_input(&mut self) -> bool {
        let is_due = self.inputs < self.inputs_min
            || self.inputs < self.inputs_max && Instant::now() < self.until;
        self.inputs += usize::from(is_due);
        is_due
    }
}

impl Drop for Seed {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("FAILED at input {}: repeat with ARAKOON_SEED={}", self.inputs, self.number);
        }
    }
}

/// Runs all `parts` with the seed in `ARAKOON_SEED`, and with the following seeds while time
/// remains. The numbers of inputs apply to each part.
pub fn run(name: &str, (inputs_min, inputs_max): (usize, usize), parts: &[fn(&mut Seed)]) {
    let started = Instant::now();
    let until = started + Duration::from_secs(env_number("ARAKOON_SECONDS", 0) as u64);
    let first = env_number("ARAKOON_SEED", 1) as u64;
    let mut total = 0;
    for number in first.. {
        for (done, part) in parts.iter().enumerate() {
            // The remaining parts share the remaining time equally.
            let now = Instant::now();
            let until = now + until.saturating_duration_since(now) / (parts.len() - done) as u32;
            let rng = Rng::with_seed(number);
            let mut seed = Seed { number, rng, inputs: 0, inputs_min, inputs_max, until };
            part(&mut seed);
            total += seed.inputs;
        }
        let seconds = started.elapsed().as_secs();
        println!("{name}: {total} inputs, seeds {first} to {number}, {seconds} s, no fault");
        if Instant::now() >= until {
            break;
        }
    }
}
