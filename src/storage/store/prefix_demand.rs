//! Decides whether the row cache keeps the prefixes of the keys' rows that it evicts.
//!
//! Overwriting or deleting a string needs only its header. A cached prefix saves that write a read from
//! the disk. But prefixes take memory from whole rows, so they
//! are kept only while the lookups that they serve outweigh those that they fail.

use std::sync::atomic::{AtomicI32, Ordering::Relaxed};

/// The length of the prefix that [`super::Rows::peek_prefix`] guarantees.
pub const VALUE_PREFIX_BYTES: usize = 65;
/// A shorter value would free too little memory.
pub(super) const TRUNCATED_BYTES_MIN: usize = 3 * VALUE_PREFIX_BYTES;
/// The decision follows a change of the load within about this many lookups.
const BALANCE_MAX: i32 = 4096;

/// A lookup of a row whose value is not in memory, with its weight.
#[derive(Clone, Copy)]
pub(super) enum Lookup {
    /// A command needs only the prefix.
    Overwrite = 2,
    /// A read needs more than the cached prefix, or any lookup misses a row that is never truncated.
    Read = -1,
    /// The apply thread needs the value, so all writes wait for it.
    Update = -16,
}

/// The sum of the recent weights. Concurrent updates may overwrite each other.
pub(super) struct PrefixDemand(AtomicI32);

impl Default for PrefixDemand {
    fn default() -> PrefixDemand {
        PrefixDemand(AtomicI32::new(BALANCE_MAX))
    }
}

impl PrefixDemand {
    pub fn note(&self, lookup: Lookup) {
        let balance = self.0.load(Relaxed) + lookup as i32;
        self.0.store(balance.clamp(-BALANCE_MAX, BALANCE_MAX), Relaxed);
    }

    pub fn keeps_prefixes(&self) -> bool {
        self.0.load(Relaxed) > 0
    }
}
