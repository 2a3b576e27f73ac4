//! The thread that ends the node when the store's engine has failed behind its back: when a thread of the
//! engine died, or a call into it never returns. Everybody else may be waiting for just that call.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use super::report::Fatal;
use crate::store::Store;

const EVERY: Duration = Duration::from_secs(1);

/// Watches until it is told that the store is closed.
pub(super) struct EngineWatch {
    closed: Arc<AtomicBool>,
    thread: JoinHandle<()>,
}

impl EngineWatch {
    /// # Errors
    /// The operating system has no thread for us.
    pub fn start(store: Store, fatal: Fatal) -> std::io::Result<EngineWatch> {
        let closed = Arc::<AtomicBool>::default();
        let told = closed.clone();
        let watch = move || {
            while !told.load(Ordering::SeqCst) {
                if let Err(error) = store.check_engine() {
                    return fatal(&format!("the store failed: {error}"));
                }
                thread::park_timeout(EVERY);
            }
        };
        let thread = thread::Builder::new().name("engine watch".to_string()).spawn(watch)?;
        Ok(EngineWatch { closed, thread })
    }

    /// The store is closed.
    pub fn end(self) {
        self.closed.store(true, Ordering::SeqCst);
        self.thread.thread().unpark();
        self.thread.join().expect("a panic ends the process");
    }
}
