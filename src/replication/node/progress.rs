//! Logs the progress of a long operation.

use std::time::{Duration, Instant};

const INTERVAL: Duration = Duration::from_secs(5);

pub(super) struct Progress {
    message: &'static str,
    unit: &'static str,
    total: u64,
    logged_at: Instant,
}

impl Progress {
    pub fn new(message: &'static str, unit: &'static str, total: u64) -> Progress {
        Progress { message, unit, total, logged_at: Instant::now() }
    }

    /// Logs a line if the last one is old enough.
    pub fn report(&mut self, done: u64) {
        if self.logged_at.elapsed() >= INTERVAL {
            tracing::info!("{}: {done} of {} {}", self.message, self.total, self.unit);
            self.logged_at = Instant::now();
        }
    }
}
