//! Decides which memtables are spilled to files.
//!
//! While a barrier blocks flushing, memtables are spilled so that further entries can be applied.

use std::sync::atomic::Ordering;

use super::{FlushLimits, FlushProgress};
use crate::store::memtable::spill::SpilledMemtable;
use crate::store::memtable::{FrozenChanges, FrozenMemtable};
use crate::store::rows::StoreError;
use crate::store::shared::Shared;
use crate::store::small_file::is_full_disk;

/// Memtables are spilled once this fraction of their memory limit is in use, which is before write
/// stalls begin.
const SPILL_THRESHOLD: f64 = 0.5;

/// Spills the oldest memtable whose flush is blocked by a barrier. Returns `Idle` if there
/// is none, or if memory is not scarce.
pub(super) fn spill_blocked(
    shared: &Shared,
    limits: &FlushLimits,
) -> Result<FlushProgress, StoreError> {
    let pinned = shared.memtables.read().pins.keys().next().copied().unwrap_or(u64::MAX);
    let Some(directory) = &shared.options.spill_directory else { return Ok(FlushProgress::Idle) };
    let taken_bytes = shared.unflushed.memory.load(Ordering::Relaxed);
    if taken_bytes as f64 <= SPILL_THRESHOLD * shared.options.memtables_bytes_max as f64 {
        return Ok(FlushProgress::Idle);
    }
    let oldest = (shared.memtables.read().frozen.iter())
        .find(|memtable| memtable.changes.in_memory().is_some() && memtable.end > pinned)
        .cloned();
    let Some(&FrozenMemtable {
        changes: FrozenChanges::Memory(ref changes),
        end,
        changes_bytes,
        ..
    }) = oldest.as_deref()
    else {
        return Ok(FlushProgress::Idle);
    };
    if changes_bytes > limits.bytes_max {
        return Ok(FlushProgress::DiskFull);
    }
    let spilled = match SpilledMemtable::write(directory, changes) {
        // The spill file is already unlinked, so the partly written data needs no cleanup.
        Err(StoreError::Io(error)) if is_full_disk(&error) => return Ok(FlushProgress::DiskFull),
        written => written?,
    };
    let (bytes, changes) = (spilled.memory_bytes(), FrozenChanges::Spilled(spilled));
    shared.memtables.write().replace(FrozenMemtable { changes, end, bytes, changes_bytes });
    Ok(FlushProgress::Maintenance)
}
