//! The flush thread: writes memtables to the engine when the [`Governor`] says so, and compacts it.

mod capacity_watch;
mod governor;

use std::sync::atomic::Ordering;
use std::thread;
use std::time::{Duration, Instant};

use self::capacity_watch::CapacityWatch;
use self::governor::{Backlog, Decision, Governor};
use super::disk_watch::{DataDirectory, FLUSH_BUDGET_BYTES_MIN};
use super::report::timed;
use super::shared::{IDLE_SLEEP, ThreadContext};
use crate::paxos::Index;
use crate::store::{DiskBudget, FlushLimits, FlushProgress, StoreError};
use crate::transaction_log::Reader;

pub(super) use governor::write_delay;

/// The delay before retrying a flush that ran out of disk space. It is also the minimum interval
/// between syncs of the storage engine.
const RETRY: Duration = Duration::from_secs(1);

/// Flushes until the node stops.
pub(super) fn run(
    log: &Reader,
    snapshot_every_bytes: u64,
    data_directory: &DataDirectory,
    context: &ThreadContext,
) {
    let now = Instant::now();
    let governor = Governor::new(context.store.applied(), snapshot_every_bytes, now);
    let mut flusher =
        Flusher { log, data_directory, context, governor, sync_at: now, lacks_space: false };
    let mut capacity = CapacityWatch::default();
    while !context.stopping.load(Ordering::SeqCst) {
        capacity.poll(&context.store, Instant::now());
        if let Err(error) = flusher.step() {
            return (context.fatal)(&error);
        }
    }
}

struct Flusher<'a> {
    log: &'a Reader,
    data_directory: &'a DataDirectory,
    context: &'a ThreadContext,
    governor: Governor,
    /// The earliest time at which the storage engine may be synced again.
    sync_at: Instant,
    lacks_space: bool,
}

fn failed(error: StoreError) -> String {
    format!("the store failed: {error}")
}

impl Flusher<'_> {
    fn backlog(&self) -> Result<Backlog, String> {
        let store = &self.context.store;
        let flushed = store.flushed();
        Ok(Backlog {
            applied: store.applied(),
            flushed,
            log_bytes: self.log.bytes_since(Index(flushed + 1)),
            work: Duration::from_micros(self.context.applying_us.load(Ordering::Relaxed)),
            budget_bytes: self.data_directory.flush_budget_bytes()?,
            is_disk_nearly_full: self.context.disk_watch.is_nearly_full(),
            frozen_memtables: store.frozen_memtables(),
            memtables: store.unflushed(),
        })
    }

    fn step(&mut self) -> Result<(), String> {
        let store = &self.context.store;
        let backlog = self.backlog()?;
        self.context.large_entry.flushed(backlog.flushed);
        let decision = self.governor.decide(&backlog, Instant::now());
        if decision == Decision::Freeze {
            store.freeze_for_flush();
        }
        self.sync()?;
        // A flush slows down a snapshot's scan of the engine, and a client may be waiting for it.
        if self.context.snapshots.is_writing()
            && !self.context.disk_watch.is_scarce()
            && self.governor.can_wait(&backlog, Instant::now())
        {
            thread::sleep(IDLE_SLEEP);
            return Ok(());
        }
        let began = Instant::now();
        let has_space = backlog.budget_bytes >= store.flush_step_bytes() as u64;
        let progress = match has_space {
            true => self.flush_step(decision != Decision::Wait, backlog.budget_bytes)?,
            // The end of a compaction frees space.
            false
                if backlog.budget_bytes >= FLUSH_BUDGET_BYTES_MIN
                    && self.flush_step(false, 0)?.worked() =>
            {
                return Ok(());
            }
            false => FlushProgress::DiskFull,
        };
        let lacked_space =
            std::mem::replace(&mut self.lacks_space, progress == FlushProgress::DiskFull);
        if self.lacks_space && !lacked_space && backlog.frozen_memtables > 0 {
            tracing::warn!(
                backlog.budget_bytes,
                "not enough disk space to flush; memtables stay in memory until space is freed"
            );
        }
        match progress {
            FlushProgress::Worked | FlushProgress::Maintenance => self.throttle(began.elapsed()),
            // No sleep is needed: the work was short, or the flush has already slept between its
            // batches of rows.
            FlushProgress::Flushed(_) => {}
            FlushProgress::DiskFull if has_space => thread::sleep(RETRY),
            FlushProgress::DiskFull => thread::sleep(IDLE_SLEEP),
            FlushProgress::Idle => {
                let disk = &self.context.disk_watch;
                let spare_bytes = disk.free_bytes().saturating_sub(disk.needed_bytes());
                store.compact_tombstones(spare_bytes).map_err(failed)?;
                let is_scarce = disk.is_scarce();
                if self.governor.should_release_space(is_scarce, Instant::now()) {
                    store.reclaim_space().map_err(failed)?;
                }
                thread::sleep(IDLE_SLEEP);
            }
        }
        Ok(())
    }

    /// Does one step of the store's background work, which includes flushing: see
    /// [`crate::store::Store::flush_step`].
    fn flush_step(&self, may_start: bool, budget_bytes: u64) -> Result<FlushProgress, String> {
        // To keep a new flush from starting, report that the log is durable only up to index 0: no
        // memtable ends at that index. A flush in progress continues.
        let log_durable =
            || if may_start { self.context.log_durable.load(Ordering::SeqCst) } else { 0 };
        let limits = FlushLimits {
            log_durable: &log_durable,
            bytes_max: usize::try_from(budget_bytes).unwrap_or(usize::MAX),
            pause: &|worked| self.throttle(worked),
        };
        self.context.store.flush_step_within(&limits).map_err(failed)
    }

    /// Syncs the engine, so that the log can be compacted up to the flushed index.
    fn sync(&mut self) -> Result<(), String> {
        let store = &self.context.store;
        if store.flushed() > store.synced() && Instant::now() >= self.sync_at {
            timed("slow store sync", || store.sync()).map_err(failed)?;
            self.context.log_writer.retry_compaction();
            self.sync_at = Instant::now() + RETRY;
        }
        Ok(())
    }

    /// Pauses as the budget demands, and then until the disk has free space.
    fn throttle(&self, worked: Duration) {
        let store = &self.context.store;
        // An error can be ignored here, because the next iteration of the flush loop reports it.
        let urgency = self.backlog().map_or(1.0, |backlog| self.governor.urgency(&backlog));
        let must_continue =
            || self.context.stopping.load(Ordering::SeqCst) || store.flush_is_awaited();
        if !must_continue() {
            let budget = DiskBudget::of(store);
            budget.pause(worked, urgency.max(budget.engine_urgency()));
        }
        let lacks_space = || {
            self.data_directory
                .flush_budget_bytes()
                .is_ok_and(|usage| usage < FLUSH_BUDGET_BYTES_MIN)
        };
        if lacks_space() && !must_continue() {
            tracing::warn!(
                "not enough disk space to flush; the current flush waits until space is freed"
            );
        }
        while lacks_space() && !must_continue() {
            thread::sleep(IDLE_SLEEP);
        }
    }
}
