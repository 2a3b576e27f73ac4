//! Measures the reads that reach the engine, to tell whether they wait for a disk and how
//! much time the row cache's misses cost.

use std::cell::Cell;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use super::row_cache::CACHED_VALUE_BYTES_MAX;

/// Reads are slow if they take longer than this on average. A read from the kernel's page cache
/// takes a tenth of it, which is less than it costs to pass the read to another thread.
const SLOW: Duration = Duration::from_micros(100);
/// A scan also takes time to open its tables, so only this counts as a wait between two rows.
const SLOW_IN_SCAN: Duration = Duration::from_micros(300);
/// The moving average follows about this many reads.
const AVERAGED_READS: u64 = 256;
/// A longer read enters the average with this duration, so that one pause is soon forgotten.
const DURATION_MAX: Duration = Duration::from_millis(50);
/// A read's duration is divided by the number of blocks of this size in its value. Otherwise large
/// values would look like a slow disk, even when they come from the page cache.
const READ_BYTES: usize = 64 << 10;
/// Each read lowers [`EngineReads::recent_value_bytes`] by `1 / SIZE_DECAY` of its value.
const SIZE_DECAY: usize = 16;

thread_local!(static WAITS: Cell<DiskWaits> = const { Cell::new(DiskWaits { count: 0, time: Duration::ZERO }) });

/// The reads of the engine that have waited for a disk.
#[derive(Clone, Copy, Debug, Default)]
pub struct DiskWaits {
    /// Their number. Parallel reads count as one.
    pub count: u64,
    /// Their duration.
    pub time: Duration,
}

impl DiskWaits {
    /// Returns the totals of the calling thread.
    pub fn of_thread() -> DiskWaits {
        WAITS.get()
    }

    /// Returns the waits of the calling thread since it had these totals.
    pub fn since(self) -> DiskWaits {
        let now = WAITS.get();
        DiskWaits { count: now.count - self.count, time: now.time - self.time }
    }

    pub(super) fn add(time: Duration) {
        let before = WAITS.get();
        WAITS.set(DiskWaits { count: before.count + 1, time: before.time + time });
    }
}

fn blocks_of(value_bytes: usize) -> u32 {
    value_bytes.div_ceil(READ_BYTES).max(1) as u32
}

/// Returns the duration of this thread's read, and adds it to its [`DiskWaits`] if it exceeds `slow`.
fn measure(took: Duration, slow: Duration) -> Duration {
    if took <= slow {
        return took;
    }
    let took = if has_read_from_disk() { took } else { without_preemption(took) };
    if took > slow {
        DiskWaits::add(took);
    }
    took
}

/// Measures the lookup of a row.
pub(super) fn duration_of_lookup(took: Duration, value_bytes: usize) -> Duration {
    measure(took, SLOW * blocks_of(value_bytes))
}

/// Measures the step to a scan's next row. Returns its duration if it has waited.
pub(super) fn wait_in_scan(took: Duration, value_bytes: usize) -> Option<Duration> {
    let slow = SLOW_IN_SCAN * blocks_of(value_bytes);
    Some(measure(took, slow)).filter(|took| *took > slow)
}

/// Returns whether the kernel has read from a block device for this thread since the last call.
fn has_read_from_disk() -> bool {
    thread_local!(static READ: Cell<u64> = const { Cell::new(0) });
    let counts = std::fs::read_to_string("/proc/thread-self/io").unwrap_or_default();
    let bytes = counts.lines().find_map(|line| line.strip_prefix("read_bytes: ")?.parse().ok());
    bytes.is_some_and(|bytes| READ.replace(bytes) != bytes)
}

/// Returns the duration of this thread's read without the time in which the thread waited for a
/// processor, because loading rows on more threads does not help against that. The kernel is asked
/// only after a slow read, so all waits since the previous slow read are deducted.
fn without_preemption(took: Duration) -> Duration {
    thread_local!(static WAITED_NS: Cell<u64> = const { Cell::new(0) });
    let times = std::fs::read_to_string("/proc/thread-self/schedstat").unwrap_or_default();
    let Some(waited_ns) = times.split(' ').nth(1).and_then(|ns| ns.parse().ok()) else {
        return took;
    };
    let before_ns = WAITED_NS.replace(waited_ns);
    took.saturating_sub(Duration::from_nanos(waited_ns.saturating_sub(before_ns)))
}

/// The statistics of an engine's reads. A scan counts as one read that took as long as its waits.
#[derive(Default)]
pub(super) struct EngineReads {
    /// The moving average of their duration. Concurrent updates may overwrite each other.
    mean_ns: AtomicU64,
    recent_value_bytes: AtomicUsize,
    misses: AtomicU64,
    misses_ns: AtomicU64,
}

impl EngineReads {
    /// Records one read. `value_bytes` is the length of the value, if the row exists.
    pub fn record(&self, took: Duration, value_bytes: Option<usize>) {
        let bytes = value_bytes.unwrap_or(0);
        let recent_bytes = self.recent_value_bytes();
        self.recent_value_bytes.store(bytes.max(recent_bytes - recent_bytes / SIZE_DECAY), Relaxed);
        let took_ns = (took / blocks_of(bytes)).min(DURATION_MAX).as_nanos() as u64;
        let mean_ns = self.mean_ns.load(Relaxed);
        self.mean_ns.store((mean_ns * (AVERAGED_READS - 1) + took_ns) / AVERAGED_READS, Relaxed);
        if value_bytes.is_some_and(|bytes| bytes <= CACHED_VALUE_BYTES_MAX) {
            self.misses.fetch_add(1, Relaxed);
            self.misses_ns.fetch_add(took_ns, Relaxed);
        }
    }

    /// Returns the totals since the store was opened.
    pub fn misses(&self) -> Misses {
        let took = Duration::from_nanos(self.misses_ns.load(Relaxed));
        Misses { count: self.misses.load(Relaxed), took }
    }

    /// Returns the size of the largest value that was read lately. It decays with each later read.
    pub fn recent_value_bytes(&self) -> usize {
        self.recent_value_bytes.load(Relaxed)
    }

    pub fn are_slow(&self) -> bool {
        self.mean_ns.load(Relaxed) > SLOW.as_nanos() as u64
    }
}

/// The reads that a larger row cache could have served. Reads of absent rows and of large values are
/// not among them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Misses {
    pub count: u64,
    pub took: Duration,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_are_slow_only_while_they_wait_for_a_disk() {
        let reads = EngineReads::default();
        let after = |count: usize, us: u64| {
            (0..count).for_each(|_| reads.record(Duration::from_micros(us), None));
            reads.are_slow()
        };
        assert!(!after(1000, 20), "the page cache");
        assert!(!after(1, 8000), "the scheduler paused one read");
        assert!(after(100, 500), "a disk");
        assert!(!after(1000, 20), "the page cache again");
        assert!(after(1, 2_000_000), "a disk that hangs");
        assert!(!after(1000, 20));
    }

    #[test]
    fn waiting_for_a_processor_does_not_count_but_waiting_for_a_disk_does() {
        use rustix::thread::{CpuSet, sched_getcpu, sched_setaffinity};

        const READ: Duration = Duration::from_millis(200);
        let compute = || {
            let began = std::time::Instant::now();
            while began.elapsed() < READ {}
            began.elapsed()
        };
        let mut processor = CpuSet::new();
        processor.set(sched_getcpu());
        // The other threads inherit the processor, so this one gets at most a quarter of it.
        sched_setaffinity(None, &processor).expect("a thread may choose its processor");
        without_preemption(READ);
        let preempted = std::thread::scope(|scope| {
            (0..3).for_each(|_| drop(scope.spawn(compute)));
            without_preemption(compute())
        });
        assert!(preempted < READ * 3 / 4, "{preempted:?}");
        without_preemption(READ);
        let began = std::time::Instant::now();
        std::thread::sleep(READ);
        assert!(without_preemption(began.elapsed()) > READ / 2);
    }

    #[test]
    fn large_values_from_the_page_cache_are_not_slow() {
        let reads = EngineReads::default();
        (0..1000).for_each(|_| reads.record(Duration::from_micros(500), Some(1 << 20)));
        assert!(!reads.are_slow());
        (0..1000).for_each(|_| reads.record(Duration::from_millis(5), Some(1 << 20)));
        assert!(reads.are_slow(), "a disk that reads 200 MB a second");
    }

    #[test]
    fn only_rows_that_the_cache_could_hold_count_as_misses() {
        let reads = EngineReads::default();
        for value_bytes in [None, Some(CACHED_VALUE_BYTES_MAX), Some(CACHED_VALUE_BYTES_MAX + 1)] {
            reads.record(Duration::from_micros(7), value_bytes);
        }
        assert_eq!(reads.misses(), Misses { count: 1, took: Duration::from_micros(7) });
    }
}
