//! Decides when runs are merged into sled, and when two of them are combined.

use std::time::Duration;

use crate::store::engine::sled::blocks::BLOCK_BYTES;

/// A merge is due with this many runs, because a scan reads from each of them.
const RUNS_DUE: usize = 16;
/// With more runs than this, which wait for a merge or a snapshot, new ones of any size are combined.
const RUNS_MAX: usize = 2 * RUNS_DUE;
/// Runs below this size are always combined.
const SMALL_RUN_BYTES: u64 = 2 << 20;
/// A merge that rewrites no more than this is due at once, so a small store is not slowed by runs.
const CHEAP_BYTES: u64 = 32 << 20;
/// Runs of up to this size are no backlog, however small the blocks are.
const BACKLOG_BYTES_MIN: u64 = 256 << 20;
/// A tombstone slows down scans and keeps a row on the disk, so it justifies rewriting this much.
const TOMBSTONE_BYTES: u64 = 512;
/// This many tombstones also justify [`WAITING_BYTES_PER_S`], so that they vanish without further writes.
const MANY_TOMBSTONES: u64 = 10_000;
const WAITING_BYTES_PER_S: u64 = 2 << 20;
/// A merge holds its rows twice until it ends, so it takes at most the free space divided by this.
const FREE_DIVISOR: u64 = 8;

/// The totals of some runs, and what a merge of them meets.
#[derive(Clone, Copy, Default)]
pub(super) struct Backlog {
    pub runs: usize,
    pub bytes: u64,
    pub changes: u64,
    pub tombstones: u64,
    /// The age of the oldest run.
    pub age: Duration,
    /// The size of all of sled's blocks.
    pub blocks_bytes: u64,
    pub free_bytes: u64,
}

impl Backlog {
    /// Returns the backlog as a multiple of its normal limit.
    fn fullness(&self) -> f64 {
        let bytes_max = self.blocks_bytes.max(BACKLOG_BYTES_MIN).min(self.merged_bytes_max());
        (self.runs as f64 / RUNS_DUE as f64).max(self.bytes as f64 / bytes_max.max(1) as f64)
    }

    /// Returns whether the runs justify rewriting each block that they may touch.
    pub fn is_due(&self) -> bool {
        let rewritten_bytes = self.blocks_bytes.min(self.changes * BLOCK_BYTES as u64);
        let waited_s = if self.tombstones >= MANY_TOMBSTONES { self.age.as_secs() } else { 0 };
        let justified_bytes = CHEAP_BYTES
            + self.bytes
            + self.tombstones * TOMBSTONE_BYTES
            + waited_s * WAITING_BYTES_PER_S;
        self.runs > 0 && (justified_bytes >= rewritten_bytes || self.fullness() >= 1.0)
    }

    /// Returns the urgency of merging, which reaches 1 at twice the normal limit.
    pub fn urgency(&self) -> f64 {
        self.fullness() - 1.0
    }

    /// Returns the size of the runs that one merge may take.
    pub fn merged_bytes_max(&self) -> u64 {
        self.free_bytes / FREE_DIVISOR
    }
}

/// Returns whether the newest two of `runs` are combined. Their sizes must be alike, so that a change is
/// copied only a logarithmic number of times.
pub(super) fn combines(runs: usize, older_bytes: u64, newer_bytes: u64) -> bool {
    let are_small = older_bytes.max(newer_bytes) < SMALL_RUN_BYTES;
    older_bytes <= 2 * newer_bytes && (are_small || runs > RUNS_MAX)
}

#[test]
fn a_merge_waits_until_the_runs_justify_its_cost() {
    let (blocks_bytes, free_bytes) = (700 << 20, 100 << 30);
    let large = Backlog { runs: 1, blocks_bytes, free_bytes, ..Backlog::default() };
    let written = |changes| Backlog { changes, bytes: changes * 350, ..large };
    assert!(written(1000).is_due(), "few blocks are touched");
    assert!(!written(1_000_000).is_due() && written(2_100_000).is_due());
    assert!(Backlog { runs: RUNS_DUE, ..written(1_000_000) }.is_due());
    assert!(Backlog { free_bytes: 1 << 30, ..written(1_000_000) }.is_due());
    assert!(Backlog { blocks_bytes: 30 << 20, ..written(10_000) }.is_due());
    let deleted = |changes, age_s| {
        Backlog { changes, tombstones: changes, age: Duration::from_secs(age_s), ..large }.is_due()
    };
    assert!(deleted(1_500_000, 0) && !deleted(100_000, 0) && deleted(100_000, 400));
    assert!(written(2_000_000).urgency() <= 0.0 && written(4_200_000).urgency() >= 1.0);
}
