//! Detects engine failures that no call returns as an error: a background thread that fails or
//! panics, or a call that never returns.

use std::sync::{Arc, Weak};
use std::thread;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

use super::rows::StoreError;
use super::shared::{Shared, Store};

/// A call into the storage engine that makes no progress for this long is considered stuck. fjall
/// stalls writers during compaction, which can take a minute on a slow disk.
const STUCK_TIMEOUT: Duration = Duration::from_secs(300);

impl Store {
    /// Checks that the engine's background threads are healthy and that its calls return. A
    /// dedicated thread should call this every second. An error stops the node; corruption is also
    /// recorded for the next start.
    pub fn check_engine(&self) -> Result<(), StoreError> {
        let stuck_for = self.shared.engine_calls.stuck_for(Instant::now());
        // Check for failed threads first: they explain a stuck call without waiting for the
        // timeout.
        let health = self.shared.engine.check().and_then(|()| match stuck_for < STUCK_TIMEOUT {
            true => Ok(()),
            false => {
                let seconds = stuck_for.as_secs();
                Err(StoreError::Damaged(format!(
                    "a call into the engine made no progress for {seconds} s"
                )))
            }
        });
        self.shared.record_corruption(health)
    }
}

/// The open stores whose engines run background threads.
static OPEN_STORES: Mutex<Vec<Weak<Shared>>> = Mutex::new(Vec::new());

/// Registers a store, so that a panic on an engine thread marks it for rebuild.
pub(super) fn watch_threads(shared: &Arc<Shared>) {
    let mut opened = OPEN_STORES.lock();
    opened.retain(|store| store.strong_count() > 0);
    opened.push(Arc::downgrade(shared));
}

/// If the current thread is one of fjall's background threads, flags all such engines of this process
/// for a rebuild, because the panic would otherwise recur at the next start. The panic hook calls
/// this function, so it takes no lock that an engine thread may hold.
pub fn record_engine_thread_panic() {
    if thread::current().name() != Some("fjall:worker") {
        return;
    }
    for shared in OPEN_STORES.lock().iter().filter_map(Weak::upgrade) {
        let panicked = StoreError::Damaged("a thread of the engine panicked".into());
        if let Err(error) = shared.record_corruption::<()>(Err(panicked)) {
            tracing::error!("the storage engine failed; restart the node: {error}");
        }
        // Leak the handle. Dropping the last handle would join the engine's threads, including the
        // current thread.
        std::mem::forget(shared);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::{EngineChoice, MemoryFile, StoreLocation, StoreOptions};

    #[test]
    fn a_panic_on_an_engine_thread_forces_a_rebuild() {
        let directory = tempfile::tempdir().expect("a directory");
        let open = |control_file: &MemoryFile, boot_id: &str| {
            let place = StoreLocation {
                engine: EngineChoice::fjall(directory.path().join("fjall"), 1 << 20),
                journal: Box::new(MemoryFile::new()),
                control_file: Box::new(control_file.clone()),
                boot_id: boot_id.into(),
                boot_clock_ms: || 0,
            };
            Store::open(StoreOptions::default(), place).expect("opens")
        };
        let control_file = MemoryFile::new();
        let (_store, opened) = open(&control_file, "boot");
        assert_eq!(opened.rebuild_reason, None);
        let panics_on = |name: &str| {
            let thread = thread::Builder::new().name(name.into());
            let hook = thread.spawn(record_engine_thread_panic).expect("a thread");
            hook.join().expect("no panic");
        };
        let before = control_file.bytes();
        panics_on("flush");
        panics_on("sled-io-3");
        assert_eq!(control_file.bytes(), before, "only fjall's threads force a rebuild");
        panics_on("fjall:worker");
        let (_, opened) = open(&control_file, "boot");
        let text = opened.rebuild_reason.expect("a rebuild is required").to_string();
        assert!(text.contains("a thread of the engine panicked"), "{text}");
    }
}
