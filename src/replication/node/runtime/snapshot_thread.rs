//! The snapshot thread: writes snapshots within the [`DiskBudget`].
//!
//! The directory is largest at the end of a snapshot, so the account of space limits the log that
//! grows meanwhile. The snapshot pauses less as the log gets ahead of it, and at last writes stall.

use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use super::flush::stall_delay;
use super::shared::{ReadJob, SnapshotWork, ThreadContext};
use crate::node::environment::Input;
use crate::node::snapshot::{FrozenState, SnapshotFileError, SnapshotInfo};
use crate::store::{DiskBudget, Pacer, StoreError};
use crate::transaction_log::Reader;

/// A snapshot that has taken this long counts as awaited, by a client, a backup or a new member.
const LONG: Duration = Duration::from_secs(30);

pub(super) fn run(log: &Reader, every_bytes: u64, context: &ThreadContext) {
    let mut waiting = Vec::new();
    while context.snapshot_work.take(&mut waiting) {
        let (mut frozen, mut keeps_newest) = (None, false);
        for work in waiting.drain(..) {
            match work {
                SnapshotWork::Write(state) => frozen = Some(state),
                SnapshotWork::KeepNewest => keeps_newest = true,
            }
        }
        if keeps_newest && let Err(error) = keep_newest(context) {
            return (context.fatal)(&format!("cannot remove a snapshot: {error}"));
        }
        let Some(frozen) = frozen else { continue };
        let (index, written) = (frozen.position.index, write(&frozen, log, every_bytes, context));
        drop(frozen);
        context.snapshot_delay_us.store(0, Ordering::Relaxed);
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
                context.inbox.enqueue(Input::SnapshotFailed(index));
            }
            Err(SnapshotFileError::Stopped) => {}
            // Nothing depends on this snapshot yet. The leader requests another one later.
            Err(error) if error.is_full_disk() => {
                tracing::warn!(%error, "not enough disk space for a snapshot; free disk space or delete more data, so that the log can be compacted");
                context.inbox.enqueue(Input::SnapshotFailed(index));
            }
            Err(error) => return (context.fatal)(&format!("cannot write a snapshot: {error}")),
        }
    }
}

fn write(
    frozen: &FrozenState,
    log: &Reader,
    every_bytes: u64,
    context: &ThreadContext,
) -> Result<SnapshotInfo, SnapshotFileError> {
    let (account, began) = (context.space.latest(), Instant::now());
    let log_bytes_max = account.log_bytes_during_snapshot(every_bytes) as f64;
    let all_bytes = (account.data.bytes_max() + account.next_snapshot_bytes()).max(1) as f64;
    let urgency = |done_bytes| {
        if context.space.latest().is_too_full_for_snapshot(account.free_bytes) {
            return Err(SnapshotFileError::DiskFull);
        }
        let logged_bytes = log.bytes_since(frozen.position.index.next()) as f64;
        let lead = lead(logged_bytes / log_bytes_max, done_bytes as f64 / all_bytes);
        let delay_us = stall_delay(lead - 1.0).as_micros() as u64;
        context.snapshot_delay_us.store(delay_us, Ordering::Relaxed);
        let of_interval =
            logged_bytes / every_bytes.max(account.snapshot.file_bytes / 2).max(1) as f64;
        let awaited = began.elapsed().div_duration_f64(LONG).min(1.0) * DiskBudget::AWAITED;
        Ok(lead.max(of_interval).max(awaited))
    };
    let release = |row: &[u8]| frozen.view.release_below(row);
    context.snapshots.write_releasing(frozen, pace(context, urgency), &release)
}

/// Returns how far the log is ahead of the snapshot, given the used fraction of its limit and the
/// fraction of the snapshot that is done. Writes begin to stall at 1, and stall fully at 2.
fn lead(logged: f64, done: f64) -> f64 {
    4.0 * logged - 2.0 * done.min(1.0)
}

/// Returns a callback for the bytes done so far, which pauses after each slice as `urgency` allows.
fn pace(
    context: &ThreadContext,
    urgency: impl Fn(u64) -> Result<f64, SnapshotFileError>,
) -> impl FnMut(u64) -> Result<(), SnapshotFileError> {
    let (mut pacer, mut paced_bytes) = (Pacer::new(DiskBudget::of(&context.store)), 0);
    move |done_bytes| {
        if context.stopping.load(Ordering::SeqCst) {
            return Err(SnapshotFileError::Stopped);
        }
        if done_bytes >= paced_bytes + DiskBudget::SLICE_BYTES_MIN {
            let urgency = urgency(done_bytes)?;
            pacer.advance(done_bytes - std::mem::replace(&mut paced_bytes, done_bytes), || urgency);
        }
        Ok(())
    }
}

/// Lets the newest snapshot replace the older ones and the log, if it is intact.
fn keep_newest(context: &ThreadContext) -> Result<(), SnapshotFileError> {
    let Some(newest) = context.snapshots.newest() else { return Ok(()) };
    let pace = pace(context, |_| Ok(DiskBudget::AWAITED));
    if let Err(error) = context.snapshots.verify_paced(newest.name, pace) {
        context.snapshots.note_failure(newest.name, &error);
    } else {
        context.snapshots.keep_only(newest.name)?;
        context.inbox.enqueue(Input::NewestSnapshotKept);
    }
    Ok(())
}

#[test]
fn writes_slow_down_smoothly_to_keep_the_log_within_its_limit() {
    // The snapshot takes 20 s. Without a stall, the log would reach its limit after these times.
    for (filled_ms, delay_ms_max) in [(200, 250), (2_000, 25), (40_000, 0)] {
        let (mut logged, mut proposed_ms) = (0.0, 0);
        for now_ms in 0..20_000_u32 {
            let delay = stall_delay(lead(logged, f64::from(now_ms) / 20_000.0) - 1.0);
            assert!(delay.as_millis() <= delay_ms_max, "{filled_ms}: {delay:?}");
            if u128::from(now_ms - proposed_ms) >= delay.as_millis() {
                (logged, proposed_ms) = (logged + 1.0 / f64::from(filled_ms), now_ms);
            }
        }
        assert!((0.49..1.0).contains(&logged), "{filled_ms}: {logged}");
    }
}
