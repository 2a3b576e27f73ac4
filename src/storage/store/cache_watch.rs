//! Detects that the row cache is far too small for the load.

use std::collections::VecDeque;
use std::fmt;
use std::time::{Duration, Instant};

use super::engine_reads::Misses;
use super::shared::Store;

const SAMPLE_INTERVAL: Duration = Duration::from_secs(5);
/// The cache is judged by this many intervals, so that a short burst of misses is not reported.
const INTERVALS: usize = 6;
/// The cache is too small if it is full, and its misses take this part of one thread's time.
const MISSES_PART: f64 = 0.1;

/// The finding that the row cache is too small. It is displayed with its remedy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CacheShortage {
    cache_bytes: u64,
    misses_per_second: u64,
}

impl fmt::Display for CacheShortage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "its row cache of {} MiB is too small for this load, which misses it {} times a \
             second; give the node more memory, or raise `cache` in the config",
            self.cache_bytes >> 20,
            self.misses_per_second
        )
    }
}

#[derive(Clone, Copy)]
struct Sample {
    at: Instant,
    is_full: bool,
    misses: Misses,
}

/// The latest samples of the cache's state, oldest first, and what they showed.
#[derive(Default)]
pub(super) struct CacheWatch {
    samples: VecDeque<Sample>,
    shortage: Option<CacheShortage>,
}

impl CacheWatch {
    fn add(&mut self, last: Sample, cache_bytes: u64) {
        self.samples.push_back(last);
        let is_complete = self.samples.len() > INTERVALS;
        let Some(first) = self.samples.pop_front_if(|_| is_complete) else { return };
        let period = last.at - first.at;
        let is_costly = last.misses.took - first.misses.took >= period.mul_f64(MISSES_PART);
        self.shortage = (first.is_full && last.is_full && is_costly).then(|| CacheShortage {
            cache_bytes,
            misses_per_second: (last.misses.count - first.misses.count) / period.as_secs().max(1),
        });
    }
}

impl Store {
    /// Samples the row cache's state if that is due. One thread should call this regularly.
    pub fn watch_cache(&self, now: Instant) {
        let shared = &*self.shared;
        let mut watch = shared.cache_watch.lock();
        if watch.samples.back().is_none_or(|last| now >= last.at + SAMPLE_INTERVAL) {
            let is_full = shared.cache.as_ref().is_none_or(|cache| cache.is_full());
            let sample = Sample { at: now, is_full, misses: shared.engine_reads.misses() };
            watch.add(sample, shared.options.cache_bytes);
        }
    }

    /// Returns whether the row cache was too small during the last half minute.
    pub fn cache_shortage(&self) -> Option<CacheShortage> {
        self.shared.cache_watch.lock().shortage
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the verdict after each interval. An interval is given as whether the cache is full
    /// at its end, and its number of misses, which take 20 microseconds each.
    fn verdicts(intervals: &[(bool, u64)]) -> Vec<Option<CacheShortage>> {
        let (mut watch, mut at, mut misses) =
            (CacheWatch::default(), Instant::now(), Misses::default());
        let judge = |&(is_full, count): &(bool, u64)| {
            at += SAMPLE_INTERVAL;
            misses.count += count;
            misses.took += Duration::from_micros(20 * count);
            watch.add(Sample { at, is_full, misses }, 64 << 20);
            watch.shortage
        };
        intervals.iter().map(judge).collect()
    }

    #[test]
    fn lasting_misses_of_a_full_cache_are_reported_until_they_end() {
        let found = verdicts(&[[(true, 60_000); 8], [(true, 0); 8]].concat());
        let reported: Vec<usize> = (0..found.len()).filter(|at| found[*at].is_some()).collect();
        assert_eq!(reported, [6, 7, 8, 9, 10]);
        let warning = found[6].expect("a shortage").to_string();
        assert!(warning.contains("64 MiB") && warning.contains("12000 times"), "{warning}");
    }

    #[test]
    fn a_cache_that_is_filling_or_rarely_missed_is_not_reported() {
        let filling = [[(false, 200_000); 10], [(true, 0); 10]].concat();
        for intervals in [filling, vec![(true, 10_000); 20]] {
            assert_eq!(verdicts(&intervals), vec![None; 20]);
        }
    }
}
