//! An engine for temporary stores, which holds only the changes to rows that are kept elsewhere.
//!
//! The upper engine drops a tombstone once none of its own files has the row. So every deletion is also
//! reported to the [`Base`], which no longer returns that row.

use std::sync::Arc;

use bytes::Bytes;

use super::checksum::add_checksum;
use super::memory::MemoryEngine;
use super::{Engine, EngineRows, EngineSpace, GarbageLimit, Ingest, write_batch};
use crate::store::change::Change;
use crate::store::local_rows::LOCAL_FIRST;
use crate::store::portion::{Part, Portion};
use crate::store::rows::StoreError;
use crate::store::shared::Store;

/// The rows from which a store starts, and which it reads only as it needs them.
pub trait Base: Send + Sync {
    /// Returns the value of a row.
    fn get(&self, row: &[u8]) -> Result<Option<Bytes>, StoreError>;

    /// Works like [`crate::store::Rows::scan`].
    fn scan(
        &self,
        first: &[u8],
        end: Option<&[u8]>,
        reverse: bool,
        visit: &mut dyn FnMut(&[u8], &Bytes) -> bool,
    ) -> Result<(), StoreError>;

    /// Leaves a row out of all later reads.
    fn hide(&self, row: &[u8]) -> Result<(), StoreError>;

    /// Leaves the rows with `first <= row < end` out of all later reads.
    fn hide_range(&self, first: &[u8], end: Option<&[u8]>) -> Result<(), StoreError>;
}

impl Store {
    /// Makes `base` the contents of a store that was just opened, as the state at index `applied`. The
    /// store can never be reopened or rebuilt, and its size counts only the rows that have changed.
    pub fn above(mut self, base: Box<dyn Base>, applied: u64) -> Result<Store, StoreError> {
        self.reset_to_rows(applied, [])?;
        let shared = Arc::get_mut(&mut self.shared).expect("a new store has one handle");
        let upper = std::mem::replace(&mut shared.engine, Box::new(MemoryEngine::new()));
        shared.engine = Box::new(Layered { upper, base });
        Ok(self)
    }
}

/// It has no snapshots, so a frozen view holds up the flushes.
struct Layered {
    upper: Box<dyn Engine>,
    base: Box<dyn Base>,
}

impl EngineRows for Layered {
    fn get(&self, row: &[u8]) -> Result<Option<Bytes>, StoreError> {
        Ok(self.get_part(row, Part::Whole)?.map(|value| value.bytes))
    }

    fn get_part(&self, row: &[u8], part: Part) -> Result<Option<Portion>, StoreError> {
        match self.upper.get_part(row, part)? {
            None => Ok(self.base.get(row)?.map(|value| Portion::whole(add_checksum(row, &value)))),
            changed => Ok(changed),
        }
    }

    fn scan(
        &self,
        first: &[u8],
        end: Option<&[u8]>,
        reverse: bool,
        visit: &mut dyn FnMut(&[u8], Bytes) -> bool,
    ) -> Result<(), StoreError> {
        self.scan_part(first, end, reverse, Part::Whole, &mut |row, value| {
            value.is_none_or(|value| visit(row, value.bytes))
        })
    }

    fn scan_part(
        &self,
        first: &[u8],
        end: Option<&[u8]>,
        reverse: bool,
        part: Part,
        visit: &mut dyn FnMut(&[u8], Option<Portion>) -> bool,
    ) -> Result<(), StoreError> {
        // The part of the range in which the base has not been read yet.
        let (mut low, mut high) = (first.to_vec(), end.map(<[u8]>::to_vec));
        let mut continues = Ok(true);
        self.upper.scan_part(first, end, reverse, part, &mut |row, value| {
            let after = [row, &[0]].concat();
            if reverse {
                continues = self.scan_base(&after, high.as_deref(), reverse, visit);
                high = Some(row.to_vec());
            } else {
                continues = self.scan_base(&low, Some(row), reverse, visit);
                low = after;
            }
            if let Ok(true) = continues {
                continues = Ok(visit(row, value));
            }
            matches!(continues, Ok(true))
        })?;
        if continues? {
            self.scan_base(&low, high.as_deref(), reverse, visit)?;
        }
        Ok(())
    }
}

impl Layered {
    /// Returns whether `visit` wants further rows.
    fn scan_base(
        &self,
        first: &[u8],
        end: Option<&[u8]>,
        reverse: bool,
        visit: &mut dyn FnMut(&[u8], Option<Portion>) -> bool,
    ) -> Result<bool, StoreError> {
        let mut continues = true;
        if *first < LOCAL_FIRST[..] {
            self.base.scan(first, end, reverse, &mut |row, value| {
                continues = visit(row, Some(Portion::whole(add_checksum(row, value))));
                continues
            })?;
        }
        Ok(continues)
    }
}

impl Ingest for Layered {
    fn row_bytes_max(&self) -> usize {
        usize::MAX
    }

    /// A batch that fails may have hidden rows. Readers do not notice, because the memtables keep their
    /// tombstones until a flush succeeds.
    fn ingest(&self, changes: &mut dyn Iterator<Item = Change>) -> Result<(), StoreError> {
        let mut hidden = Ok(());
        let written = write_batch(
            &*self.upper,
            &mut changes.inspect(|(row, value)| {
                if value.is_none() && hidden.is_ok() && row[..] < LOCAL_FIRST[..] {
                    hidden = self.base.hide(row);
                }
            }),
        );
        hidden.and(written)
    }
}

impl Engine for Layered {
    fn apply(&self, changes: &[Change]) -> Result<(), StoreError> {
        let mut changes = changes.to_vec();
        changes.sort_unstable_by(|one, other| one.0.cmp(&other.0));
        Ingest::ingest(self, &mut changes.into_iter())
    }

    fn ingest(&self) -> Option<&dyn Ingest> {
        Some(self)
    }

    fn drop_files_within(&self, first: &[u8], end: Option<&[u8]>) -> Result<(), StoreError> {
        self.base.hide_range(first, end)?;
        self.upper.drop_files_within(first, end)
    }

    fn collect_garbage(&self) -> Result<bool, StoreError> {
        self.upper.collect_garbage()
    }

    fn space(&self) -> EngineSpace {
        self.upper.space()
    }

    fn limit_garbage(&self, limit: GarbageLimit) -> Result<(), StoreError> {
        self.upper.limit_garbage(limit)
    }

    fn flush(&self) -> Result<(), StoreError> {
        self.upper.flush()
    }

    fn sync(&self) -> Result<(), StoreError> {
        self.upper.sync()
    }

    fn wipe(&self) -> Result<(), StoreError> {
        Err(StoreError::Engine("a store above a base cannot be rebuilt".into()))
    }

    fn close(&self) -> Result<(), StoreError> {
        self.upper.close()
    }
}
