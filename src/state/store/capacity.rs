//! The released check of a number of keys against [`super::StoreOptions::keys_max`]. Nodes set no
//! such limit.

use std::fmt;
use std::sync::atomic::Ordering;

use super::shared::Store;

/// The number above which `init --expected-keys` chooses fjall. It is no limit of sled.
pub const SLED_KEYS_PER_GIB: u64 = 2_000_000;

/// The finding that a node has too many keys for sled. It is displayed with its remedy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Outgrown {
    keys: u64,
    keys_max: u64,
}

impl fmt::Display for Outgrown {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "it has {} keys, and with its memory the engine sled suits at most {}; set engine = \
             \"fjall\" (or --engine fjall) and restart one node at a time, or raise `memory`",
            self.keys, self.keys_max
        )
    }
}

impl Store {
    /// Records the number of keys, which the store cannot count itself.
    pub fn note_keys(&self, keys: u64) {
        self.shared.keys.store(keys, Ordering::Relaxed);
    }

    /// Returns whether the last recorded number of keys is too high for the engine. It never blocks.
    pub fn outgrown(&self) -> Option<Outgrown> {
        let keys = self.shared.keys.load(Ordering::Relaxed);
        let keys_max = self.shared.options.keys_max.filter(|keys_max| keys > *keys_max)?;
        Some(Outgrown { keys, keys_max })
    }
}
