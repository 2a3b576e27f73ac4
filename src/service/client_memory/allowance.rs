//! The memory for bytes that are on their way through shared connections.
//!
//! Nothing waits for this memory. A connection that gets none moves its bytes in smaller pieces.

use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

/// A lease grows to at most this part of what the others have left, so that many leases get some.
const LEASE_DIVISOR: usize = 8;

/// The memory that all leases of a process share.
#[derive(Debug)]
pub struct Allowance {
    limit_bytes: AtomicUsize,
    leased_bytes: AtomicUsize,
}

/// A part of an [`Allowance`]. Dropping it frees that part.
#[derive(Debug)]
pub struct Lease {
    allowance: Arc<Allowance>,
    bytes: usize,
}

impl Allowance {
    /// Creates an allowance of this size.
    pub fn new(limit_bytes: usize) -> Arc<Allowance> {
        Arc::new(Allowance { limit_bytes: limit_bytes.into(), leased_bytes: 0.into() })
    }

    pub(super) fn set_limit(&self, bytes: usize) {
        self.limit_bytes.store(bytes, Relaxed);
    }

    /// Returns the size of all leases.
    pub fn leased_bytes(&self) -> usize {
        self.leased_bytes.load(Relaxed)
    }

    pub(crate) fn empty_lease(self: &Arc<Self>) -> Lease {
        Lease { allowance: self.clone(), bytes: 0 }
    }
}

impl Lease {
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Returns whether half of the allowance is leased. The other half is only for bytes that are waiting.
    pub fn is_scarce(&self) -> bool {
        self.allowance.leased_bytes() >= self.allowance.limit_bytes.load(Relaxed) / 2
    }

    /// Shrinks to `wanted_bytes`, or grows towards that size. Returns the new size.
    pub fn resize(&mut self, wanted_bytes: usize) -> usize {
        let (Allowance { limit_bytes, leased_bytes }, before) = (&*self.allowance, self.bytes);
        if wanted_bytes != before {
            let _ = leased_bytes.fetch_update(Relaxed, Relaxed, |leased| {
                let left = limit_bytes.load(Relaxed).saturating_sub(leased - before);
                self.bytes = wanted_bytes.min(before.max(left / LEASE_DIVISOR));
                Some(leased - before + self.bytes)
            });
        }
        self.bytes
    }
}

impl Drop for Lease {
    fn drop(&mut self) {
        self.resize(0);
    }
}
