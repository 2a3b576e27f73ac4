//! Closes the connections of clients that reach a former master just after it has stepped down.
//!
//! Such a client has missed the closing of all connections. A Sentinel library does not understand
//! MOVED, and looks for the master only when it has no connection, so it would fail forever. A client
//! that follows MOVED does not get it again and again, and keeps its connection.

use std::sync::OnceLock;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

/// How long after a step-down a client may still connect because of an outdated Sentinel reply.
const ARRIVES_WITHIN: Duration = Duration::from_secs(5);
/// How long a client has to react to MOVED.
const REACTS_WITHIN: Duration = Duration::from_secs(1);

/// When this node last stepped down.
#[derive(Default)]
pub(super) struct StepDown(Mutex<Option<Instant>>);

impl StepDown {
    pub fn record(&self) {
        *self.0.lock() = Some(Instant::now());
    }

    /// Returns whether a client that connects now may take this node for the master.
    pub fn is_recent(&self) -> bool {
        self.0.lock().is_some_and(|at| at.elapsed() < ARRIVES_WITHIN)
    }
}

/// When a client first got MOVED.
#[derive(Debug, Default)]
pub(super) struct FirstRedirect(OnceLock<Instant>);

impl FirstRedirect {
    /// Records a MOVED reply. Returns whether the client has ignored an earlier one.
    pub fn record(&self) -> bool {
        self.0.get_or_init(Instant::now).elapsed() > REACTS_WITHIN
    }
}
