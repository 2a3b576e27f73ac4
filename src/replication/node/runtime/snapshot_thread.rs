//! The snapshot thread: writes snapshots within the [`DiskBudget`].

use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use super::shared::{ReadJob, SnapshotWork, ThreadContext};
use crate::node::environment::Input;
use crate::node::snapshot::SnapshotFileError;
use crate::store::{DiskBudget, Pacer, StoreError};
use crate::transaction_log::Reader;

/// A snapshot that has taken this long counts as awaited, by a client, a backup or a new member.
const LONG: Duration = Duration::from_secs(30);

pub(super) fn run(log: &Reader, every_bytes: u64, context: &ThreadContext) {
    let budget = DiskBudget::of(&context.store);
    let mut waiting = Vec::new();
    while context.snapshot_work.take(&mut waiting) {
        let (mut frozen, mut keeps_newest) = (None, false);
        for work in waiting.drain(..) {
            match work {
                SnapshotWork::Write(state) => frozen = Some(state),
                SnapshotWork::KeepNewest => keeps_newest = true,
            }
        }
        if let Err(error) = free_space(keeps_newest, context) {
            return (context.fatal)(&format!("cannot remove a snapshot: {error}"));
        }
        let Some(frozen) = frozen else { continue };
        let (index, free_bytes) = (frozen.position.index, context.disk_watch.free_bytes());
        let (began, mut pacer, mut paced_bytes) = (Instant::now(), Pacer::new(budget), 0);
        // Neither the log nor sled's new runs can be compacted until the snapshot is complete.
        let urgency = || {
            let interval_bytes = every_bytes.max(context.snapshots.bytes_on_disk() / 4).max(1);
            let logged = log.bytes_since(index.next()) as f64 / interval_bytes as f64;
            let awaited = began.elapsed().div_duration_f64(LONG).min(1.0) * DiskBudget::AWAITED;
            logged.max(awaited).max(budget.engine_urgency())
        };
        let written = context.snapshots.write(&frozen, |done_bytes| {
            pacer.advance(done_bytes - std::mem::replace(&mut paced_bytes, done_bytes), urgency);
            if context.stopping.load(Ordering::SeqCst) {
                return Err(SnapshotFileError::Stopped);
            }
            match context.disk_watch.is_too_full_for_snapshot(free_bytes) {
                true => Err(SnapshotFileError::DiskFull),
                false => Ok(()),
            }
        });
        drop(frozen);
        let written = written.and_then(|snapshot| match context.disk_watch.is_nearly_full() {
            true => context.snapshots.keep_only(snapshot.name).map(|()| snapshot),
            false => Ok(snapshot),
        });
        match written {
            Ok(snapshot) => {
                tracing::info!(
                    index = %snapshot.name.index, bytes = snapshot.size.file_bytes,
                    hash = snapshot.name.short_hash(), "snapshot written"
                );
                context.read_jobs.push(ReadJob::SnapshotWritten(snapshot.name, snapshot.size));
            }
            // A snapshot from another node has replaced the state that was being written.
            Err(SnapshotFileError::Store(StoreError::Replaced)) => {
                context.inbox.push(Input::SnapshotFailed(index));
            }
            Err(SnapshotFileError::Stopped) => {}
            // Nothing depends on this snapshot yet. The leader requests another one later.
            Err(error) if error.is_full_disk() => {
                tracing::warn!(%error, "not enough disk space for a snapshot; free disk space or delete more data, so that the log can be compacted");
                context.inbox.push(Input::SnapshotFailed(index));
            }
            Err(error) => return (context.fatal)(&format!("cannot write a snapshot: {error}")),
        }
    }
}

/// Removes the older snapshot from a nearly full disk. The next one then fits unless the data has grown.
fn free_space(keeps_newest: bool, context: &ThreadContext) -> Result<(), SnapshotFileError> {
    if !context.disk_watch.is_nearly_full() {
        return Ok(());
    }
    if !keeps_newest {
        return context.snapshots.remove_older();
    }
    if context.snapshots.keep_newest()? {
        context.inbox.push(Input::NewestSnapshotKept);
    }
    Ok(())
}
