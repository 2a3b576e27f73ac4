//! Reads the rows of one moment, while fjall goes on writing and compacting.
//!
//! fjall's public snapshots and iterators keep every write buffer and table that is made while they
//! exist, so their cost has no bound. A [`Snapshot`] holds only the buffers and tables of its own
//! moment, which lsm-tree calls a super version.

use std::ops::Bound;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use lsm_tree::{AbstractTree, AnyTree, InternalValue, SeqNo, Slice, Tree};

use super::long_keys::{self, HASH_BYTES, PLAIN_BYTES, is_long, split};
use super::{Files, classify};
use crate::store::engine::{EngineRows, guard};
use crate::store::rows::StoreError;

type Items = Box<dyn DoubleEndedIterator<Item = lsm_tree::Result<InternalValue>>>;
type Range = dyn Fn(Bound<Slice>, Bound<Slice>) -> Items + Send + Sync;

pub(super) struct Snapshot {
    /// Iterates over the super version, whose type has no public name.
    range: Box<Range>,
    current: AnyTree,
    /// The engine's count of writes, and its value when the snapshot was taken.
    writes: (Arc<AtomicU64>, u64),
}

fn guarded<T>(call: impl FnOnce() -> lsm_tree::Result<T>) -> Result<T, StoreError> {
    guard::guarded("fjall", || call().map_err(|error| classify(error.into())))
}

impl Snapshot {
    pub fn take(files: &Files, writes: &Arc<AtomicU64>) -> Result<Snapshot, StoreError> {
        let writes = (writes.clone(), writes.load(Ordering::SeqCst));
        let current = files.rows.tree.clone();
        let version = guarded(|| Ok(current.get_version_history_lock().latest_version()))?;
        // This number hides later writes to the version's buffer. It is read second, because a
        // compaction may have dropped the rows that an earlier number would select.
        let seqno = files.database.visible_seqno();
        let range = move |low, high| -> Items {
            Box::new(Tree::create_internal_range(version.clone(), &(low, high), seqno, None))
        };
        Ok(Snapshot { range: Box::new(range), current, writes })
    }

    fn look_up(&self, key: &[u8]) -> lsm_tree::Result<Option<Slice>> {
        let is_unchanged = || self.writes.0.load(Ordering::SeqCst) == self.writes.1;
        // Only a lookup in the current version can skip tables by their filters.
        if is_unchanged() {
            let value = self.current.get(key, SeqNo::MAX)?;
            if is_unchanged() {
                return Ok(value);
            }
        }
        let bound = Bound::Included(Slice::from(key));
        Ok((self.range)(bound.clone(), bound).next().transpose()?.map(|item| item.value))
    }
}

impl EngineRows for Snapshot {
    fn get(&self, row: &[u8]) -> Result<Option<Bytes>, StoreError> {
        long_keys::get(row, |key| guarded(|| self.look_up(key)))
    }

    fn scan(
        &self,
        first: &[u8],
        end: Option<&[u8]>,
        reverse: bool,
        visit: &mut dyn FnMut(&[u8], Bytes) -> bool,
    ) -> Result<(), StoreError> {
        if end.is_some_and(|end| end <= first) {
            return Ok(());
        }
        let low = Bound::Included(first[..first.len().min(PLAIN_BYTES)].into());
        let high = match end {
            None => Bound::Unbounded,
            Some(end) if !is_long(end) => Bound::Excluded(end.into()),
            Some(end) => {
                Bound::Included([&end[..PLAIN_BYTES], &[u8::MAX; HASH_BYTES]].concat().into())
            }
        };
        let mut found = guarded(|| Ok((self.range)(low, high)))?;
        let within = |row: &[u8]| row >= first && end.is_none_or(|end| row < end);
        // Collects long keys with the same prefix, which fjall returns in hash order.
        let mut long: Vec<Vec<u8>> = Vec::new();
        let visit_long = |long: &mut Vec<Vec<u8>>,
                          visit: &mut dyn FnMut(&[u8], Bytes) -> bool|
         -> Result<bool, StoreError> {
            long.sort_unstable();
            if reverse {
                long.reverse();
            }
            for row in long.drain(..) {
                if let Some(value) = self.get(&row)?
                    && !visit(&row, value)
                {
                    return Ok(false);
                }
            }
            Ok(true)
        };
        // Catch panics only around the calls into fjall, because a panic in the `visit` callback
        // does not indicate corruption.
        while let Some(item) =
            guarded(|| if reverse { found.next_back() } else { found.next() }.transpose())?
        {
            let (key, encoded) = (item.key.user_key, item.value);
            let prefix = &key[..key.len().min(PLAIN_BYTES)];
            let other = long.first().is_some_and(|row| &row[..PLAIN_BYTES] != prefix);
            if (other || !is_long(&key)) && !visit_long(&mut long, visit)? {
                return Ok(());
            }
            if is_long(&key) {
                let row = [prefix, split(&encoded)?.0].concat();
                if within(&row) {
                    long.push(row);
                }
            } else if within(&key) && !visit(&key, Bytes::copy_from_slice(&encoded)) {
                return Ok(());
            }
        }
        visit_long(&mut long, visit).map(|_| ())
    }
}
