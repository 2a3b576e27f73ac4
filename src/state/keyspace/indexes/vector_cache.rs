//! A bounded cache of vectors, in which those of one bucket are contiguous.
//!
//! An entry is used only if it has the digest that the reader finds in the bucket's row. The cache
//! therefore needs no invalidation and cannot affect a result, and all threads and stores of a
//! process share it. A write makes the next search load one of the field's 256 buckets again.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;

use super::layout::{Bucket, IndexSpace};
use crate::search::{Vector, VectorField, Vectors};

/// The size of the cache until [`limit_vector_cache`] is called.
const DEFAULT_BYTES: usize = 64 << 20;
/// The memory that a vector, and a bucket, take in addition to their elements and keys.
const VECTOR_OVERHEAD_BYTES: usize = 24;
const BUCKET_OVERHEAD_BYTES: usize = 256;

static CACHE: Mutex<Cache> = Mutex::new(Cache::new(DEFAULT_BYTES));

/// The vectors of one bucket.
pub(super) struct Loaded {
    digest: [u8; 32],
    bytes: usize,
    keys: Vec<u8>,
    /// For each document, the end of its key in `keys`, and of its positions in `vectors`.
    ends: Vec<(usize, usize)>,
    vectors: Vectors,
}

impl Loaded {
    /// Returns an empty list with room for the vectors of a bucket.
    pub fn new(field: &VectorField, bucket: &Bucket) -> Loaded {
        let (vector_bytes, key_bytes) = (bucket.vector_bytes as usize, bucket.key_bytes as usize);
        let count = vector_bytes / field.stored_bytes();
        Loaded {
            digest: bucket.digest,
            bytes: BUCKET_OVERHEAD_BYTES + vector_bytes + key_bytes + count * VECTOR_OVERHEAD_BYTES,
            keys: Vec::with_capacity(key_bytes),
            ends: Vec::with_capacity(count),
            vectors: Vectors::with_capacity(field, count),
        }
    }

    pub fn push(&mut self, key: &[u8], stored: &[u8]) {
        self.keys.extend_from_slice(key);
        self.ends.push((self.keys.len(), self.vectors.extend(stored)));
    }

    /// Returns each key with the least distance between its vectors and `query`.
    pub fn distances<'l>(&'l self, query: &'l Vector) -> impl Iterator<Item = (&'l [u8], f64)> {
        let mut next = (0, 0);
        self.ends.iter().map(move |end| {
            let start = std::mem::replace(&mut next, *end);
            (&self.keys[start.0..end.0], self.vectors.distance(start.1..end.1, query))
        })
    }
}

/// Identifies the cached buckets of one field. It includes the shape of the vectors, because a
/// rollback or another store can give the space to a different index.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Shelf {
    space: u32,
    field: usize,
    dimensions: u32,
    stored_bytes: usize,
}

impl Shelf {
    pub fn new(space: IndexSpace, field: usize, vectors: &VectorField) -> Shelf {
        let (dimensions, stored_bytes) = (vectors.dimensions, vectors.stored_bytes());
        Shelf { space: space.0, field, dimensions, stored_bytes }
    }
}

#[derive(Default)]
struct Buckets {
    /// The value of [`Cache::uses`] at the latest use.
    used: u64,
    by_number: BTreeMap<u8, Arc<Loaded>>,
}

struct Cache {
    shelves: BTreeMap<Shelf, Buckets>,
    uses: u64,
    bytes: usize,
    bytes_max: usize,
}

impl Cache {
    const fn new(bytes_max: usize) -> Cache {
        Cache { shelves: BTreeMap::new(), uses: 0, bytes: 0, bytes_max }
    }

    fn get(&mut self, shelf: Shelf, number: u8, digest: &[u8; 32]) -> Option<Arc<Loaded>> {
        let buckets = self.shelves.get_mut(&shelf)?;
        self.uses += 1;
        buckets.used = self.uses;
        buckets.by_number.get(&number).filter(|loaded| loaded.digest == *digest).cloned()
    }

    /// Makes room by dropping the least recently used other fields. A field that is larger than the
    /// cache keeps its first buckets, because each search would otherwise replace all of them.
    fn put(&mut self, shelf: Shelf, number: u8, loaded: &Arc<Loaded>) {
        let old = self.shelves.get_mut(&shelf).and_then(|it| it.by_number.remove(&number));
        self.bytes -= old.map_or(0, |old| old.bytes);
        while self.bytes + loaded.bytes > self.bytes_max {
            let others = self.shelves.iter().filter(|(other, _)| **other != shelf);
            let Some((&oldest, _)) = others.min_by_key(|(_, buckets)| buckets.used) else { return };
            self.remove(oldest);
        }
        let buckets = self.shelves.entry(shelf).or_default();
        buckets.by_number.insert(number, loaded.clone());
        (self.uses, self.bytes) = (self.uses + 1, self.bytes + loaded.bytes);
        buckets.used = self.uses;
    }

    fn remove(&mut self, shelf: Shelf) {
        let buckets = self.shelves.remove(&shelf).unwrap_or_default();
        self.bytes -= buckets.by_number.values().map(|loaded| loaded.bytes).sum::<usize>();
    }
}

/// Sets the memory that this process may use to keep vectors for searches.
pub fn limit_vector_cache(bytes: u64) {
    CACHE.lock().bytes_max = bytes.try_into().unwrap_or(usize::MAX);
}

/// Returns the vectors of the bucket with this number, if the cache has them with this digest.
pub(super) fn get(shelf: Shelf, number: u8, digest: &[u8; 32]) -> Option<Arc<Loaded>> {
    CACHE.lock().get(shelf, number, digest)
}

pub(super) fn put(shelf: Shelf, number: u8, loaded: &Arc<Loaded>) {
    CACHE.lock().put(shelf, number, loaded);
}

/// Frees the vectors of a dropped index.
pub(super) fn forget(space: IndexSpace) {
    let mut cache = CACHE.lock();
    let shelves: Vec<Shelf> =
        cache.shelves.keys().filter(|it| it.space == space.0).copied().collect();
    shelves.into_iter().for_each(|shelf| cache.remove(shelf));
}

#[test]
fn a_full_cache_drops_other_fields_and_keeps_a_part_of_a_large_one() {
    use crate::search::{Algorithm, Element, Metric};
    let (element, metric, algorithm) = (Element::Float32, Metric::L2, Algorithm::Flat);
    let field = VectorField { element, dimensions: 4, metric, algorithm, options: Vec::new() };
    let loaded = Arc::new(Loaded::new(&field, &Bucket { digest: [1; 32], ..Bucket::default() }));
    let mut cache = Cache::new(3 * loaded.bytes);
    let [old, used, large] = [1, 2, 3].map(|space| Shelf::new(IndexSpace(space), 0, &field));
    [used, old, large, large].into_iter().for_each(|shelf| cache.put(shelf, 0, &loaded));
    assert!(cache.get(used, 0, &[2; 32]).is_none(), "the digest differs");
    cache.put(large, 1, &loaded);
    assert!(cache.get(old, 0, &[1; 32]).is_none() && cache.get(used, 0, &[1; 32]).is_some());
    (2..5).for_each(|number| cache.put(large, number, &loaded));
    let kept: Vec<u8> = (0..5).filter(|it| cache.get(large, *it, &[1; 32]).is_some()).collect();
    assert_eq!((kept, cache.bytes), (vec![0, 1, 2], 3 * loaded.bytes));
}
