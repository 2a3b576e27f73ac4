//! Detects calls into the storage engine that never return.
//!
//! A call can block forever on a failing disk, or if one of sled's background threads has
//! failed. [`WatchedEngine`] counts the progress of calls that modify the
//! engine, so that another thread can detect a stuck call.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering::Relaxed};
use std::time::{Duration, Instant};

use bytes::Bytes;
use parking_lot::Mutex;

use super::{Engine, EngineRows, EngineSpace, GarbageLimit, Ingest};
use crate::store::change::Change;
use crate::store::portion::{Part, Portion};
use crate::store::rows::StoreError;

/// The most that one interval between watchdog checks can add to an engine call's measured stall
/// time. A longer interval means that the whole process was paused, not that the call is stuck.
const CHECK_INTERVAL_MAX: Duration = Duration::from_secs(2);

/// Progress counters for the calls that modify an engine.
pub(in crate::store) struct Calls {
    /// The number of calls in progress.
    running: AtomicUsize,
    /// Incremented when a call starts or ends, and for each ingested row.
    steps: AtomicU64,
    last_sample: Mutex<Sample>,
}

/// The engine's progress counter at the watchdog's previous check, and how long the counter has
/// been unchanged.
struct Sample {
    at: Instant,
    steps: u64,
    unchanged: Duration,
}

impl Calls {
    /// Returns how long a running call has been observed without progress.
    pub fn stuck_for(&self, now: Instant) -> Duration {
        let mut sample = self.last_sample.lock();
        let since = now.saturating_duration_since(sample.at).min(CHECK_INTERVAL_MAX);
        let steps = self.steps.load(Relaxed);
        let unchanged = match steps == sample.steps && self.running.load(Relaxed) > 0 {
            true => sample.unchanged + since,
            false => Duration::ZERO,
        };
        *sample = Sample { at: now, steps, unchanged };
        unchanged
    }
}

/// Wraps a storage engine and records the progress of calls into it, so that a stuck call can be
/// detected.
pub(in crate::store) struct WatchedEngine {
    engine: Box<dyn Engine>,
    calls: Arc<Calls>,
}

impl WatchedEngine {
    pub fn new(engine: Box<dyn Engine>) -> (WatchedEngine, Arc<Calls>) {
        let sample = Sample { at: Instant::now(), steps: 0, unchanged: Duration::ZERO };
        let (running, steps) = Default::default();
        let calls = Arc::new(Calls { running, steps, last_sample: Mutex::new(sample) });
        (WatchedEngine { engine, calls: calls.clone() }, calls)
    }

    fn watched<T>(&self, call: impl FnOnce(&dyn Engine) -> T) -> T {
        let Calls { running, steps, .. } = &*self.calls;
        running.fetch_add(1, Relaxed);
        steps.fetch_add(1, Relaxed);
        let result = call(&*self.engine);
        steps.fetch_add(1, Relaxed);
        running.fetch_sub(1, Relaxed);
        result
    }
}

impl Ingest for WatchedEngine {
    fn row_bytes_max(&self) -> usize {
        self.engine.ingest().map_or(0, Ingest::row_bytes_max)
    }

    fn ingest(&self, changes: &mut dyn Iterator<Item = Change>) -> Result<(), StoreError> {
        // The caller may wait for disk space between two changes, which is no fault of the engine.
        let mut changes = std::iter::from_fn(|| {
            self.calls.running.fetch_sub(1, Relaxed);
            let change = changes.next();
            self.calls.running.fetch_add(1, Relaxed);
            self.calls.steps.fetch_add(1, Relaxed);
            change
        });
        self.watched(|engine| match engine.ingest() {
            Some(ingest) => ingest.ingest(&mut changes),
            None => engine.apply(&changes.collect::<Vec<_>>()),
        })
    }
}

impl EngineRows for WatchedEngine {
    fn get(&self, row: &[u8]) -> Result<Option<Bytes>, StoreError> {
        self.engine.get(row)
    }

    fn scan(
        &self,
        first: &[u8],
        end: Option<&[u8]>,
        reverse: bool,
        visit: &mut dyn FnMut(&[u8], Bytes) -> bool,
    ) -> Result<(), StoreError> {
        self.engine.scan(first, end, reverse, visit)
    }

    fn get_part(&self, row: &[u8], part: Part) -> Result<Option<Portion>, StoreError> {
        self.engine.get_part(row, part)
    }

    fn scan_part(
        &self,
        first: &[u8],
        end: Option<&[u8]>,
        reverse: bool,
        part: Part,
        visit: &mut dyn FnMut(&[u8], Option<Portion>) -> bool,
    ) -> Result<(), StoreError> {
        self.engine.scan_part(first, end, reverse, part, visit)
    }
}

impl Engine for WatchedEngine {
    fn apply(&self, changes: &[Change]) -> Result<(), StoreError> {
        self.watched(|engine| engine.apply(changes))
    }

    fn delete_range(
        &self,
        first: &[u8],
        end: Option<&[u8]>,
        rows_max: usize,
    ) -> Result<usize, StoreError> {
        self.watched(|engine| engine.delete_range(first, end, rows_max))
    }

    fn snapshot(&self) -> Option<Box<dyn EngineRows>> {
        self.engine.snapshot()
    }

    fn cached_bytes(&self) -> Option<u64> {
        self.engine.cached_bytes()
    }

    fn deleted_rows(&self) -> u64 {
        self.engine.deleted_rows()
    }

    fn collect_garbage(&self) -> Result<bool, StoreError> {
        self.watched(|engine| engine.collect_garbage())
    }

    fn space(&self) -> EngineSpace {
        self.engine.space()
    }

    fn limit_garbage(&self, limit: GarbageLimit) -> Result<(), StoreError> {
        self.watched(|engine| engine.limit_garbage(limit))
    }

    fn drop_files_within(&self, first: &[u8], end: Option<&[u8]>) -> Result<(), StoreError> {
        self.watched(|engine| engine.drop_files_within(first, end))
    }

    fn flush(&self) -> Result<(), StoreError> {
        self.watched(|engine| engine.flush())
    }

    fn ingest(&self) -> Option<&dyn Ingest> {
        self.engine.ingest().map(|_| self as &dyn Ingest)
    }

    fn sync(&self) -> Result<(), StoreError> {
        self.watched(|engine| engine.sync())
    }

    fn wipe(&self) -> Result<(), StoreError> {
        self.watched(|engine| engine.wipe())
    }

    fn close(&self) -> Result<(), StoreError> {
        self.watched(|engine| engine.close())
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Barrier;
    use std::thread;

    use super::*;
    use crate::store::engine::memory::MemoryEngine;

    /// An engine whose `apply` blocks until the test releases it.
    struct BlockingEngine(MemoryEngine, Arc<Barrier>);

    impl EngineRows for BlockingEngine {
        fn get(&self, row: &[u8]) -> Result<Option<Bytes>, StoreError> {
            self.0.get(row)
        }
        fn scan(
            &self,
            first: &[u8],
            end: Option<&[u8]>,
            reverse: bool,
            visit: &mut dyn FnMut(&[u8], Bytes) -> bool,
        ) -> Result<(), StoreError> {
            self.0.scan(first, end, reverse, visit)
        }
    }

    impl Engine for BlockingEngine {
        fn apply(&self, changes: &[Change]) -> Result<(), StoreError> {
            self.1.wait();
            self.1.wait();
            self.0.apply(changes)
        }
        fn flush(&self) -> Result<(), StoreError> {
            self.0.flush()
        }
        fn sync(&self) -> Result<(), StoreError> {
            self.0.sync()
        }
        fn wipe(&self) -> Result<(), StoreError> {
            self.0.wipe()
        }
        fn close(&self) -> Result<(), StoreError> {
            self.0.close()
        }
    }

    #[test]
    fn an_ingestion_that_waits_for_its_caller_is_not_stuck() {
        let (engine, calls) = WatchedEngine::new(Box::new(MemoryEngine::new()));
        let sample = |seconds| calls.stuck_for(Instant::now() + Duration::from_secs(seconds));
        let mut samples = Vec::new();
        let mut changes = std::iter::from_fn(|| {
            samples.extend([1, 2].map(sample));
            None
        });
        Ingest::ingest(&engine, &mut changes).expect("ingests");
        assert_eq!(samples, [Duration::ZERO; 2]);
    }

    #[test]
    fn a_stuck_call_is_detected_but_a_paused_process_is_not() {
        let turns = Arc::new(Barrier::new(2));
        let blocking = BlockingEngine(MemoryEngine::new(), turns.clone());
        let (engine, calls) = WatchedEngine::new(Box::new(blocking));
        let began = Instant::now();
        let sample = |seconds| calls.stuck_for(began + Duration::from_secs(seconds)).as_secs();
        assert_eq!([sample(1), sample(2)], [0, 0], "no call is running");
        thread::scope(|scope| {
            let call = scope.spawn(|| engine.apply(&[]));
            turns.wait();
            assert_eq!([sample(3), sample(4), sample(5)], [0, 1, 2]);
            assert_eq!(sample(5000), 4, "a long gap between checks is capped");
            turns.wait();
            call.join().expect("no panic").expect("applies");
        });
        assert_eq!([sample(5001), sample(5002)], [0, 0]);
    }
}
