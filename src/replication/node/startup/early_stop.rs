//! Stops a node that is still starting.
//!
//! Such a node has no leadership to hand over, and its files survive a kill, so the process may
//! usually exit immediately. The exception is a rebuild of the store, which first saves its
//! progress so that the next start can resume it.

use std::sync::Arc;

use parking_lot::Mutex;

/// A stop request, shared by the signal handler and the thread that opens the node.
#[derive(Clone, Debug, Default)]
pub struct EarlyStop(Arc<Mutex<State>>);

#[derive(Debug, Default)]
struct State {
    is_requested: bool,
    is_saving_progress: bool,
}

impl EarlyStop {
    /// Requests a stop. Returns whether the process may exit immediately; otherwise startup soon
    /// ends with [`StartError::Stopped`](super::StartError::Stopped). A second request always
    /// returns true.
    pub fn request(&self) -> bool {
        let mut state = self.0.lock();
        let was_requested = std::mem::replace(&mut state.is_requested, true);
        was_requested || !state.is_saving_progress
    }

    /// Runs `work`, which must poll [`EarlyStop::is_requested`] and save its progress when asked to
    /// stop. While it runs, the first stop request does not exit the process immediately.
    pub(super) fn run_resumable<T>(&self, work: impl FnOnce() -> T) -> T {
        self.0.lock().is_saving_progress = true;
        let done = work();
        self.0.lock().is_saving_progress = false;
        done
    }

    pub(super) fn is_requested(&self) -> bool {
        self.0.lock().is_requested
    }
}
