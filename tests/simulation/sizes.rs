//! The sizes of values and collections that a seed chooses, and the limits that clients can set.
//!
//! They come from a generator of their own, so they do not change the other choices of a seed.

use fastrand::Rng;

/// Sizes at which the code takes another path: rows that a script is charged for, rows that are not
/// copied, bulk loads, the nodes of trees, the buffer of headers, and the row cache.
const VALUE_BYTES: [usize; 8] = [16, 64, 256, 512, 1 << 10, 2 << 10, 4 << 10, 64 << 10];
/// Likewise for counts: removals one by one, garbage that is freed at once, stale members, and the work
/// of one clock entry.
const ELEMENTS: [usize; 5] = [2, 16, 32, 256, 1000];
/// A value shrinks once it is larger than this, which keeps a run fast.
const TOTAL_BYTES_MAX: usize = 80 << 10;
/// A header, a key or a length may count towards a threshold too.
const OVERHEAD_BYTES_MAX: usize = 48;

#[derive(Clone, Copy, Debug)]
pub struct Sizes {
    value_bytes: usize,
    elements: usize,
    /// The setting `databases`. Those from number 16 on are stored differently.
    pub databases: usize,
    /// The setting `script-max-written-bytes`.
    pub script_bytes: usize,
    /// How much the cache of `eviction.rs` may hold beside the data of other features.
    pub cache_bytes: u64,
    /// The capacity of a new Bloom filter.
    pub filter_capacity: usize,
}

impl Sizes {
    pub fn new(seed: u64) -> Sizes {
        let mut rng = Rng::with_seed(seed ^ 0x512e_0000);
        Sizes {
            value_bytes: VALUE_BYTES[rng.usize(..VALUE_BYTES.len())],
            elements: ELEMENTS[rng.usize(..ELEMENTS.len())],
            databases: [16, 17, 256][rng.usize(..3)],
            script_bytes: [1 << 20, (1 << 20) + 1, 2 << 20][rng.usize(..3)],
            cache_bytes: [4_000, 12_000, 24_000][rng.usize(..3)],
            filter_capacity: 8,
        }
    }

    /// Returns sizes at which filters have buffers, and hashes and sets keep their order in several leaves.
    pub fn for_divided_values(self) -> Sizes {
        Sizes { value_bytes: 62, elements: 48, filter_capacity: 2000, ..self }
    }

    /// Returns a text that begins with `start`, and is often about as long as the run's threshold.
    pub fn value(&self, start: &str, rng: &mut Rng) -> String {
        let near = self.value_bytes.saturating_sub(OVERHEAD_BYTES_MAX)..=self.value_bytes + 2;
        let bytes = if rng.bool() { rng.usize(near) } else { 0 };
        start.to_owned() + &".".repeat(bytes.saturating_sub(start.len()))
    }

    /// Returns a positive count, which is often close to the run's threshold.
    pub fn count(&self, rng: &mut Rng) -> usize {
        rng.usize(1..=3) + if rng.bool() { self.elements - 2 } else { 0 }
    }

    /// Returns [`Sizes::count`] values, numbered from `*next` on. Only the first ones can be long.
    pub fn values(&self, next: &mut u64, rng: &mut Rng) -> Vec<String> {
        let (count, mut bytes) = (self.count(rng), 0);
        let value = |_| {
            *next += 1;
            let start = format!("{next:08}");
            let value = if bytes < TOTAL_BYTES_MAX / 2 { self.value(&start, rng) } else { start };
            bytes += value.len();
            value
        };
        (0..count).map(value).collect()
    }

    /// Returns whether a value with these elements should shrink.
    pub fn is_large<'a>(&self, elements: impl ExactSizeIterator<Item = &'a str>) -> bool {
        elements.len() > 3 * self.elements + 8
            || elements.map(str::len).sum::<usize>() > TOTAL_BYTES_MAX
    }
}
