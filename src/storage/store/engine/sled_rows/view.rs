//! Reads the current rows, or those of an earlier moment.
//!
//! sled has no snapshots. Before a row changes, the writer gives its old value to every snapshot that
//! lacks one. A snapshot reads sled first and those values afterwards, so it misses no change. It holds
//! at most one value for each row.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use bytes::Bytes;
use parking_lot::{MappedRwLockReadGuard, Mutex, RwLock, RwLockReadGuard};

use super::database::Database;
use crate::store::change::Change;
use crate::store::engine::span::Span;
use crate::store::engine::{EngineRows, Held};
use crate::store::rows::StoreError;

/// Most scans want few rows. Each further read of a scan takes twice as many, up to the limit.
const READ_ROWS_FIRST: usize = 4;
const READ_ROWS_MAX: usize = 512;

/// The memory of an old value beside its bytes and those of its row.
const OLD_VALUE_OVERHEAD_BYTES: usize = 160;

type Changes = BTreeMap<Bytes, Option<Bytes>>;

/// The values that changed rows had when a snapshot was taken.
#[derive(Default)]
pub(super) struct OldValues {
    values: Mutex<Changes>,
    memory_bytes: AtomicUsize,
}

impl OldValues {
    /// Keeps the value that `row` has before a change, unless it has changed before.
    pub fn keep(&self, row: &Bytes, value: &Option<Bytes>) {
        self.values.lock().entry(row.clone()).or_insert_with(|| {
            let bytes = row.len() + value.as_ref().map_or(0, Bytes::len);
            self.memory_bytes.fetch_add(OLD_VALUE_OVERHEAD_BYTES + bytes, Relaxed);
            value.clone()
        });
    }
}

pub(super) struct View {
    /// It is `None` after closing. No visitor runs under this lock.
    pub database: Arc<RwLock<Option<Database>>>,
    /// It stays empty in the view of the current rows.
    pub old_values: Arc<OldValues>,
}

impl View {
    pub fn database(&self) -> Result<MappedRwLockReadGuard<'_, Database>, StoreError> {
        RwLockReadGuard::try_map(self.database.read(), Option::as_ref)
            .map_err(|_| StoreError::Engine("the engine is closed".into()))
    }

    /// Returns the first rows of a span that is not empty, and the last of them if it may have more.
    fn read(&self, span: &Span, rows_max: usize) -> Result<(Changes, Option<Bytes>), StoreError> {
        let (current, has_more) = self.database()?.read(span, rows_max)?;
        let old: Vec<Change> = {
            let old_values = self.old_values.values.lock();
            let mut range = old_values.range::<[u8], _>(span.bounds());
            let next = || if span.reverse { range.next_back() } else { range.next() };
            let first = std::iter::from_fn(next).take(rows_max);
            first.map(|(row, value)| (row.clone(), value.clone())).collect()
        };
        let ends = [current.last().filter(|_| has_more), old.get(rows_max - 1)];
        let ends = ends.into_iter().flatten().map(|(row, _)| row);
        let last = if span.reverse { ends.max() } else { ends.min() }.cloned();
        let mut rows = BTreeMap::from_iter(current);
        rows.extend(old);
        if let Some(last) = &last {
            rows.retain(|row, _| if span.reverse { row >= last } else { row <= last });
        }
        Ok((rows, last))
    }
}

impl EngineRows for View {
    fn held(&self) -> Held {
        Held { files_bytes: 0, memory_bytes: self.old_values.memory_bytes.load(Relaxed) as u64 }
    }

    fn get(&self, row: &[u8]) -> Result<Option<Bytes>, StoreError> {
        let current = self.database()?.get(row)?;
        Ok(self.old_values.values.lock().get(row).cloned().unwrap_or(current))
    }

    fn scan(
        &self,
        first: &[u8],
        end: Option<&[u8]>,
        reverse: bool,
        visit: &mut dyn FnMut(&[u8], Bytes) -> bool,
    ) -> Result<(), StoreError> {
        let (first, end) = (Bytes::copy_from_slice(first), end.map(Bytes::copy_from_slice));
        let (mut span, mut rows_max) = (Span { first, end, reverse }, READ_ROWS_FIRST);
        while span.ends_above(&span.first) {
            let (mut rows, last) = self.read(&span, rows_max)?;
            while let Some((row, value)) = if reverse { rows.pop_last() } else { rows.pop_first() }
            {
                if value.is_some_and(|value| !visit(&row, value)) {
                    return Ok(());
                }
            }
            let Some(last) = last else { break };
            span.skip_through(last);
            rows_max = READ_ROWS_MAX.min(2 * rows_max);
        }
        Ok(())
    }
}
