//! The clocks of the machine.
//!
//! Leases rest on the rate of the boot clock, [`boot_us`]. It is none of the system's own: time daemons
//! steer CLOCK_MONOTONIC and CLOCK_BOOTTIME by up to a tenth of their rate while they put the wall
//! clock right. CLOCK_MONOTONIC_RAW counts the oscillator as it runs, but stands still while the machine
//! is suspended; for how long it was, the difference of the other two says, which are steered alike.
//!
//! So that tests of real processes can have clocks that drift, `ARAKOON_TEST_CLOCK_PPM` makes this
//! process see a boot clock that runs so many millionths fast, or slow if negative, from the first
//! look on. It is for tests only: beyond 500 either way leases do not keep what they promise.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::{SystemTime, UNIX_EPOCH};

use rustix::time::{ClockId, clock_gettime};

use crate::planted::{Bug, plants};

/// The variable that lets this process's boot clock drift.
pub const TEST_DRIFT_VARIABLE: &str = "ARAKOON_TEST_CLOCK_PPM";

/// The boot clock begins here, so that it is never negative: in a time namespace the system's may begin
/// below what the oscillator was steered by.
const BEGINS_US: i64 = 1 << 40;
/// Two looks at clocks are of one moment if no more passed between them.
const ONE_MOMENT_US: i64 = 20;

/// One look at the clocks that the boot clock is made of, in microseconds.
#[derive(Clone, Copy, Debug)]
pub struct Reading {
    /// CLOCK_MONOTONIC_RAW.
    pub raw_us: i64,
    /// CLOCK_MONOTONIC.
    pub monotonic_us: i64,
    /// CLOCK_BOOTTIME.
    pub boot_us: i64,
}

impl Reading {
    /// What has passed since the machine was booted, by its oscillator, also while it was suspended.
    pub fn elapsed_us(self) -> u64 {
        let elapsed_us = match plants(Bug::LeasesBySteeredClock) {
            true => self.boot_us,
            false => self.raw_us + (self.boot_us - self.monotonic_us),
        };
        (BEGINS_US + elapsed_us).max(0) as u64
    }
}

/// Microseconds of the boot clock, which never goes back and runs while the machine sleeps.
pub fn boot_us() -> u64 {
    static DRIFT: OnceLock<Option<Drift>> = OnceLock::new();
    let now_us = machine_boot_us();
    match DRIFT.get_or_init(|| Some(Drift { since_us: now_us, ppm: test_drift_ppm()? })) {
        None => now_us,
        Some(drift) => drift.apply(now_us),
    }
}

/// How far from the right rate a test wants this process's boot clock, in millionths.
pub fn test_drift_ppm() -> Option<i64> {
    std::env::var(TEST_DRIFT_VARIABLE).ok()?.parse().ok()
}

/// Milliseconds since the epoch, by the wall clock.
pub fn wall_ms() -> u64 {
    // A wall clock before 1970 counts as 1970; the log's clock does not follow it anyway.
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_millis() as u64)
}

/// Boot clock and wall clock at one moment, in microseconds.
pub fn boot_and_wall_us() -> (u64, u64) {
    loop {
        let boot_us = boot_us();
        let wall = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        if self::boot_us().saturating_sub(boot_us) <= 10 * ONE_MOMENT_US as u64 {
            return (boot_us, wall.as_micros() as u64);
        }
    }
}

fn machine_boot_us() -> u64 {
    let (monotonic_us, boot_us) = (read_us(ClockId::Monotonic), read_us(ClockId::Boottime));
    let suspended_us = suspended_us(boot_us - monotonic_us);
    let raw_us = read_us(ClockId::MonotonicRaw);
    Reading { raw_us, monotonic_us, boot_us: monotonic_us + suspended_us }.elapsed_us()
}

fn read_us(clock: ClockId) -> i64 {
    let time = clock_gettime(clock);
    time.tv_sec * 1_000_000 + time.tv_nsec / 1000
}

/// How long the machine has been suspended since it was booted. `at_most_us`: two looks, one after the
/// other, say that it was no longer; a thread that was held up between them has seen too much.
fn suspended_us(at_most_us: i64) -> i64 {
    static KNOWN_US: AtomicI64 = AtomicI64::new(i64::MIN);
    let known_us = KNOWN_US.load(Ordering::Relaxed);
    if at_most_us <= known_us.saturating_add(ONE_MOMENT_US) {
        return known_us;
    }
    loop {
        let before_us = read_us(ClockId::Monotonic);
        let suspended_us = read_us(ClockId::Boottime) - before_us;
        if read_us(ClockId::Monotonic) - before_us <= ONE_MOMENT_US {
            return KNOWN_US.fetch_max(suspended_us, Ordering::Relaxed).max(suspended_us);
        }
    }
}

/// A clock that was right at `since_us` and has run at another rate since.
struct Drift {
    since_us: u64,
    ppm: i64,
}

impl Drift {
    fn apply(&self, now_us: u64) -> u64 {
        let elapsed_us = now_us.saturating_sub(self.since_us);
        now_us.saturating_add_signed(elapsed_us as i64 * self.ppm / 1_000_000)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_boot_clock_counts_suspended_time_and_no_steering() {
        let reading = |raw_us, monotonic_us, boot_us| Reading { raw_us, monotonic_us, boot_us };
        let before_us = reading(5_000, 5_000, 5_000).elapsed_us();
        // A tenth too fast for a second, then a minute of sleep.
        let after = reading(1_005_000, 1_105_000, 61_105_000);
        assert_eq!(after.elapsed_us() - before_us, 61_000_000);
        assert!(reading(10, 2_000_000, 0).elapsed_us() > 0, "a namespace may begin below");
    }

    #[test]
    fn the_machines_clock_goes_on_at_its_rate() {
        let (mut last_us, began) = (boot_us(), std::time::Instant::now());
        let first_us = last_us;
        while began.elapsed() < std::time::Duration::from_millis(50) {
            let now_us = boot_us();
            assert!(now_us >= last_us, "{now_us} after {last_us}");
            last_us = now_us;
        }
        let (passed_us, by_us) = (began.elapsed().as_micros() as u64, boot_us() - first_us);
        // Both may be steered apart by a tenth, and the thread be held up between the last two looks.
        assert!(by_us >= passed_us * 8 / 10, "{by_us} us in {passed_us} us");
    }

    #[test]
    fn a_drifting_clock_gains_or_loses_by_its_rate() {
        let second_us = 1_000_000;
        let fast = Drift { since_us: second_us, ppm: 500 };
        assert_eq!(fast.apply(second_us), second_us);
        assert_eq!(fast.apply(11 * second_us), 11 * second_us + 5_000);
        let slow = Drift { since_us: 0, ppm: -500 };
        assert_eq!(slow.apply(10 * second_us), 10 * second_us - 5_000);
    }
}
