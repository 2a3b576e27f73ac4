//! The snapshot thread: writes snapshots, throttled so that client writes get most of the disk's
//! bandwidth.

use std::sync::atomic::Ordering;
use std::thread;
use std::time::{Duration, Instant};

use super::flush::memory_urgency;
use super::shared::{ReadJob, SLEEP_MAX, SnapshotWork, ThreadContext};
use crate::node::environment::Input;
use crate::node::snapshot::SnapshotFileError;
use crate::store::StoreError;

/// The snapshot thread sleeps for at least [`SLEEP_MIN`] each time it has written this many bytes
/// of a snapshot.
const PIECE_BYTES: u64 = 1 << 20;

const SLEEP_MIN: Duration = Duration::from_millis(1);

/// Throttles snapshot writing. While client writes arrive, the snapshot thread sleeps this many
/// times as long as it has just worked. The factor shrinks as memtables fill memory, because sled
/// cannot flush them until the snapshot is written.
const SLEEP_FACTOR: f64 = 4.0;
/// The factor for a snapshot that has already taken [`LONG`]. The log cannot be compacted meanwhile,
/// and a backup or a new member may be waiting for it.
const LONG_SLEEP_FACTOR: f64 = 0.5;
const LONG: Duration = Duration::from_secs(30);

pub(super) fn run(context: &ThreadContext) {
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
        let (mut next_sleep_bytes, free_bytes) = (PIECE_BYTES, context.disk_watch.free_bytes());
        let (mut began, mut applied) = (Instant::now(), context.store.applied());
        let long_at = began + LONG;
        let written = context.snapshots.write(&frozen, |done_bytes| {
            if done_bytes >= next_sleep_bytes {
                next_sleep_bytes = done_bytes + PIECE_BYTES;
                let before = std::mem::replace(&mut applied, context.store.applied());
                let factor = match (applied > before, began >= long_at) {
                    (false, _) => 0.0,
                    (true, false) => SLEEP_FACTOR,
                    (true, true) => LONG_SLEEP_FACTOR,
                };
                let urgency = memory_urgency(&context.store.unflushed());
                let sleep = began.elapsed().mul_f64(factor * (1.0 - urgency));
                thread::sleep(sleep.clamp(SLEEP_MIN, SLEEP_MAX));
                began = Instant::now();
            }
            if context.stopping.load(Ordering::SeqCst) {
                return Err(SnapshotFileError::Stopped);
            }
            match context.disk_watch.is_too_full_for_snapshot(free_bytes) {
                true => Err(SnapshotFileError::DiskFull),
                false => Ok(()),
            }
        });
        let index = frozen.position.index;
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
