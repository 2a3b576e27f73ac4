//! Reports slow operations and fatal errors of the worker threads.

use std::sync::Arc;
use std::time::{Duration, Instant};

/// An operation that takes this long is logged at level `debug`, under [`SLOW_TARGET`].
const SLOW: Duration = Duration::from_millis(50);

/// The log target for slow operations. `--log arakoon::slow=debug` shows whether clients waited for
/// the disk, the store or the machine.
const SLOW_TARGET: &str = "arakoon::slow";

/// Runs `work`, and logs `what` with the duration if it was slow.
pub(super) fn timed<T>(what: &'static str, work: impl FnOnce() -> T) -> T {
    measured(what, work).0
}

/// Like [`timed`], and returns the duration too.
pub(super) fn measured<T>(what: &'static str, work: impl FnOnce() -> T) -> (T, Duration) {
    let began = Instant::now();
    let result = work();
    let took = began.elapsed();
    if took >= SLOW {
        tracing::debug!(target: SLOW_TARGET, ms = took.as_millis() as u64, "{what}");
    }
    (result, took)
}

/// Called with the description of a fatal error. It ends the process.
pub type Fatal = Arc<dyn Fn(&str) + Send + Sync>;
