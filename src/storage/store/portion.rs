//! Reads that need only the start of a value, where a key's row has its header. Tables keep that
//! prefix apart from a large value.

use bytes::Bytes;

/// The length of the prefix that a scan or an engine returns at least.
pub const STORED_PREFIX_BYTES: usize = 92;

/// Threads that load in parallel read the values above this size one at a time.
pub(super) const LARGE_VALUE_BYTES: usize = 1 << 20;

/// What a reader needs of a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Part {
    /// Its length and its prefix. The reader may get more.
    Prefix,
    /// All of it, or only its length if a lookup knows in advance that it is above `LARGE_VALUE_BYTES`.
    WholeUnlessLarge,
    /// All of it.
    Whole,
    /// All of it, or its tombstone. Only scans for this part visit the tombstones in the engine, which
    /// must not count towards the limits of a command.
    WholeOrTombstone,
}

/// A value or its prefix.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Portion {
    /// The bytes that were read.
    pub bytes: Bytes,
    /// The length of the whole value.
    pub length: usize,
}

/// Receives a row with its value, or with `None` for a tombstone, and returns whether to continue.
pub type VisitPortion<'a> = dyn FnMut(&[u8], Option<&Portion>) -> bool + 'a;

impl Portion {
    /// Returns a whole value.
    pub fn whole(bytes: Bytes) -> Portion {
        Portion { length: bytes.len(), bytes }
    }

    pub(super) fn has(&self, part: Part) -> bool {
        part == Part::Prefix || self.bytes.len() == self.length
    }
}
