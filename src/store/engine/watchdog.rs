//! Trouble of an engine that no call of ours hears of: its own threads fail, panic, or never let a call
//! return.
//!
//! Both engines write, merge and sync on threads of their own. [`WatchedEngine`] notes which calls that
//! change the engine are under way, so that another thread can tell when one has stopped getting on
//! ([`Store::check_engine`]). [`distrust_engines_of_this_thread`] is for the panic hook: the process is
//! about to end, and whatever made the engine panic would meet the next start as well.

use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, Weak};
use std::thread;
use std::time::{Duration, Instant};

use bytes::Bytes;
use parking_lot::Mutex;

use super::{Change, Engine, Ingest};
use crate::store::rows::StoreError;
use crate::store::shared::{Shared, Store};

/// A call that has not got on for so long will never return. fjall lets writers wait while it merges what
/// it has; on a slow disk that takes a minute.
const STUCK: Duration = Duration::from_secs(300);
/// Two looks that are further apart say nothing about the time in between: this process stood still.
const BETWEEN_LOOKS_MAX: Duration = Duration::from_secs(2);

/// How the calls that change an engine get on.
pub(in crate::store) struct Calls {
    /// Under way.
    running: AtomicUsize,
    /// Grows when a call begins or ends, and with each row that one takes.
    steps: AtomicU64,
    last_look: Mutex<Look>,
}

/// What was seen, and since when nothing has changed.
struct Look {
    at: Instant,
    steps: u64,
    unchanged: Duration,
}

impl Calls {
    /// How long a call has been under way without getting on, as far as looks were taken.
    fn stuck_for(&self, now: Instant) -> Duration {
        let mut look = self.last_look.lock();
        let since = now.saturating_duration_since(look.at).min(BETWEEN_LOOKS_MAX);
        let steps = self.steps.load(Relaxed);
        let unchanged = match steps == look.steps && self.running.load(Relaxed) > 0 {
            true => look.unchanged + since,
            false => Duration::ZERO,
        };
        *look = Look { at: now, steps, unchanged };
        unchanged
    }
}

/// An engine whose calls are noted.
pub(in crate::store) struct WatchedEngine {
    engine: Box<dyn Engine>,
    calls: Arc<Calls>,
}

impl WatchedEngine {
    pub fn new(engine: Box<dyn Engine>) -> (WatchedEngine, Arc<Calls>) {
        let look = Look { at: Instant::now(), steps: 0, unchanged: Duration::ZERO };
        let (running, steps) = Default::default();
        let calls = Arc::new(Calls { running, steps, last_look: Mutex::new(look) });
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
        let mut changes = changes.inspect(|_| {
            self.calls.steps.fetch_add(1, Relaxed);
        });
        self.watched(|engine| match engine.ingest() {
            Some(ingest) => ingest.ingest(&mut changes),
            None => engine.apply(&changes.collect::<Vec<_>>()),
        })
    }
}

impl Engine for WatchedEngine {
    fn apply(&self, changes: &[Change]) -> Result<(), StoreError> {
        self.watched(|engine| engine.apply(changes))
    }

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

    fn flush(&self) -> Result<(), StoreError> {
        self.watched(|engine| engine.flush())
    }

    fn give_back(&self) -> Result<bool, StoreError> {
        self.watched(|engine| engine.give_back())
    }

    fn check(&self) -> Result<(), StoreError> {
        self.engine.check()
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

impl Store {
    /// Whether the engine's own threads are well and its calls return; to be asked every second, by a
    /// thread that does nothing else. An error ends the node, and has been noted for the next start.
    pub fn check_engine(&self) -> Result<(), StoreError> {
        let stuck_for = self.shared.engine_calls.stuck_for(Instant::now());
        // Threads that have failed explain why a call is stuck, and there is no need to wait for it.
        let well = self.shared.engine.check().and_then(|()| match stuck_for < STUCK {
            true => Ok(()),
            false => {
                let seconds = stuck_for.as_secs();
                Err(StoreError::Damaged(format!("the engine has not got on for {seconds} s")))
            }
        });
        self.shared.distrust_damage(well)
    }
}

/// Stores whose engines have threads.
static OPENED: Mutex<Vec<Weak<Shared>>> = Mutex::new(Vec::new());

/// Has a panic on a thread of the store's engine marked.
pub(in crate::store) fn watch_threads(shared: &Arc<Shared>) {
    let mut opened = OPENED.lock();
    opened.retain(|store| store.strong_count() > 0);
    opened.push(Arc::downgrade(shared));
}

/// If this thread belongs to an engine, notes that the engines of this process must not be believed at
/// the next start. For a panic hook: it waits for no lock that this thread may hold.
pub fn distrust_engines_of_this_thread() {
    if !thread::current().name().is_some_and(belongs_to_engine) {
        return;
    }
    for shared in OPENED.lock().iter().filter_map(Weak::upgrade) {
        let panicked = StoreError::Damaged("a thread of the engine panicked".into());
        if let Err(error) = shared.distrust_damage::<()>(Err(panicked)) {
            tracing::error!("{error}");
        }
        // The last handle on a store waits for the engine's threads, and this is one of them.
        std::mem::forget(shared);
    }
}

/// By the names that fjall's workers, and sled's flusher and pool have.
fn belongs_to_engine(thread: &str) -> bool {
    thread == "fjall:worker" || thread == "log flusher" || thread.starts_with("sled-io-")
}

#[cfg(test)]
mod tests {
    use std::sync::Barrier;

    use super::*;
    use crate::store::engine::memory::MemoryEngine;
    use crate::store::{EngineChoice, MemoryFile, StoreOptions, StorePlace};

    /// Hands over what it gets to a test that decides when it returns.
    struct Halting(MemoryEngine, Arc<Barrier>);

    impl Engine for Halting {
        fn apply(&self, changes: &[Change]) -> Result<(), StoreError> {
            self.1.wait();
            self.1.wait();
            self.0.apply(changes)
        }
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
    fn a_call_that_does_not_get_on_is_noticed_but_no_standstill_of_the_process() {
        let turns = Arc::new(Barrier::new(2));
        let halting = Halting(MemoryEngine::new(), turns.clone());
        let (engine, calls) = WatchedEngine::new(Box::new(halting));
        let began = Instant::now();
        let look = |seconds| calls.stuck_for(began + Duration::from_secs(seconds)).as_secs();
        assert_eq!([look(1), look(2)], [0, 0], "nothing is under way");
        thread::scope(|scope| {
            let call = scope.spawn(|| engine.apply(&[]));
            turns.wait();
            assert_eq!([look(3), look(4), look(5)], [0, 1, 2]);
            assert_eq!(look(5000), 4, "nobody looked meanwhile");
            turns.wait();
            call.join().expect("no panic").expect("applies");
        });
        assert_eq!([look(5001), look(5002)], [0, 0]);
    }

    #[test]
    fn a_panic_on_an_engines_thread_is_remembered() {
        let directory = tempfile::tempdir().expect("a directory");
        let open = |trust: &MemoryFile, boot_id: &str| {
            let place = StorePlace {
                engine: EngineChoice::sled(directory.path().join("sled")),
                journal: Box::new(MemoryFile::new()),
                trust: Box::new(trust.clone()),
                boot_id: boot_id.into(),
                boot_clock_ms: || 0,
            };
            Store::open(StoreOptions::default(), place).expect("opens")
        };
        let trust = MemoryFile::new();
        let (_store, opened) = open(&trust, "boot");
        assert_eq!(opened.distrust, None);
        let panics_on = |name: &str| {
            let thread = thread::Builder::new().name(name.into());
            let hook = thread.spawn(distrust_engines_of_this_thread).expect("a thread");
            hook.join().expect("no panic");
        };
        let before = trust.bytes();
        panics_on("drain");
        assert_eq!(trust.bytes(), before, "a fault of ours says nothing against the engine");
        panics_on("sled-io-3");
        let (_, opened) = open(&trust, "boot");
        let text = opened.distrust.expect("it is not believed").to_string();
        assert!(text.contains("a thread of the engine panicked"), "{text}");
    }
}
