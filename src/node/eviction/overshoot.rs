//! Measures how far writes have pushed the data above the limit.
//!
//! The excess of a lowered limit does not count, because writes should not wait for its eviction.

use crate::keyspace::Meta;

#[derive(Default)]
pub(super) struct Overshoot {
    limit_bytes: u64,
    /// The lowest size since the limit was set, or the limit once the size has reached it.
    ceiling_bytes: u64,
    tolerance_bytes: u64,
    /// How far the size is above the ceiling.
    pub bytes: u64,
}

impl Overshoot {
    /// Takes in the state after an entry.
    pub fn update(&mut self, meta: &Meta) {
        let (maxmemory, used) = (&meta.maxmemory, meta.used_bytes());
        let starts_over = maxmemory.limit_bytes != self.limit_bytes || !meta.awaits_evictions();
        let lowest = if starts_over { used } else { self.ceiling_bytes.min(used) };
        // The entry that ends the count or an import raises the size without any write.
        let is_provisional = maxmemory.is_counting() || meta.is_importing;
        self.limit_bytes = maxmemory.limit_bytes;
        self.ceiling_bytes = if is_provisional { u64::MAX } else { lowest.max(self.limit_bytes) };
        self.tolerance_bytes = maxmemory.tolerance_bytes();
        self.bytes = used.saturating_sub(self.ceiling_bytes);
    }

    /// Returns whether writes must wait for evictions.
    pub fn is_too_large(&self) -> bool {
        self.bytes > self.tolerance_bytes
    }
}
