//! Lets some clients reach a new master before the others.
//!
//! Blocked clients must be back in their queues before another client pushes or pops an element. Listeners
//! should be back before PUBLISH or PUBSUB counts them.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;

/// Why a client goes first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Rank {
    Listener,
    Waiter,
}

impl Rank {
    /// Returns how long the other clients wait for one of this rank at most.
    pub const fn head_start_us(self) -> u64 {
        match self {
            Rank::Listener => 20_000,
            Rank::Waiter => 250_000,
        }
    }
}

/// The number of clients with each rank, by the master that last had them.
#[derive(Clone, Default)]
pub struct Precedence(Arc<Mutex<BTreeMap<(Rank, u64), usize>>>);

/// Counts one client until it is dropped.
pub struct Claim {
    precedence: Precedence,
    pub key: (Rank, u64),
}

impl Precedence {
    /// Records that a client listens or waits on `master`.
    pub fn claim(&self, rank: Rank, master: u64) -> Claim {
        *self.0.lock().entry((rank, master)).or_default() += 1;
        Claim { precedence: self.clone(), key: (rank, master) }
    }

    /// Returns the highest rank of the clients that have not reached `master` yet.
    pub fn awaited_at(&self, master: u64) -> Option<Rank> {
        self.0.lock().keys().rev().find(|(_, last)| *last != master).map(|(rank, _)| *rank)
    }
}

impl Drop for Claim {
    fn drop(&mut self) {
        let mut counts = self.precedence.0.lock();
        if let Some(count @ 2..) = counts.remove(&self.key) {
            counts.insert(self.key, count - 1);
        }
    }
}
