//! A time limit for a step that starts over after each timeout, such as a handshake.
//!
//! With a fixed limit, a step that is always a little slower than the limit never succeeds. A generous
//! limit would make every failure slow. This one begins short, and doubles while the step times out.

use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

/// The limit grows to at most eight times its first value.
const DOUBLINGS_MAX: u32 = 3;

/// The timeouts of one step since it last succeeded.
#[derive(Debug, Default)]
pub struct GrowingTimeout(AtomicU32);

impl GrowingTimeout {
    /// Returns the limit for the next attempt, given that of the first.
    pub fn limit(&self, first: Duration) -> Duration {
        first.saturating_mul(1 << self.0.load(Ordering::Relaxed))
    }

    /// Records whether an attempt has timed out.
    pub fn record(&self, has_timed_out: bool) {
        let doublings = if has_timed_out { self.0.load(Ordering::Relaxed) + 1 } else { 0 };
        self.0.store(doublings.min(DOUBLINGS_MAX), Ordering::Relaxed);
    }
}
