//! Stopping a node that is not open yet. It leads nothing that it could hand over, and its files bear a
//! kill, so its process may end at any moment; but for work that takes long, and that the next start
//! can go on with once it is laid down in order.

use std::sync::Arc;

use parking_lot::Mutex;

/// Shared by who hears of the stop and who opens the node.
#[derive(Clone, Debug, Default)]
pub struct EarlyStop(Arc<Mutex<State>>);

#[derive(Debug, Default)]
struct State {
    asked: bool,
    lays_down: bool,
}

impl EarlyStop {
    /// The node shall stop. Whether the process may end at once; else opening the node ends soon with
    /// [`StartError::Stopped`](super::StartError::Stopped). Whoever asks twice does not want to
    /// wait for that.
    pub fn ask(&self) -> bool {
        let mut state = self.0.lock();
        let asked_before = std::mem::replace(&mut state.asked, true);
        asked_before || !state.lays_down
    }

    /// Does work that looks at [`EarlyStop::is_asked`] now and then, and lays down what is done when it is.
    pub(super) fn lay_down_at_stop<T>(&self, work: impl FnOnce() -> T) -> T {
        self.0.lock().lays_down = true;
        let done = work();
        self.0.lock().lays_down = false;
        done
    }

    pub(super) fn is_asked(&self) -> bool {
        self.0.lock().asked
    }
}
