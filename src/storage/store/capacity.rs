//! Tells when the data has outgrown its engine.

use std::fmt;
use std::sync::atomic::Ordering::Relaxed;

use super::engine::choice::EngineChoice;
use super::engine::sled_rows::space_to_write;
use super::shared::Store;

/// `sled-rows` suits this many bytes of rows, and no more than the node's memory divided by
/// [`MEMORY_DIVISOR`]. Each start reads them all, and a snapshot may keep their old values in memory.
const SLED_ROWS_BYTES_MAX: u64 = 256 << 20;
/// With keys and values of a few bytes, a node takes up to ten times the size of its rows.
const MEMORY_DIVISOR: u64 = 16;

/// The finding that a node has, or will soon have, too much data for its engine. It is displayed with
/// its remedy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Outgrown {
    bytes: u64,
    bytes_max: u64,
}

impl fmt::Display for Outgrown {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "it has about {} MiB of rows, and the engine sled-rows suits at most {} MiB with its \
             memory; set engine = \"sled\" (or --engine sled), and restart one node at a time",
            self.bytes >> 20,
            self.bytes_max >> 20
        )
    }
}

/// Returns the size of the rows that suits an engine, if it has a limit. `memory_bytes` is 0 if unknown.
pub(super) fn rows_bytes_max(engine: &EngineChoice, memory_bytes: u64) -> Option<u64> {
    let share_bytes = if memory_bytes == 0 { u64::MAX } else { memory_bytes / MEMORY_DIVISOR };
    matches!(engine, EngineChoice::SledRows { .. }).then(|| share_bytes.min(SLED_ROWS_BYTES_MAX))
}

impl Store {
    /// Returns the disk space that a rebuild with `rows_bytes` of rows needs at least.
    pub fn rebuild_bytes(&self, rows_bytes: u64) -> u64 {
        // Only `sled-rows` has a limit.
        self.shared.rows_bytes_max.map_or(rows_bytes, |_| space_to_write(rows_bytes))
    }

    /// Returns whether the flushed rows take more than half of what suits the engine. It never blocks.
    pub fn outgrown(&self) -> Option<Outgrown> {
        let (bytes, bytes_max) =
            (self.shared.rows_bytes.load(Relaxed), self.shared.rows_bytes_max?);
        (bytes > bytes_max / 2).then_some(Outgrown { bytes, bytes_max })
    }
}
