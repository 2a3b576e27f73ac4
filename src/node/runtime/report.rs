//! Reports slow operations and fatal errors of the worker threads.

use std::sync::Arc;
use std::time::{Duration, Instant};

/// What takes longer is told at the level `debug`, under [`SLOW_TARGET`].
const SLOW: Duration = Duration::from_millis(50);

/// `--log arakoon::slow=debug` tells what clients waited for: the disk, the store, or the machine.
const SLOW_TARGET: &str = "arakoon::slow";

/// Does a piece of work, and tells if it was slow.
pub(super) fn timed<T>(what: &'static str, work: impl FnOnce() -> T) -> T {
    let began = Instant::now();
    let result = work();
    let took = began.elapsed();
    if took >= SLOW {
        tracing::debug!(target: SLOW_TARGET, ms = took.as_millis() as u64, "{what}");
    }
    result
}

/// Called with what makes it impossible to go on; ends the process.
pub type Fatal = Arc<dyn Fn(&str) + Send + Sync>;
