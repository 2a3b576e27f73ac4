//! Decides when runs are merged into sled, and when two of them are combined.

use std::time::Duration;

use crate::store::engine::sled::blocks::BLOCK_BYTES;
use crate::store::engine::sled::value_log::{TIGHT_GARBAGE_DIVISOR, file_bytes_for};

/// A merge is due with this many runs, because a scan reads from each of them.
const RUNS_DUE: usize = 16;
/// With more runs than this, which wait for a merge or a snapshot, larger ones are combined too. A flush
/// waits for that, so their size has a limit.
const RUNS_MAX: usize = 2 * RUNS_DUE;
const COMBINED_BYTES_MAX: u64 = 256 << 20;
/// Runs below this size are always combined.
const SMALL_RUN_BYTES: u64 = 2 << 20;
/// A merge that rewrites no more than this is due at once, so a small store is not slowed by runs.
const CHEAP_BYTES: u64 = 32 << 20;
/// Runs of up to this size are no backlog, however small the blocks are.
const BACKLOG_BYTES_MIN: u64 = 256 << 20;
/// A tombstone keeps a row on the disk, so it justifies rewriting this much.
const TOMBSTONE_BYTES: u64 = 512;
/// Rewriting this much takes about as long as a scan takes to skip a tombstone.
const SKIP_BYTES: u64 = 32;
/// Waiting justifies rewriting too, so that all runs are merged without further writes.
const WAITING_BYTES_PER_S: u64 = 256 << 10;
/// One step of a merge rewrites about this many blocks, for at most this many changes.
const STEP_BLOCKS: u64 = 48;
const STEP_CHANGES_MAX: u64 = 512;
/// A merge holds its rows twice until it ends, so it takes at most the free space divided by this.
const FREE_DIVISOR: u64 = 8;

/// The totals of some runs, and what a merge of them meets.
#[derive(Clone, Copy, Default)]
pub(super) struct Backlog {
    pub runs: usize,
    pub bytes: u64,
    pub changes: u64,
    pub tombstones: u64,
    /// How often scans have skipped a tombstone since the last merge.
    pub skips: u64,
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
        let tombstones_max = self.blocks_bytes.max(BACKLOG_BYTES_MIN) / TOMBSTONE_BYTES;
        (self.runs as f64 / RUNS_DUE as f64)
            .max(self.bytes as f64 / bytes_max.max(1) as f64)
            .max(self.tombstones as f64 / tombstones_max as f64)
    }

    /// Returns the size of the blocks that the runs may touch.
    fn rewritten_bytes(&self) -> u64 {
        self.blocks_bytes.min(self.changes * BLOCK_BYTES as u64)
    }

    /// Returns whether the runs justify a merge.
    pub fn is_due(&self) -> bool {
        let justified_bytes = CHEAP_BYTES
            + self.bytes
            + self.tombstones * TOMBSTONE_BYTES
            + self.skips * SKIP_BYTES
            + self.age.as_secs() * WAITING_BYTES_PER_S;
        self.runs > 0 && (justified_bytes >= self.rewritten_bytes() || self.fullness() >= 1.0)
    }

    /// Returns whether a merge must collect garbage before it continues. Collecting any earlier would copy
    /// the blocks that the merge is about to replace, several times over.
    pub fn must_collect(&self, garbage_bytes: u64) -> bool {
        garbage_bytes.min(self.rewritten_bytes()) > self.free_bytes / 4
    }

    /// Returns whether a merge leaves about half of the free space to the log and the flushes.
    pub fn fits(&self) -> bool {
        let garbage_bytes =
            self.blocks_bytes / TIGHT_GARBAGE_DIVISOR + 2 * file_bytes_for(self.blocks_bytes);
        self.bytes + self.rewritten_bytes().min(garbage_bytes) <= self.free_bytes / 2
    }

    /// Returns the number of changes for one step of a merge.
    pub fn step_changes(&self) -> usize {
        let per_block = self.changes * BLOCK_BYTES as u64 / self.rewritten_bytes().max(1);
        (STEP_BLOCKS * per_block.max(1)).min(STEP_CHANGES_MAX) as usize
    }

    /// Returns the urgency of merging, which reaches 1 at twice the normal limit.
    pub fn urgency(&self) -> f64 {
        self.fullness() - 1.0
    }

    /// Returns the size of the runs that one merge may take.
    pub fn merged_bytes_max(&self) -> u64 {
        self.free_bytes / FREE_DIVISOR
    }

    /// Returns whether the newest two runs are combined. Their sizes must be alike, so that a change is
    /// copied only a logarithmic number of times.
    pub fn combines(&self, older_bytes: u64, newer_bytes: u64) -> bool {
        let bytes_max = if self.runs > RUNS_MAX { COMBINED_BYTES_MAX } else { 2 * SMALL_RUN_BYTES };
        older_bytes <= 2 * newer_bytes
            && older_bytes + newer_bytes < bytes_max.min(self.merged_bytes_max())
    }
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
    assert!(deleted(1_500_000, 0) && !deleted(100_000, 0) && deleted(8000, 120));
    assert!(Backlog { skips: 20_000_000, ..written(200_000) }.is_due());
    let space = |free_mib: u64| {
        let scattered = Backlog { free_bytes: free_mib << 20, ..written(50_000) };
        (scattered.fits(), scattered.must_collect(blocks_bytes))
    };
    assert_eq!([300, 600, 6000].map(space), [(false, true), (true, true), (true, false)]);
    assert!(written(2_000_000).urgency() <= 0.0 && written(4_200_000).urgency() >= 1.0);
    assert!(Backlog { tombstones: 3_000_000, ..large }.urgency() >= 1.0);
}
