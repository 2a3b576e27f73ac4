//! An in-memory engine for simulation and tests. Its handle can be passed to a simulated node after
//! a restart.
//!
//! [`MemoryEngine::lose_unflushed`] simulates a killed process, which loses a suffix of the
//! unflushed batches. [`Engine::wipe`] simulates an emptied directory, and [`MemoryEngine::damage`]
//! a flipped bit.
//!
//! With ingestion enabled, the engine has snapshots like those on disk, and a power failure
//! ([`MemoryEngine::lose_unsynced`]) leaves a prefix of its batches. Otherwise it is then rebuilt.

use std::collections::BTreeMap;
use std::fmt;
use std::ops::Bound;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use bytes::Bytes;
use parking_lot::Mutex;

use super::{Engine, EngineRows, Ingest};
use crate::store::change::Change;
use crate::store::rows::StoreError;

/// The number of rows that a scan copies per lock acquisition. The scan's callback runs without the
/// lock, so it may call the engine.
const SCAN_CHUNK_ROWS: usize = 128;

#[derive(Clone, Default)]
struct Inner {
    rows: BTreeMap<Bytes, Bytes>,
    /// The undo record of each batch that may still be lost, oldest first.
    undo: Vec<Vec<Change>>,
    /// The number of those batches that are flushed, so that only a power failure loses them.
    flushed: usize,
}

/// A handle to an in-memory engine. Clones share the same rows.
#[derive(Clone, Default)]
pub struct MemoryEngine {
    inner: Arc<Mutex<Inner>>,
    /// The maximum length of a row key that bulk loading (ingestion) accepts, or 0 if bulk loading
    /// is disabled.
    ingests: Arc<AtomicUsize>,
}

impl fmt::Debug for MemoryEngine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "MemoryEngine({} rows)", self.inner.lock().rows.len())
    }
}

impl MemoryEngine {
    /// Creates an empty engine.
    pub fn new() -> Self {
        Self::default()
    }

    /// Enables [`Ingest`] for row keys up to this length, or disables it with `None`.
    pub fn set_ingests(&self, row_bytes_max: Option<usize>) {
        self.ingests.store(row_bytes_max.unwrap_or(0), Ordering::Relaxed);
    }

    /// Returns the number of batches applied since the last flush.
    pub fn unflushed(&self) -> usize {
        let inner = self.inner.lock();
        inner.undo.len() - inner.flushed
    }

    /// Returns the number of batches that a power failure may lose.
    pub fn unsynced(&self) -> usize {
        self.inner.lock().undo.len()
    }

    /// Returns whether the engine has snapshots and survives a power failure.
    pub fn is_like_tables(&self) -> bool {
        self.row_bytes_max() > 0
    }

    /// Simulates a killed process: keeps only the oldest `kept` batches since the last flush.
    pub fn lose_unflushed(&self, kept: usize) {
        let flushed = self.inner.lock().flushed;
        self.keep_batches(flushed.saturating_add(kept));
    }

    /// Simulates a power failure: keeps only the oldest `kept` batches since the last sync.
    pub fn lose_unsynced(&self, kept: usize) {
        self.keep_batches(kept);
        self.forget_undo();
    }

    fn forget_undo(&self) {
        let mut inner = self.inner.lock();
        (inner.undo, inner.flushed) = Default::default();
    }

    fn keep_batches(&self, kept: usize) {
        let mut inner = self.inner.lock();
        while inner.undo.len() > kept {
            let Some(changes) = inner.undo.pop() else { break };
            for (row, value) in changes {
                set(&mut inner.rows, row, value);
            }
        }
        inner.flushed = inner.undo.len();
    }

    /// Flips one bit in a stored value. `position` selects the row and `bit` the bit; both wrap
    /// around if they are too large. Does nothing if the engine is empty.
    pub fn damage(&self, position: usize, bit: usize) {
        let mut inner = self.inner.lock();
        let count = inner.rows.len().max(1);
        if let Some(value) = inner.rows.values_mut().nth(position % count) {
            let mut bytes = value.to_vec();
            if !bytes.is_empty() {
                let bit = bit % (bytes.len() * 8);
                bytes[bit / 8] ^= 1 << (bit % 8);
                *value = bytes.into();
            }
        }
    }

    /// Returns an independent copy.
    pub fn fork(&self) -> Self {
        let copy = self.inner.lock().clone();
        let ingests = AtomicUsize::new(self.ingests.load(Ordering::Relaxed));
        MemoryEngine { inner: Arc::new(Mutex::new(copy)), ingests: Arc::new(ingests) }
    }
}

fn set(rows: &mut BTreeMap<Bytes, Bytes>, row: Bytes, value: Option<Bytes>) -> Option<Bytes> {
    match value {
        Some(value) => rows.insert(row, value),
        None => rows.remove(&row),
    }
}

impl Ingest for MemoryEngine {
    fn row_bytes_max(&self) -> usize {
        self.ingests.load(Ordering::Relaxed)
    }

    fn ingest(&self, changes: &mut dyn Iterator<Item = Change>) -> Result<(), StoreError> {
        let changes: Vec<Change> = changes.collect();
        assert!(
            changes.is_sorted_by(|one, other| one.0 < other.0),
            "ingested changes must be sorted"
        );
        self.apply(&changes)?;
        self.sync()
    }
}

impl EngineRows for MemoryEngine {
    fn get(&self, row: &[u8]) -> Result<Option<Bytes>, StoreError> {
        Ok(self.inner.lock().rows.get(row).cloned())
    }

    fn scan(
        &self,
        first: &[u8],
        end: Option<&[u8]>,
        reverse: bool,
        visit: &mut dyn FnMut(&[u8], Bytes) -> bool,
    ) -> Result<(), StoreError> {
        let mut low = Bound::Included(Bytes::copy_from_slice(first));
        let mut high = end.map_or(Bound::Unbounded, |e| Bound::Excluded(Bytes::copy_from_slice(e)));
        if end.is_some_and(|end| end <= first) {
            return Ok(());
        }
        loop {
            let chunk: Vec<(Bytes, Bytes)> = {
                let inner = self.inner.lock();
                let range = inner.rows.range((low.clone(), high.clone()));
                let copy = |(row, value): (&Bytes, &Bytes)| (row.clone(), value.clone());
                if reverse {
                    range.rev().take(SCAN_CHUNK_ROWS).map(copy).collect()
                } else {
                    range.take(SCAN_CHUNK_ROWS).map(copy).collect()
                }
            };
            let Some((last, _)) = chunk.last() else { return Ok(()) };
            let last = last.clone();
            let complete = chunk.len() < SCAN_CHUNK_ROWS;
            for (row, value) in chunk {
                if !visit(&row, value) {
                    return Ok(());
                }
            }
            if complete {
                return Ok(());
            }
            // `BTreeMap::range` panics on some empty ranges, so stop if no row can follow.
            if reverse {
                if last[..] == *first {
                    return Ok(());
                }
                high = Bound::Excluded(last);
            } else {
                let mut next = last.to_vec();
                next.push(0);
                if end.is_some_and(|end| end <= &next[..]) {
                    return Ok(());
                }
                low = Bound::Included(next.into());
            }
        }
    }
}

impl Engine for MemoryEngine {
    fn apply(&self, changes: &[Change]) -> Result<(), StoreError> {
        let mut inner = self.inner.lock();
        let mut undo = Vec::with_capacity(changes.len());
        for (row, value) in changes {
            let before = set(&mut inner.rows, row.clone(), value.clone());
            undo.push((row.clone(), before));
        }
        inner.undo.push(undo);
        Ok(())
    }

    fn snapshot(&self) -> Option<Box<dyn EngineRows>> {
        self.is_like_tables().then(|| Box::new(self.fork()) as Box<dyn EngineRows>)
    }

    fn ingest(&self) -> Option<&dyn Ingest> {
        self.is_like_tables().then_some(self as &dyn Ingest)
    }

    fn flush(&self) -> Result<(), StoreError> {
        match self.is_like_tables() {
            true => self.keep_batches(usize::MAX),
            false => self.forget_undo(),
        }
        Ok(())
    }

    fn sync(&self) -> Result<(), StoreError> {
        self.forget_undo();
        Ok(())
    }

    fn wipe(&self) -> Result<(), StoreError> {
        *self.inner.lock() = Inner::default();
        Ok(())
    }

    fn close(&self) -> Result<(), StoreError> {
        self.sync()
    }
}
