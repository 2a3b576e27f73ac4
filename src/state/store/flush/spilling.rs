//! Decides which memtables are spilled to files.
//!
//! While a long-lived view, such as that of a snapshot, blocks flushing, memtables are spilled so
//! that writes continue. Those files are flushed first afterwards, which frees no memory. Writes
//! would stall until all of them are gone, so each flush of spilled memtables allows newer ones of
//! half their size to be spilled. Writes then run at half the engine's speed until it has caught up.

use std::sync::atomic::Ordering;

use super::state::Flusher;
use super::{FlushLimits, FlushProgress};
use crate::store::memtable::spill::SpilledMemtable;
use crate::store::memtable::{FrozenChanges, FrozenMemtable};
use crate::store::rows::StoreError;
use crate::store::shared::Shared;
use crate::store::small_file::is_full_disk;

/// Memtables are spilled once this fraction of their memory limit is in use, which is before write
/// stalls begin.
const SPILL_THRESHOLD: f64 = 0.5;

impl Flusher {
    /// Spills the memtables that earlier flushes have paid for, if they wait behind spilled ones.
    pub(super) fn spend_spill_credit(
        &mut self,
        shared: &Shared,
        limits: &FlushLimits,
    ) -> Result<(), StoreError> {
        if self.spill_credit_bytes == 0 {
            return Ok(());
        }
        let is_spilled = |memtable: &FrozenMemtable| memtable.changes.in_memory().is_none();
        if !shared.memtables.read().frozen.front().is_some_and(|oldest| is_spilled(oldest)) {
            self.spill_credit_bytes = 0;
        }
        loop {
            let credit_bytes = self.spill_credit_bytes;
            let is_paid = |memtable: &FrozenMemtable| memtable.changes_bytes < credit_bytes;
            let Spilled::Bytes(bytes) = spill_oldest(shared, limits, is_paid)? else { break };
            self.spill_credit_bytes -= bytes;
        }
        // Writers count on the credit being spent soon, so it must not pile up.
        self.spill_credit_bytes = self.spill_credit_bytes.min(shared.options.memtable_bytes);
        shared.unflushed.releasing.store(self.spill_credit_bytes, Ordering::Relaxed);
        Ok(())
    }
}

/// Spills the oldest memtable whose flush is blocked by a long-lived view. Returns `Idle` if there
/// is none, or if memory is not scarce.
pub(super) fn spill_blocked(
    shared: &Shared,
    limits: &FlushLimits,
) -> Result<FlushProgress, StoreError> {
    let pinned = shared.memtables.read().pins.keys().next().copied().unwrap_or(u64::MAX);
    Ok(match spill_oldest(shared, limits, |memtable| memtable.end > pinned)? {
        Spilled::Nothing => FlushProgress::Idle,
        Spilled::DiskFull => FlushProgress::DiskFull,
        Spilled::Bytes(_) => FlushProgress::Maintenance,
    })
}

/// The result of an attempt to spill a memtable.
enum Spilled {
    Nothing,
    DiskFull,
    /// A memtable of this in-memory size was spilled.
    Bytes(usize),
}

/// If the memtables use too much memory, spills the oldest one that `may_spill` accepts.
fn spill_oldest(
    shared: &Shared,
    limits: &FlushLimits,
    may_spill: impl Fn(&FrozenMemtable) -> bool,
) -> Result<Spilled, StoreError> {
    let Some(directory) = &shared.options.spill_directory else { return Ok(Spilled::Nothing) };
    let taken_bytes = shared.unflushed.memory.load(Ordering::Relaxed);
    if taken_bytes as f64 <= SPILL_THRESHOLD * shared.options.memtables_bytes_max as f64 {
        return Ok(Spilled::Nothing);
    }
    let oldest = (shared.memtables.read().frozen.iter())
        .find(|memtable| memtable.changes.in_memory().is_some() && may_spill(memtable))
        .cloned();
    let Some(&FrozenMemtable {
        changes: FrozenChanges::Memory(ref changes),
        end,
        changes_bytes,
        ..
    }) = oldest.as_deref()
    else {
        return Ok(Spilled::Nothing);
    };
    if changes_bytes > limits.bytes_max {
        return Ok(Spilled::DiskFull);
    }
    let spilled = match SpilledMemtable::write(directory, changes) {
        // The spill file is already unlinked, so the partly written data needs no cleanup.
        Err(StoreError::Io(error)) if is_full_disk(&error) => return Ok(Spilled::DiskFull),
        written => written?,
    };
    let (bytes, changes) = (spilled.memory_bytes(), FrozenChanges::Spilled(spilled));
    shared.memtables.write().replace(FrozenMemtable { changes, end, bytes, changes_bytes });
    Ok(Spilled::Bytes(changes_bytes))
}
