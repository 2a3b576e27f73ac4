//! Counters and flags that the applier shares with other threads.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use parking_lot::Mutex;

use crate::keyspace::EventClasses;

/// What was applied since the node began, counted. Whoever was answered finds what he did counted.
#[derive(Debug, Default)]
pub struct AppliedCounts {
    pub(super) expired_keys: AtomicU64,
    pub(super) changes: AtomicU64,
    pub(super) events: Mutex<EventClasses>,
    pub(super) is_unconfirmed: AtomicBool,
}

impl AppliedCounts {
    /// Keys deleted because their deadline had passed.
    pub fn expired_keys(&self) -> u64 {
        self.expired_keys.load(Ordering::Relaxed)
    }

    /// Changes made to keys otherwise.
    pub fn changes(&self) -> u64 {
        self.changes.load(Ordering::Relaxed)
    }

    /// Whether the visible state may lack a command that other nodes applied. It becomes true before that state does.
    pub fn is_unconfirmed(&self) -> bool {
        self.is_unconfirmed.load(Ordering::SeqCst)
    }

    /// Which events subscribers are told of now.
    pub fn events(&self) -> EventClasses {
        *self.events.lock()
    }
}
