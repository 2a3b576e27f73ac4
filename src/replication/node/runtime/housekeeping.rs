//! The housekeeping thread: prepares log segments, and monitors the free space on the disk, the
//! row cache and the work of a replay.

use std::sync::atomic::Ordering;
use std::thread;
use std::time::{Duration, Instant};

use super::disk_watch::{DataDirectory, DiskUsage};
use super::replay_watch::ReplayWatch;
use super::shared::{IDLE_SLEEP, ThreadContext};
use crate::node::condition::DiskSpace;
use crate::node::environment::Input;
use crate::store::DiskBudget;
use crate::transaction_log::{LogError, Reader, SegmentPreparer};

/// Spare log segments are preallocated once nothing has been appended for this long.
const IDLE_AFTER: Duration = Duration::from_millis(300);

/// A row cache that is too small is logged at most once in this time.
const CACHE_WARNING_INTERVAL: Duration = Duration::from_secs(3600);

/// Estimates the size of a node's first snapshot by that of its store.
#[derive(Default)]
struct FirstSnapshot {
    /// The flushed index at which the store's files were measured.
    flushed: u64,
    files_bytes: u64,
}

impl FirstSnapshot {
    /// Returns how much more space the snapshot needs than it may take from the reserve.
    fn bytes_beyond(&mut self, reserve_bytes: u64, context: &ThreadContext) -> u64 {
        let flushed = context.store.flushed();
        if std::mem::replace(&mut self.flushed, flushed) != flushed {
            self.files_bytes = context.store.disk_bytes();
        }
        let bytes = self.files_bytes + context.store.unflushed().changes_bytes as u64;
        bytes.saturating_sub(reserve_bytes / 2)
    }
}

/// Returns the index up to which the log may drop entries that the store has not synced. A restart must
/// then rebuild the store, so the rows of the newest snapshot must fit in the space that it would have.
fn releasable_index(log: &Reader, free_bytes: u64, context: &ThreadContext) -> Option<u64> {
    let store = &context.store;
    let newest = context.snapshots.newest().filter(|it| it.name.index.0 > store.synced())?;
    let index = newest.name.index;
    let freed_bytes = context.log_writer.freeable_bytes(log, index.next());
    let room_bytes = free_bytes.saturating_add(freed_bytes + store.disk_bytes());
    (newest.size.state_bytes <= room_bytes).then(|| index.0.min(store.applied()))
}

fn bound_replay(watch: &mut ReplayWatch, context: &ThreadContext) {
    let [work, saved] = [&context.applying_us, &context.snapshot_began_us]
        .map(|us| Duration::from_micros(us.load(Ordering::Relaxed)));
    let state_bytes = context.snapshots.newest().map_or(0, |it| it.size.state_bytes);
    // The driver has its own schedule for the retries of a snapshot that does not fit.
    if watch.is_due(work, saved, state_bytes) && !context.snapshots.last_failed() {
        context.inbox.push(Input::WriteSnapshot);
    }
}

pub(super) fn run(
    log: &Reader,
    preparer: &SegmentPreparer,
    data_directory: &DataDirectory,
    context: &ThreadContext,
) {
    let (mut appended, mut since, mut is_scarce) = (0, Instant::now(), true);
    let mut was_log_full = false;
    let mut first_snapshot = FirstSnapshot::default();
    let mut cache_warned_at: Option<Instant> = None;
    let mut replay = ReplayWatch::default();
    while !context.stopping.load(Ordering::SeqCst) {
        bound_replay(&mut replay, context);
        context.store.watch_cache(Instant::now());
        if let Some(shortage) = context.store.cache_shortage()
            && cache_warned_at.is_none_or(|at| at.elapsed() >= CACHE_WARNING_INTERVAL)
        {
            tracing::warn!("node is slow: {shortage}");
            cache_warned_at = Some(Instant::now());
        }
        if std::mem::replace(&mut appended, preparer.appended()) != appended {
            since = Instant::now();
        }
        let is_idle = !is_scarce && since.elapsed() >= IDLE_AFTER;
        let mut worked = false;
        let mut lacks_segment = false;
        let began = Instant::now();
        match preparer.prepare_step(is_idle) {
            Ok(more) => worked = more,
            // There is no space for the next segment. Appends continue in the current segment.
            Err(LogError::Full { .. }) => lacks_segment = true,
            Err(error) => return (context.fatal)(&format!("the transaction log failed: {error}")),
        }
        // The preparer fills the next file no faster than the log will need it.
        DiskBudget::of(&context.store).charge(began.elapsed());
        let free_bytes = match data_directory.free_bytes() {
            Ok(free_bytes) => free_bytes,
            Err(error) => return (context.fatal)(&error),
        };
        let reserve_bytes = data_directory.reserve_bytes;
        let memtables = context.store.unflushed();
        let unflushed_bytes = memtables.changes_bytes as u64;
        let usage = DiskUsage {
            free_bytes,
            reserve_bytes,
            unflushed_bytes,
            // A flush can make progress with this share of the memtables' limit.
            journal_bytes: unflushed_bytes.min(memtables.memory_bytes_max as u64 / 4),
            is_writing_snapshot: context.snapshots.is_writing(),
            snapshot_bytes: match context.snapshots.bytes_on_disk() {
                0 => first_snapshot.bytes_beyond(reserve_bytes, context),
                _ => context.snapshots.bytes_for_second(),
            },
            lacks_segment,
        };
        is_scarce = usage.is_scarce();
        if is_scarce && let Err(error) = preparer.remove_spares() {
            return (context.fatal)(&format!("the transaction log failed: {error}"));
        }
        if let Some(space) = context.disk_watch.update(usage) {
            let text = match space {
                DiskSpace::Enough => "the disk has enough free space again; accepting writes",
                DiskSpace::NearlyFull => {
                    "the disk is nearly full; this node accepts no writes as master until space is freed"
                }
                DiskSpace::Exhausted => {
                    "the disk is nearly full and its reserve is running out; free space, or this node will stop"
                }
            };
            tracing::warn!(
                free_bytes,
                reserve_bytes,
                unflushed_bytes,
                cannot_create_log_file = lacks_segment,
                "{text}"
            );
            let keep_bytes_max = if space.is_short() { reserve_bytes / 8 } else { u64::MAX };
            context.log_writer.limit_kept_bytes(keep_bytes_max);
            let store_bytes = context.store.disk_bytes() + unflushed_bytes;
            context.inbox.push(Input::DiskSpace { space, store_bytes });
        }
        let is_blocked = usage.blocks_flush() && context.disk_watch.is_nearly_full();
        let released = if is_blocked { releasable_index(log, free_bytes, context) } else { None };
        context.log_writer.release_unflushed(released.unwrap_or(0));
        let is_log_full = lacks_segment && preparer.is_active_nearly_full();
        if std::mem::replace(&mut was_log_full, is_log_full) != is_log_full {
            context.inbox.push(Input::LogFull(is_log_full));
        }
        if worked {
            continue;
        }
        thread::sleep(IDLE_SLEEP);
    }
}
