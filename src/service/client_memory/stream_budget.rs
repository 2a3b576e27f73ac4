//! The memory for bytes that are on their way through shared connections.
//!
//! Nothing waits for this memory. A connection that gets none moves its bytes in smaller pieces.

use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

/// A reservation grows to at most this part of what the others have left, so that many reservations get some.
const RESERVATION_DIVISOR: usize = 8;

/// The memory that all reservations of a process share.
#[derive(Debug)]
pub struct StreamBudget {
    limit_bytes: AtomicUsize,
    reserved_bytes: AtomicUsize,
}

/// A part of a [`StreamBudget`]. Dropping it frees that part.
#[derive(Debug)]
pub struct Reservation {
    stream_budget: Arc<StreamBudget>,
    bytes: usize,
}

impl StreamBudget {
    /// Creates a budget of this size.
    pub fn new(limit_bytes: usize) -> Arc<StreamBudget> {
        Arc::new(StreamBudget { limit_bytes: limit_bytes.into(), reserved_bytes: 0.into() })
    }

    pub(super) fn set_limit(&self, bytes: usize) {
        self.limit_bytes.store(bytes, Relaxed);
    }

    /// Returns the size of all reservations.
    pub fn reserved_bytes(&self) -> usize {
        self.reserved_bytes.load(Relaxed)
    }

    pub(crate) fn empty_reservation(self: &Arc<Self>) -> Reservation {
        Reservation { stream_budget: self.clone(), bytes: 0 }
    }
}

impl Reservation {
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Returns whether half of the budget is reserved. The other half is only for bytes that are waiting.
    pub fn is_scarce(&self) -> bool {
        self.stream_budget.reserved_bytes() >= self.stream_budget.limit_bytes.load(Relaxed) / 2
    }

    /// Shrinks to `wanted_bytes`, or grows towards that size. Returns the new size.
    pub fn resize(&mut self, wanted_bytes: usize) -> usize {
        let (StreamBudget { limit_bytes, reserved_bytes }, before) =
            (&*self.stream_budget, self.bytes);
        if wanted_bytes != before {
            let _ = reserved_bytes.fetch_update(Relaxed, Relaxed, |reserved| {
                let left = limit_bytes.load(Relaxed).saturating_sub(reserved - before);
                self.bytes = wanted_bytes.min(before.max(left / RESERVATION_DIVISOR));
                Some(reserved - before + self.bytes)
            });
        }
        self.bytes
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.resize(0);
    }
}
