//! Turns deleted data into free space while the disk is nearly full.
//!
//! Deleted keys still take space in the snapshots, the log and the store's files. So a node without
//! space writes a snapshot of its own whenever entries have been applied. That snapshot replaces both
//! older ones and the log before it. Before the first, the node removes what its newest snapshot already
//! replaces: that one may be from before the shortage or a restart, and the next may not fit otherwise.
//!
//! If this is not enough and the data has shrunk, the node *reloads* its store from a snapshot of the
//! present state. Unlike a copy, that needs no free space, but the node serves nothing meanwhile. A
//! master therefore leaves it to the replicas, and hands over to the first one that has space.

use super::Driver;
use crate::node::condition::DiskSpace;
use crate::node::environment::{Environment, HandOverRequest, SnapshotJob};
use crate::node::snapshot::SnapshotSize;
use crate::paxos::{Index, NodeSet};

/// The first snapshot waits this long, so that a handover comes first.
const START_US: u64 = 1_000_000;
/// The time that the log gets for its compaction before the first snapshot.
const COMPACTION_US: u64 = 200_000;
/// The pause after a snapshot, unless writing it took longer. The log is compacted meanwhile.
const PAUSE_US: u64 = 3_000_000;
/// The pause after a snapshot that has failed, or that has not helped a node for which no write waits.
/// It is at least [`LONG_PAUSE_FACTOR`] times as long as the snapshot took.
const LONG_PAUSE_US: u64 = 20_000_000;
const LONG_PAUSE_FACTOR: u64 = 10;
/// A master waits this long for a replica to take over before it makes way for its own reload.
const MASTER_WAIT_US: u64 = 15_000_000;
/// A reload is worthwhile if the rows have shrunk by this part and by this many bytes.
const SHRUNK_DIVISOR: u64 = 10;
const SHRUNK_BYTES_MIN: u64 = 1 << 20;
/// Neither engine needs more than this multiple of its rows' size, plus a fixed amount.
const STORE_FACTOR_MAX: u64 = 4;
const STORE_BYTES_FIXED: u64 = 8 << 20;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Step {
    #[default]
    Idle,
    /// A snapshot is being written. With `halts`, no entry is applied after it, and a reload follows.
    Writing {
        index: Index,
        began_us: u64,
        halts: bool,
    },
    Reloading,
}

#[derive(Debug, Default)]
pub(super) struct Reclaim {
    step: Step,
    /// The earliest time for the next step.
    due_us: u64,
    /// Since when this master has waited for a replica to take over, so that it can reload.
    waits_since_us: Option<u64>,
    /// Until then, only a reason to hurry starts another snapshot.
    unhurried_due_us: u64,
    /// The index of the last snapshot that was attempted since the disk has been nearly full.
    attempted: Index,
    /// The largest size that the rows may have had since the last reload.
    peak_bytes: u64,
    /// The `peak_bytes` that is recorded on disk. A restart needs it once the snapshots and the log of the
    /// larger data are gone.
    marked_bytes: u64,
    /// Whether [`SnapshotJob::KeepNewest`] is still to be requested in this shortage.
    may_have_surplus: bool,
    /// How much the log has grown since the last snapshot, and so the rows may have.
    logged_bytes: u64,
    /// The size of the store when the disk became nearly full.
    store_bytes: u64,
}

impl Reclaim {
    pub fn new(
        snapshots: impl Iterator<Item = SnapshotSize>,
        logged_bytes: u64,
        marked_bytes: u64,
    ) -> Reclaim {
        let peak_bytes = snapshots.map(|size| size.state_bytes).fold(marked_bytes, u64::max);
        Reclaim { peak_bytes, marked_bytes, logged_bytes, ..Reclaim::default() }
    }

    /// Returns whether the node applies no entries and serves no clients, because of a reload.
    pub fn halts(&self) -> bool {
        matches!(self.step, Step::Writing { halts: true, .. } | Step::Reloading)
    }

    pub fn logged(&mut self, bytes: u64) {
        self.logged_bytes = self.logged_bytes.saturating_add(bytes);
    }

    /// Records that this node has written a snapshot.
    pub fn written(&mut self, size: SnapshotSize) {
        (self.peak_bytes, self.logged_bytes) = (self.peak_bytes.max(size.state_bytes), 0);
    }

    /// Records that the disk has become nearly full. A snapshot of the present rows may not fit, so
    /// their size is estimated from the `newest` one.
    pub fn begin(&mut self, store_bytes: u64, newest: SnapshotSize) {
        let rows_bytes = newest.state_bytes.saturating_add(self.logged_bytes.min(store_bytes));
        self.peak_bytes = self.peak_bytes.max(rows_bytes);
        self.may_have_surplus = true;
        (self.store_bytes, self.attempted, self.unhurried_due_us) = (store_bytes, Index(0), 0);
    }

    /// Records that the store has new files for rows of this size.
    pub fn store_replaced(&mut self, size: SnapshotSize) {
        (self.peak_bytes, self.logged_bytes) = (size.state_bytes, 0);
        self.store_bytes = self.store_bytes.min(size.state_bytes);
    }

    /// Returns whether the store's files were made for much more than `state_bytes` of rows.
    fn has_shrunk_to(&self, state_bytes: u64) -> bool {
        let by_files = self.store_bytes.saturating_sub(STORE_BYTES_FIXED) / STORE_FACTOR_MAX;
        let before = self.peak_bytes.max(by_files);
        let shrunk_bytes = before.saturating_sub(state_bytes);
        shrunk_bytes.min(self.store_bytes) >= SHRUNK_BYTES_MIN
            && shrunk_bytes >= before / SHRUNK_DIVISOR
    }
}

impl Driver {
    pub(super) fn reclaim_space(&mut self, environment: &mut dyn Environment) {
        let has_own_state = !self.is_witness
            && !self.divergence.has_diverged
            && self.applied.skipped.is_none()
            && self.catch_up.progress().is_none()
            && !self.catch_up.installing();
        if !self.conditions.disk.is_short() || !has_own_state || self.stopping() {
            (self.reclaim.due_us, self.reclaim.waits_since_us) = (self.now_us + START_US, None);
        }
        let is_due = self.reclaim.step == Step::Idle && self.now_us >= self.reclaim.due_us;
        let Reclaim { peak_bytes, marked_bytes, .. } = self.reclaim;
        if peak_bytes < marked_bytes || is_due && peak_bytes > marked_bytes {
            self.reclaim.marked_bytes = peak_bytes;
            environment.snapshot(SnapshotJob::MarkPeak(peak_bytes));
        }
        if !is_due {
            return;
        }
        if std::mem::take(&mut self.reclaim.may_have_surplus) && self.snapshots.newest().is_some() {
            self.reclaim.due_us = self.now_us + COMPACTION_US;
            return environment.snapshot(SnapshotJob::KeepNewest);
        }
        let (newest, attempted) =
            (self.snapshots.newest().map(|name| name.index), self.reclaim.attempted);
        let has_failed = attempted > newest.unwrap_or_default();
        let is_recent =
            !has_failed && (attempted > Index(0) || newest == Some(self.apply_queue.dispatched()));
        let has_shrunk = self.reclaim.has_shrunk_to(self.snapshots.newest_size().state_bytes);
        let hurries = self.apply_queue.dispatched() > attempted && self.do_writes_wait_for_space();
        if is_recent && has_shrunk && self.may_halt() {
            self.reclaim.waits_since_us = None;
            self.write_to_reclaim(true, environment);
        } else if newest < Some(self.apply_queue.dispatched())
            && (hurries || self.now_us >= self.reclaim.unhurried_due_us)
        {
            self.write_to_reclaim(false, environment);
        }
    }

    /// Returns whether the master may be refusing writes for lack of space. New entries are then mostly
    /// deletions.
    fn do_writes_wait_for_space(&self) -> bool {
        let full = self.conditions.nodes(|condition| condition.disk.is_short());
        self.conditions.disk == DiskSpace::Exhausted
            || self
                .replica
                .leader()
                .is_none_or(|leader| leader == self.node() || full.contains(leader))
    }

    /// Returns whether this node may stop serving now. A master that has waited in vain for the
    /// replicas hands over to one of them instead.
    fn may_halt(&mut self) -> bool {
        if self.lead.is_none() {
            return true;
        }
        if self.working_voters().next().is_none() {
            return self.proposals.is_empty() && self.applied.index >= self.replica.last().index;
        }
        let since_us = *self.reclaim.waits_since_us.get_or_insert(self.now_us);
        if self.conditions.nodes(|condition| condition.replaces_store) != NodeSet::EMPTY {
            self.reclaim.waits_since_us = None;
        } else if self.now_us >= since_us + MASTER_WAIT_US {
            self.reclaim.waits_since_us = None;
            let timeout_us = Some(MASTER_WAIT_US);
            self.begin_hand_over(HandOverRequest { target: None, force: false, timeout_us });
        }
        false
    }

    fn write_to_reclaim(&mut self, halts: bool, environment: &mut dyn Environment) {
        let index = self.apply_queue.dispatched();
        let Some(position) = self.replica.position_at(index) else { return };
        self.reclaim.attempted = index;
        self.reclaim.step = Step::Writing { index, began_us: self.now_us, halts };
        if self.snapshots.newest().is_some_and(|name| name.index == index) {
            return self.end_reclaim_snapshot(index, environment);
        }
        tracing::info!(%index, "the disk is nearly full; writing a snapshot to free space");
        self.snapshots.writes_alone(index);
        environment.snapshot(SnapshotJob::Write(position));
    }

    /// Handles the end of any snapshot at `ended`, whether it was written or has failed.
    pub(super) fn end_reclaim_snapshot(&mut self, ended: Index, environment: &mut dyn Environment) {
        let state_bytes = self.snapshots.newest_size().state_bytes;
        let Step::Writing { index, began_us, halts } = self.reclaim.step else { return };
        if ended < index {
            return;
        }
        self.reclaim.step = Step::Idle;
        let took_us = self.now_us - began_us;
        self.reclaim.due_us = self.now_us + PAUSE_US.max(took_us);
        self.reclaim.unhurried_due_us =
            self.now_us + LONG_PAUSE_US.max(LONG_PAUSE_FACTOR * took_us);
        let current =
            self.snapshots.newest().filter(|name| name.index == self.apply_queue.dispatched());
        let reloads = halts && self.reclaim.has_shrunk_to(state_bytes);
        if let Some(name) = current.filter(|_| reloads) {
            tracing::warn!(
                "the disk is nearly full; rebuilding the store to free the space of deleted data, and serving no clients meanwhile"
            );
            self.reclaim.step = Step::Reloading;
            environment.snapshot(SnapshotJob::Reload(name));
        }
    }

    pub(super) fn on_store_reloaded(&mut self, environment: &mut dyn Environment) {
        self.reclaim.step = Step::Idle;
        self.reclaim.store_replaced(self.snapshots.newest_size());
        self.compact_log(environment);
    }
}
