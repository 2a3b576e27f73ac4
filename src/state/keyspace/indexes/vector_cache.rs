//! A bounded cache of vectors, in which those of one bucket are contiguous.
//!
//! An entry is used only if it has the digest that the reader finds in the bucket's row. The cache
//! therefore needs no invalidation and cannot affect a result, and all threads and stores of a
//! process share it.
//!
//! A write notes its change beside the cached bucket. A search then applies or undoes those changes
//! until the bucket has the digest of its own view, and reads no row.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;

use super::layout::{Bucket, IndexSpace};
use crate::search::{Vector, VectorField, Vectors};

/// The size of the cache until [`limit_vector_cache`] is called.
const DEFAULT_BYTES: usize = 64 << 20;
/// The memory that a vector, and a bucket, take in addition to their elements and keys.
const VECTOR_OVERHEAD_BYTES: usize = 40;
const BUCKET_OVERHEAD_BYTES: usize = 256;
/// The most changes that a bucket keeps. A search whose view is older than those reads the rows.
const CHANGES_MAX: usize = 16;

static CACHE: Mutex<Cache> = Mutex::new(Cache::new(DEFAULT_BYTES));

/// The vectors of one bucket.
#[derive(Clone)]
pub(super) struct Loaded {
    digest: [u8; 32],
    /// The size of a stored vector.
    stored_bytes: usize,
    /// The place of each document's key in `keys`, and of its vectors in `vectors`. The documents are in
    /// the order of their keys whatever the history, because a query's charges depend on it.
    places: Vec<(Range<usize>, Range<usize>)>,
    keys: Vec<u8>,
    vectors: Vectors,
    /// The number of vectors that no document has any more.
    unused: usize,
}

impl Loaded {
    /// Returns an empty list with room for the vectors of a bucket.
    pub fn new(field: &VectorField, bucket: &Bucket) -> Loaded {
        let count = bucket.vector_bytes as usize / field.stored_bytes();
        Loaded {
            digest: bucket.digest,
            stored_bytes: field.stored_bytes(),
            places: Vec::with_capacity(count),
            keys: Vec::with_capacity(bucket.key_bytes as usize),
            vectors: Vectors::with_capacity(field, count),
            unused: 0,
        }
    }

    fn bytes(&self) -> usize {
        let vector_bytes = self.vectors.capacity() * (self.stored_bytes + VECTOR_OVERHEAD_BYTES);
        BUCKET_OVERHEAD_BYTES + self.keys.capacity() + vector_bytes
    }

    /// Adds a key that is above all others.
    pub fn push(&mut self, key: &[u8], stored: &[u8]) {
        self.insert(self.places.len(), key, stored);
    }

    fn insert(&mut self, at: usize, key: &[u8], stored: &[u8]) {
        let (first_byte, first_vector) = (self.keys.len(), self.vectors.positions().end);
        self.keys.extend_from_slice(key);
        self.vectors.reserve(stored.len() / self.stored_bytes);
        let end = self.vectors.extend(stored);
        self.places.insert(at, (first_byte..self.keys.len(), first_vector..end));
    }

    /// Gives a key these vectors, which may be none, and the bucket the resulting digest.
    fn set(&mut self, key: &[u8], (digest, stored): &State) {
        self.digest = *digest;
        let found = self.places.binary_search_by(|(other, _)| self.keys[other.clone()].cmp(key));
        if let Ok(at) = found {
            let positions = self.places[at].1.clone();
            if positions.len() * self.stored_bytes == stored.len() {
                return self.vectors.overwrite(positions.start, stored);
            }
            self.places.remove(at);
            self.unused += positions.len();
        }
        if !stored.is_empty() {
            self.insert(found.unwrap_or_else(|at| at), key, stored);
        }
        if 8 * self.unused > self.vectors.positions().len() {
            self.compact();
        }
    }

    fn compact(&mut self) {
        let (mut keys, mut count) = (Vec::new(), 0);
        self.vectors = self.vectors.select(self.places.iter().map(|place| place.1.clone()));
        for (key, positions) in &mut self.places {
            keys.extend_from_slice(&self.keys[key.clone()]);
            (*key, *positions) =
                (keys.len() - key.len()..keys.len(), count..count + positions.len());
            count = positions.end;
        }
        (self.keys, self.unused) = (keys, 0);
    }

    /// Returns each key with the least distance between its vectors and `query`.
    pub fn distances<'l>(&'l self, query: &'l Vector) -> impl Iterator<Item = (&'l [u8], f64)> {
        self.places.iter().map(move |(key, positions)| {
            (&self.keys[key.clone()], self.vectors.distance(positions.clone(), query))
        })
    }
}

/// The digest of a bucket, and the stored vectors that one key has in it.
type State = ([u8; 32], Bytes);

/// A write to one key of a bucket.
pub(super) struct Change {
    key: Vec<u8>,
    before: State,
    after: State,
}

impl Change {
    pub fn new(key: &[u8], [before, after]: [State; 2]) -> Change {
        Change { key: key.to_vec(), before, after }
    }

    fn bytes(&self) -> usize {
        size_of::<Change>() + self.key.len() + self.before.1.len() + self.after.1.len()
    }
}

/// A bucket with its latest changes, each of which starts from the result of the previous one.
struct Cached {
    loaded: Arc<Loaded>,
    changes: VecDeque<Change>,
}

impl Cached {
    fn bytes(&self) -> usize {
        self.loaded.bytes() + self.changes.iter().map(Change::bytes).sum::<usize>()
    }

    /// Returns how many of the changes lead to this digest.
    fn position(&self, digest: &[u8; 32]) -> Option<usize> {
        let first = self.changes.front().map_or(&self.loaded.digest, |change| &change.before.0);
        let later = self.changes.iter().map(|change| &change.after.0);
        std::iter::once(first).chain(later).position(|other| other == digest)
    }

    /// Brings the bucket to the state with this digest, and returns whether that is possible.
    fn move_to(&mut self, digest: &[u8; 32]) -> bool {
        if self.loaded.digest == *digest {
            return true;
        }
        let (Some(from), Some(to)) = (self.position(&self.loaded.digest), self.position(digest))
        else {
            return false;
        };
        // This copies the bucket only if a search is reading it right now.
        let loaded = Arc::make_mut(&mut self.loaded);
        match from < to {
            true => self.changes.range(from..to).for_each(|it| loaded.set(&it.key, &it.after)),
            false => {
                self.changes.range(to..from).rev().for_each(|it| loaded.set(&it.key, &it.before))
            }
        }
        true
    }

    /// Appends a change, and keeps at most `changes_max`. The bucket follows those that are dropped.
    fn note(&mut self, change: Change, changes_max: usize) {
        // Later changes have been rolled back, so the bucket must not keep them.
        let kept = self.position(&change.before.0);
        if kept < self.position(&self.loaded.digest) {
            self.move_to(&change.before.0);
        }
        self.changes.truncate(kept.unwrap_or(0));
        self.changes.push_back(change);
        while self.changes.len() > changes_max
            && let Some(oldest) = self.changes.pop_front()
        {
            if self.loaded.digest == oldest.before.0 {
                Arc::make_mut(&mut self.loaded).set(&oldest.key, &oldest.after);
            }
        }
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
    by_number: BTreeMap<u8, Cached>,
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
        let cached = buckets.by_number.get_mut(&number)?;
        let (old_bytes, is_found) = (cached.loaded.bytes(), cached.move_to(digest));
        self.bytes = self.bytes - old_bytes + cached.loaded.bytes();
        is_found.then(|| cached.loaded.clone())
    }

    /// A full cache keeps no changes, and drops a bucket that outgrows it.
    fn note(&mut self, shelf: Shelf, number: u8, change: impl FnOnce() -> Change) {
        let Some(buckets) = self.shelves.get_mut(&shelf) else { return };
        let Some(cached) = buckets.by_number.get_mut(&number) else { return };
        let (change, others) = (change(), self.bytes - cached.bytes());
        let has_room = self.bytes + change.bytes() <= self.bytes_max;
        cached.note(change, if has_room { CHANGES_MAX } else { 0 });
        self.bytes = others + cached.bytes();
        if self.bytes > self.bytes_max {
            buckets.by_number.remove(&number);
            self.bytes = others;
        }
    }

    /// Makes room by dropping the least recently used other fields. A field that is larger than the
    /// cache keeps its first buckets, because each search would otherwise replace all of them.
    fn put(&mut self, shelf: Shelf, number: u8, loaded: &Arc<Loaded>) {
        let old = self.shelves.get_mut(&shelf).and_then(|it| it.by_number.remove(&number));
        self.bytes -= old.as_ref().map_or(0, Cached::bytes);
        let changes = old.map(|old| old.changes).unwrap_or_default();
        let cached = Cached { loaded: loaded.clone(), changes };
        while self.bytes + cached.bytes() > self.bytes_max {
            let others = self.shelves.iter().filter(|(other, _)| **other != shelf);
            let Some((&oldest, _)) = others.min_by_key(|(_, buckets)| buckets.used) else { return };
            self.remove(oldest);
        }
        let buckets = self.shelves.entry(shelf).or_default();
        (self.uses, self.bytes) = (self.uses + 1, self.bytes + cached.bytes());
        buckets.by_number.insert(number, cached);
        buckets.used = self.uses;
    }

    fn remove(&mut self, shelf: Shelf) {
        let buckets = self.shelves.remove(&shelf).unwrap_or_default();
        self.bytes -= buckets.by_number.values().map(Cached::bytes).sum::<usize>();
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

/// Notes a write to a bucket, if the cache has that bucket.
pub(super) fn note(shelf: Shelf, number: u8, change: impl FnOnce() -> Change) {
    CACHE.lock().note(shelf, number, change);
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
    let mut cache = Cache::new(3 * loaded.bytes());
    let [old, used, large] = [1, 2, 3].map(|space| Shelf::new(IndexSpace(space), 0, &field));
    [used, old, large, large].into_iter().for_each(|shelf| cache.put(shelf, 0, &loaded));
    assert!(cache.get(used, 0, &[2; 32]).is_none(), "the digest differs");
    cache.put(large, 1, &loaded);
    assert!(cache.get(old, 0, &[1; 32]).is_none() && cache.get(used, 0, &[1; 32]).is_some());
    (2..5).for_each(|number| cache.put(large, number, &loaded));
    let kept: Vec<u8> = (0..5).filter(|it| cache.get(large, *it, &[1; 32]).is_some()).collect();
    assert_eq!((kept, cache.bytes), (vec![0, 1, 2], 3 * loaded.bytes()));
}

#[test]
fn a_cached_bucket_follows_writes_and_rollbacks_and_serves_older_views() {
    use crate::search::{Algorithm, Element, Metric};
    let (element, metric, algorithm) = (Element::Float32, Metric::L2, Algorithm::Flat);
    let field = VectorField { element, dimensions: 1, metric, algorithm, options: Vec::new() };
    let (shelf, origin) =
        (Shelf::new(IndexSpace(1), 0, &field), Vector::parse(&field, &[0; 4]).unwrap());
    let (mut cache, mut rng) = (Cache::new(1 << 20), fastrand::Rng::with_seed(1));
    let mut states = vec![(Bucket::default(), BTreeMap::<u8, Vec<f32>>::new())];
    cache.put(shelf, 0, &Arc::new(Loaded::new(&field, &states[0].0)));
    let stored = |all: &[f32]| -> Bytes { all.iter().flat_map(|it| it.to_le_bytes()).collect() };
    for _ in 0..100 {
        // One of these writes follows a rollback.
        states.truncate(states.len().saturating_sub(rng.usize(..3)).max(1));
        for _ in 0..rng.usize(4..3 * CHANGES_MAX) {
            let (mut bucket, mut vectors) = states[states.len() - 1].clone();
            let (key, before) = (rng.u8(..30), bucket.digest);
            let new: Vec<f32> = (0..rng.u8(..3)).map(|_| rng.u8(..).into()).collect();
            let (old, new) =
                (stored(&vectors.insert(key, new.clone()).unwrap_or_default()), stored(&new));
            bucket.change(&[key], &old, &new);
            cache.note(shelf, 0, || Change::new(&[key], [(before, old), (bucket.digest, new)]));
            states.push((bucket, vectors));
        }
        let (bucket, vectors) = &states[states.len() - 1 - rng.usize(..4)];
        let least = |all: &Vec<f32>| all.iter().map(|it| f64::from(it * it)).reduce(f64::min);
        let expected: Vec<_> =
            vectors.iter().filter_map(|(key, all)| Some((*key, least(all)?))).collect();
        let loaded = cache.get(shelf, 0, &bucket.digest).expect("no row must be read");
        let found: Vec<_> = loaded.distances(&origin).map(|(key, it)| (key[0], it)).collect();
        assert_eq!(found, expected);
        assert!(cache.bytes < 16 << 10, "removed vectors stay in memory: {}", cache.bytes);
    }
}
