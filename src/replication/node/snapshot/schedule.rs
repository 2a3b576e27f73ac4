//! Decides when a snapshot is due.

use super::directory::SnapshotSize;
use crate::node::message::SnapshotId;
use crate::paxos::Index;

/// The delay before a failed snapshot is requested again. The usual cause is a full disk.
const RETRY_AFTER_US: u64 = 60_000_000;
/// The retry delay doubles after each failed snapshot, at most this many times.
const RETRY_DOUBLINGS_MAX: u32 = 6;

/// The interval between snapshots grows with the state, up to this multiple of the configured one.
const INTERVAL_FACTOR_MAX: u64 = 4;
/// However large the state is, the interval is at least its size divided by this number. Otherwise
/// the snapshots during a long load would take quadratic time.
const STATE_DIVISOR: u64 = 4;

/// The consensus loop's record of this node's snapshots.
#[derive(Debug)]
pub(in crate::node) struct SnapshotSchedule {
    /// This node's verified snapshots, oldest first. At most two are kept.
    local: Vec<(SnapshotId, SnapshotSize)>,
    every_bytes: u64,
    since_bytes: u64,
    /// A snapshot was explicitly requested, for example by SAVE.
    wanted: bool,
    /// The index of this leader's latest snapshot request. It is cleared when this node's own
    /// snapshot at or after that index is written or fails, or when leadership ends.
    outstanding: Option<Index>,
    /// The index of a snapshot that only this node writes, for a backup or to free space.
    written_alone: Option<Index>,
    /// The time at which a failed snapshot is requested again.
    retry_at_us: Option<u64>,
    /// The number of consecutive snapshots that have failed.
    failures: u32,
}

impl SnapshotSchedule {
    pub fn new(
        local: Vec<(SnapshotId, SnapshotSize)>,
        every_bytes: u64,
        since_bytes: u64,
    ) -> SnapshotSchedule {
        SnapshotSchedule {
            local,
            every_bytes,
            since_bytes,
            wanted: false,
            outstanding: None,
            written_alone: None,
            retry_at_us: None,
            failures: 0,
        }
    }

    /// Adds `bytes`, the size of entries passed to the apply thread, to the log growth since the
    /// last snapshot.
    pub fn logged(&mut self, bytes: u64) {
        self.since_bytes = self.since_bytes.saturating_add(bytes);
    }

    /// Returns whether the leader should propose a snapshot: a snapshot was requested, a retry is
    /// due, or the log has grown enough. Failures are retried because the log cannot be compacted
    /// without a snapshot, so a full disk would stay full.
    ///
    /// A large state must not be rewritten constantly. So the log must also have grown by half the
    /// size of the newest snapshot file, and by the uncompressed size of the state. The second
    /// requirement is capped, because the log needs disk space too.
    pub fn due(&self, now_us: u64) -> bool {
        let newest = self.newest_size();
        let of_state = newest.state_bytes.min(self.every_bytes.saturating_mul(INTERVAL_FACTOR_MAX));
        let of_state = of_state.max(newest.state_bytes / STATE_DIVISOR);
        self.wanted
            || self.retry_at_us.is_some_and(|at_us| at_us <= now_us)
            || self.since_bytes >= self.every_bytes.max(of_state).max(newest.file_bytes / 2)
    }

    /// Requests a snapshot now, if this node is the leader and has no request outstanding. Only one
    /// request may be outstanding, to limit memory use: each snapshot freezes a memtable on every
    /// node, and keeps it in memory until the snapshot is written.
    pub fn want(&mut self, leads: bool) {
        self.wanted = leads && self.outstanding.is_none();
    }

    /// Records that the entry at `index` requests a snapshot.
    pub fn proposed(&mut self, index: Index) {
        self.since_bytes = 0;
        self.wanted = false;
        self.retry_at_us = None;
        self.outstanding = Some(index);
    }

    /// Records that this node alone writes a snapshot at `index`. That must not postpone the next
    /// snapshot of all nodes, without which the others cannot compact their logs.
    pub fn writes_alone(&mut self, index: Index) {
        self.written_alone = Some(index);
    }

    /// Records that this node's snapshot at `index` failed, and schedules a retry.
    pub fn failed(&mut self, index: Index, now_us: u64) {
        if self.outstanding.take_if(|outstanding| *outstanding <= index).is_some() {
            let doubled = self.failures.min(RETRY_DOUBLINGS_MAX);
            self.retry_at_us = Some(now_us + (RETRY_AFTER_US << doubled));
            self.failures += 1;
        }
    }

    /// Forgets all snapshot requests when leadership ends, since a proposed request may never be
    /// chosen.
    pub fn leadership_ended(&mut self) {
        self.wanted = false;
        self.outstanding = None;
        self.retry_at_us = None;
    }

    pub fn newest(&self) -> Option<SnapshotId> {
        self.local.last().map(|(name, _)| *name)
    }

    /// Returns this node's snapshots, newest first.
    pub fn local(&self) -> impl Iterator<Item = SnapshotId> {
        self.local.iter().rev().map(|(name, _)| *name)
    }

    /// Forgets all snapshots, because they hold data that has been replaced.
    pub fn clear(&mut self) {
        self.local.clear();
    }

    /// Returns the size of the newest snapshot.
    pub fn newest_size(&self) -> SnapshotSize {
        self.local.last().map_or(SnapshotSize::default(), |(_, size)| *size)
    }

    /// Forgets a snapshot that was damaged and has been removed.
    pub fn remove(&mut self, name: SnapshotId) {
        self.local.retain(|(local, _)| *local != name);
    }

    /// Returns the first index that the log must keep: the index after the older of the two
    /// retained snapshots. Returns `None` while there are fewer than two snapshots.
    pub fn log_needed_from(&self) -> Option<Index> {
        let older = self.local.len().checked_sub(2)?;
        Some(self.local[older].0.index.next())
    }

    /// Returns whether the snapshot at `index` is one that only this node writes.
    pub fn is_written_alone(&self, index: Index) -> bool {
        self.written_alone == Some(index)
    }

    pub fn written(&mut self, name: SnapshotId, size: SnapshotSize) {
        if self.written_alone.take_if(|index| *index == name.index).is_none() {
            self.since_bytes = 0;
        }
        self.outstanding.take_if(|outstanding| *outstanding <= name.index);
        self.retry_at_us = None;
        self.failures = 0;
        self.local.retain(|(local, _)| local.index != name.index);
        self.local.push((name, size));
        self.local.sort_by_key(|(local, _)| local.index);
        if self.local.len() > 2 {
            self.local.remove(0);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn name(index: u64, byte: u8) -> SnapshotId {
        SnapshotId { index: Index(index), hash: [byte; 32] }
    }

    #[test]
    fn the_log_is_needed_after_the_older_of_two_snapshots() {
        let mut schedule = SnapshotSchedule::new(Vec::new(), 100, 0);
        schedule.written(name(10, 1), SnapshotSize::default());
        assert_eq!(schedule.log_needed_from(), None, "one snapshot is not enough");
        schedule.written(name(20, 2), SnapshotSize::default());
        assert_eq!(schedule.log_needed_from(), Some(Index(11)));
        schedule.written(name(30, 3), SnapshotSize::default());
        assert_eq!(schedule.log_needed_from(), Some(Index(21)));
    }

    #[test]
    fn a_snapshot_for_a_backup_does_not_postpone_that_of_all_nodes() {
        let mut schedule = SnapshotSchedule::new(Vec::new(), 100, 60);
        schedule.writes_alone(Index(10));
        schedule.written(name(10, 1), SnapshotSize::default());
        schedule.logged(60);
        assert!(schedule.due(0));
    }

    #[test]
    fn only_one_requested_snapshot_is_outstanding() {
        let mut schedule = SnapshotSchedule::new(Vec::new(), 100, 0);
        schedule.want(true);
        assert!(schedule.due(0));
        schedule.proposed(Index(20));
        for _ in 0..3 {
            schedule.want(true);
            assert!(!schedule.due(0), "the first is still outstanding");
        }
        schedule.written(name(10, 1), SnapshotSize::default());
        schedule.failed(Index(19), 0);
        schedule.want(true);
        assert!(!schedule.due(0), "older snapshots do not complete the request");

        schedule.written(name(20, 2), SnapshotSize::default());
        assert!(!schedule.due(0), "requests in the meantime are dropped");
        schedule.want(true);
        assert!(schedule.due(0));

        schedule.proposed(Index(30));
        schedule.failed(Index(30), 0);
        schedule.want(true);
        assert!(schedule.due(0), "after a failure");

        schedule.proposed(Index(40));
        schedule.leadership_ended();
        schedule.want(false);
        assert!(!schedule.due(0), "only a leader may propose");
        schedule.want(true);
        assert!(schedule.due(0), "in the next leadership");
    }

    #[test]
    fn a_failed_snapshot_is_retried_with_backoff() {
        let mut schedule = SnapshotSchedule::new(Vec::new(), 100, 0);
        let mut now_us = 5;
        for attempt in 0..10_u64 {
            schedule.proposed(Index(attempt));
            schedule.failed(Index(attempt), now_us);
            let later_us = now_us + (RETRY_AFTER_US << attempt.min(RETRY_DOUBLINGS_MAX.into()));
            assert!(!schedule.due(later_us - 1) && schedule.due(later_us), "attempt {attempt}");
            now_us = later_us;
        }
        schedule.written(name(20, 2), SnapshotSize::default());
        assert!(!schedule.due(u64::MAX), "a snapshot was written");
        schedule.proposed(Index(30));
        schedule.failed(Index(30), 0);
        assert!(schedule.due(RETRY_AFTER_US), "the backoff was reset");
        schedule.leadership_ended();
        assert!(!schedule.due(u64::MAX), "only a leader may propose");
    }

    #[test]
    fn enough_log_makes_a_snapshot_due_despite_an_outstanding_request() {
        let mut schedule = SnapshotSchedule::new(Vec::new(), 100, 0);
        schedule.proposed(Index(10));
        schedule.logged(100);
        assert!(schedule.due(0));
        // The larger the data set, the more the log must grow before the next snapshot is due.
        for (state_bytes, file_bytes, enough) in [
            (50, 50, 100),
            (300, 100, 300),
            (1000, 100, 400),
            (1800, 1000, 500),
            (9000, 1000, 2250),
        ] {
            schedule.written(name(10, 1), SnapshotSize { file_bytes, state_bytes });
            schedule.logged(enough - 1);
            assert!(!schedule.due(0), "{state_bytes}");
            schedule.logged(1);
            assert!(schedule.due(0), "{state_bytes}");
        }
    }
}
