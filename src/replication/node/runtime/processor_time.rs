//! Tells whether a thread computes, is blocked, or waits for a processor.

use std::sync::atomic::{AtomicI32, AtomicU64, Ordering};
use std::time::Duration;

/// Watches the processor time of one thread.
#[derive(Debug, Default)]
pub(super) struct ProcessorTime {
    thread_id: AtomicI32,
    /// The thread's time at the last look, in clock ticks.
    seen_ticks: AtomicU64,
}

impl ProcessorTime {
    /// Makes the calling thread the one that is watched.
    pub fn watch_this_thread(&self) {
        self.thread_id.store(rustix::thread::gettid().as_raw_pid(), Ordering::Relaxed);
    }

    /// Returns whether the thread has computed since the last call.
    pub fn has_grown(&self) -> bool {
        self.ticks().is_some_and(|ticks| ticks > self.seen_ticks.swap(ticks, Ordering::Relaxed))
    }

    /// Returns the sum of `utime` and `stime`, the 12th and 13th field after the thread's name.
    fn ticks(&self) -> Option<u64> {
        let path = format!("/proc/self/task/{}/stat", self.thread_id.load(Ordering::Relaxed));
        let text = std::fs::read_to_string(path).ok()?;
        let fields = text.rsplit_once(')')?.1.split_whitespace();
        fields.skip(11).take(2).map(|field| field.parse::<u64>().ok()).sum()
    }
}

/// Returns how long the calling thread has waited for a processor since it began, if that is known.
pub(super) fn waited_for_processor() -> Option<Duration> {
    let text = std::fs::read_to_string("/proc/thread-self/schedstat").ok()?;
    text.split_whitespace().nth(1)?.parse().ok().map(Duration::from_nanos)
}
