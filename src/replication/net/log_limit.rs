//! Rate limiting for repeated log messages.

use std::time::{Duration, Instant};

use parking_lot::Mutex;

const INTERVAL: Duration = Duration::from_secs(10);

/// Allows at most one log message every ten seconds.
#[derive(Debug, Default)]
pub struct LogLimit {
    last: Mutex<Option<Instant>>,
}

impl LogLimit {
    /// Returns whether a message may be logged now. If so, the next interval begins.
    pub fn permits(&self) -> bool {
        let now = Instant::now();
        let mut last = self.last.lock();
        let permitted = last.is_none_or(|last| now.duration_since(last) >= INTERVAL);
        if permitted {
            *last = Some(now);
        }
        permitted
    }
}
