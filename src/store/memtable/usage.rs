//! How much layers hold that the engine lacks, for those who decide when to drain and hold updates back. Kept
//! beside the layers' lock, so that nobody waits for that.

use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use crate::store::shared::Store;

/// Sizes of all layers together, in bytes of memory.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Undrained {
    /// What layers take,
    pub memory_bytes: usize,
    /// and may take.
    pub memory_bytes_max: usize,
    /// What their changes take, or would if none of them were in a file; about as much as on disk.
    pub changes_bytes: usize,
    /// How much of [`Undrained::changes_bytes`] the engine has already: layers stay until it has them whole.
    pub handed_bytes: usize,
}

impl Undrained {
    /// Nothing may be applied until draining has freed memory.
    pub fn is_full(&self) -> bool {
        self.memory_bytes > self.memory_bytes_max
    }

    /// Whether the bound is exceeded by more than the ordinary entries that are already on their way can add.
    pub fn is_overfull(&self) -> bool {
        const IN_FLIGHT_BYTES: usize = 64 << 20;
        self.memory_bytes > self.memory_bytes_max.saturating_add(IN_FLIGHT_BYTES)
    }
}

#[derive(Default)]
pub(in crate::store) struct UndrainedBytes {
    pub memory: AtomicUsize,
    pub changes: AtomicUsize,
    pub handed: AtomicUsize,
}

impl Store {
    /// What layers hold that the engine lacks. Waits for nothing.
    pub fn undrained(&self) -> Undrained {
        let bytes = &self.shared.undrained;
        Undrained {
            memory_bytes: bytes.memory.load(Relaxed),
            memory_bytes_max: self.shared.options.layers_bytes_max,
            changes_bytes: bytes.changes.load(Relaxed),
            handed_bytes: bytes.handed.load(Relaxed),
        }
    }
}
