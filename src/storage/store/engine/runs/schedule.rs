//! Decides which runs are merged.
//!
//! Runs of similar size are merged, so both their number and the copies of a row grow with the
//! logarithm of the data. All runs are merged when that frees enough space, at a cost for each
//! obsolete byte that does not depend on the data.

use std::ops::Range;

/// This many runs of similar size are merged.
const FAN_IN: usize = 5;
/// Rewriting this much takes about as long as a scan takes to skip a tombstone.
const SKIP_BYTES: u64 = 32;
/// A tombstone counts as this many skips in advance, so that a mass deletion is merged at once.
const SKIPS_PER_TOMBSTONE: u64 = 8;

/// What a merge could improve.
pub(super) struct Backlog {
    /// The size of each run, oldest first.
    pub run_bytes: Vec<u64>,
    /// The runs before this position belong to merges in progress, or are older.
    pub first_free: usize,
    /// Any smaller run counts as this large.
    pub small_bytes: u64,
    pub has_excess_garbage: bool,
    /// How often scans have skipped a tombstone since the last merge of all runs.
    pub skips: u64,
    /// The tombstones in all runs but the oldest.
    pub tombstones: u64,
}

impl Backlog {
    /// Returns the positions of the runs to merge next.
    pub fn due(&self) -> Option<Range<usize>> {
        let (count, all_bytes) = (self.run_bytes.len(), self.run_bytes.iter().sum::<u64>());
        if self.first_free == 0 && count > 1 {
            // With most rows in one run, the others are likely to be cached.
            let has_doubled = all_bytes >= 2 * self.run_bytes[0].max(self.small_bytes);
            let skips = self.skips + SKIPS_PER_TOMBSTONE * self.tombstones;
            let slows_scans = skips * SKIP_BYTES >= all_bytes.max(self.small_bytes);
            if self.has_excess_garbage || has_doubled || slows_scans {
                return Some(0..count);
            }
        }
        let size = |at: usize| self.run_bytes[at].max(self.small_bytes);
        let is_outweighed = |first: &usize| {
            (*first..count).map(size).sum::<u64>() >= (FAN_IN as u64 - 1) * size(*first)
        };
        (self.first_free..=count.checked_sub(FAN_IN)?).find(is_outweighed).map(|first| first..count)
    }
}

#[test]
fn the_runs_and_the_copies_of_a_row_grow_slowly_with_the_data() {
    let fill = |flushes: u64| {
        let mut backlog = Backlog {
            run_bytes: Vec::new(),
            first_free: 0,
            small_bytes: 1,
            has_excess_garbage: false,
            skips: 0,
            tombstones: 0,
        };
        let (mut random, mut written, mut runs_max) = (fastrand::Rng::with_seed(1), 0, 0);
        for _ in 0..flushes {
            backlog.run_bytes.push(random.u64(5..=15));
            runs_max = runs_max.max(backlog.run_bytes.len());
            while let Some(inputs) = backlog.due() {
                let bytes = backlog.run_bytes.drain(inputs).sum();
                backlog.run_bytes.push(bytes);
                written += bytes;
            }
        }
        (1.0 + written as f64 / (10 * flushes) as f64, runs_max)
    };
    let [small, medium, large] = [60, 600, 6000].map(fill);
    assert!(small.0 < 5.0 && medium.0 < 1.7 * small.0 && large.0 < 1.5 * medium.0, "{medium:?}");
    assert!(small.1 <= 10 && large.1 <= 20, "{small:?} {large:?}");
}
