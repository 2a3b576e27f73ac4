//! A lock-free histogram of durations.

use std::sync::atomic::{AtomicU64, Ordering};

/// The number of buckets per power of two, which gives a relative error of at most one eighth.
const PARTS: u64 = 8;
/// Larger values are clamped to this one, which is about twelve days in microseconds.
const VALUE_MAX: u64 = (1 << 40) - 1;
const BUCKETS: usize = bucket_of(VALUE_MAX) + 1;

/// The number of buckets of [`Histogram::coarse`].
pub const COARSE_BUCKETS: usize = 21;
/// The upper bound of the first of those buckets is two to this power.
const COARSE_FIRST_POWER: usize = 4;

/// Returns the bound below which the values of a bucket of [`Histogram::coarse`] lie. The bounds double
/// from 16 microseconds to 8 seconds, and the last bucket has none.
pub fn coarse_bound_us(bucket: usize) -> Option<u64> {
    (bucket + 1 < COARSE_BUCKETS).then(|| 1 << (COARSE_FIRST_POWER + bucket))
}

/// A histogram of durations in microseconds.
#[derive(Debug)]
pub struct Histogram {
    buckets: [AtomicU64; BUCKETS],
}

impl Default for Histogram {
    fn default() -> Histogram {
        Histogram { buckets: [const { AtomicU64::new(0) }; BUCKETS] }
    }
}

const fn bucket_of(us: u64) -> usize {
    if us < PARTS {
        return us as usize;
    }
    let power = us.ilog2();
    let part = (us >> (power - 3)) % PARTS;
    ((power as u64 - 2) * PARTS + part) as usize
}

/// Returns the highest value in a bucket.
pub(super) fn top_of(bucket: usize) -> u64 {
    let bucket = bucket as u64;
    if bucket < PARTS {
        return bucket;
    }
    let (power, part) = (bucket / PARTS + 2, bucket % PARTS);
    ((PARTS + part + 1) << (power - 3)) - 1
}

impl Histogram {
    /// Records `count` calls of `us` microseconds each.
    pub fn add(&self, us: u64, count: u64) {
        self.buckets[bucket_of(us.min(VALUE_MAX))].fetch_add(count, Ordering::Relaxed);
    }

    pub(super) fn counts(&self) -> impl Iterator<Item = u64> {
        self.buckets.iter().map(|bucket| bucket.load(Ordering::Relaxed))
    }

    /// Returns the number of recorded calls.
    pub fn count(&self) -> u64 {
        self.counts().sum()
    }

    /// Returns a percentile of the durations, rounded up to the end of its bucket.
    pub fn percentile(&self, percent: f64) -> u64 {
        let wanted = (self.count() as f64 * percent / 100.0).ceil().max(1.0) as u64;
        let mut seen = 0;
        let reached = self.counts().position(|count| {
            seen += count;
            seen >= wanted
        });
        reached.map_or(0, top_of)
    }

    /// Returns the cumulative distribution as pairs of a bound in microseconds and the number of
    /// calls faster than that bound. The bounds are powers of two. A bound is omitted if its count
    /// equals that of the previous bound.
    pub fn powers(&self) -> Vec<(u64, u64)> {
        let (mut powers, mut below, mut last) = (Vec::new(), 0, 0);
        for (bucket, count) in self.counts().enumerate() {
            below += count;
            let next = top_of(bucket) + 1;
            if next.is_power_of_two() && below > last {
                powers.push((next, below));
                last = below;
            }
        }
        powers
    }

    /// Returns the counts in fewer buckets, whose bounds are [`coarse_bound_us`].
    pub fn coarse(&self) -> [u64; COARSE_BUCKETS] {
        let mut coarse = [0; COARSE_BUCKETS];
        for (bucket, count) in self.counts().enumerate() {
            let power = top_of(bucket).max(1).ilog2() as usize + 1;
            coarse[power.saturating_sub(COARSE_FIRST_POWER).min(COARSE_BUCKETS - 1)] += count;
        }
        coarse
    }

    /// Removes all samples.
    pub fn reset(&self) {
        self.buckets.iter().for_each(|bucket| bucket.store(0, Ordering::Relaxed));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_is_in_a_bucket_that_is_an_eighth_wide() {
        let mut random = fastrand::Rng::with_seed(1);
        for _ in 0..10_000 {
            let us = random.u64(..=VALUE_MAX) >> random.u32(..40);
            let top = top_of(bucket_of(us));
            assert!(top >= us && top - us <= us / PARTS, "{us} is in a bucket up to {top}");
            assert!(us == 0 || top_of(bucket_of(us) - usize::from(us > 0)) < us || us < PARTS);
        }
    }

    #[test]
    fn a_value_is_in_the_first_coarse_bucket_whose_bound_is_higher() {
        for us in (0..26).flat_map(|power| [(1 << power) - 1, 1 << power]) {
            let histogram = Histogram::default();
            histogram.add(us, 1);
            let expected = (0..).find(|at| coarse_bound_us(*at).is_none_or(|bound| us < bound));
            assert_eq!(histogram.coarse().iter().position(|count| *count == 1), expected, "{us}");
        }
    }

    #[test]
    fn percentiles_and_powers_reflect_the_samples() {
        let histogram = Histogram::default();
        assert_eq!((histogram.percentile(99.0), histogram.powers()), (0, vec![]));
        histogram.add(3, 98);
        histogram.add(100, 1);
        histogram.add(u64::MAX, 1);
        assert_eq!(histogram.percentile(50.0), 3);
        assert_eq!(histogram.percentile(99.0), 103);
        assert_eq!(histogram.percentile(100.0), VALUE_MAX);
        assert_eq!(histogram.powers(), [(4, 98), (128, 99), (1 << 40, 100)]);
        histogram.reset();
        assert_eq!(histogram.count(), 0);
    }
}
