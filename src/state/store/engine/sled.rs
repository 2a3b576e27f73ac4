//! The default engine: immutable tables of rows, with sled as their ordered index.
//!
//! The tables form [`super::runs`]. A lookup in a [`table`] checks its filter, asks sled for the section
//! with the row, and reads one block. sled holds only what can be derived from the tables (see
//! [`index`]).

mod block;
mod builder;
mod cursor;
mod files;
mod filter;
pub(super) mod format;
mod index;
mod table;

use std::path::PathBuf;
use std::sync::Arc;

use bytes::Bytes;

use self::format::SledFormat;
use super::runs::Runs;
use super::{Engine, EngineRows, EngineSpace, GarbageLimit, Ingest};
use crate::disk::RealDisk;
use crate::store::change::Change;
use crate::store::disk_budget::DiskBudget;
use crate::store::rows::StoreError;

/// Tables of rows in a directory, and their index in sled.
pub struct SledEngine {
    runs: Runs,
}

impl SledEngine {
    /// Opens or creates the engine in `directory`. Every batch is durable at once, so the last
    /// argument has no effect.
    pub fn open(
        directory: PathBuf,
        cache_capacity_bytes: u64,
        _flush_every_ms: u64,
    ) -> Result<Self, StoreError> {
        SledEngine::open_within(directory, cache_capacity_bytes, DiskBudget::default())
    }

    /// Like [`SledEngine::open`], for a node with this budget.
    pub(super) fn open_within(
        directory: PathBuf,
        cache_bytes: u64,
        budget: DiskBudget,
    ) -> Result<Self, StoreError> {
        let runs = Runs::open(directory, &budget, |directory| {
            let index = directory.join("index");
            Ok(Arc::new(SledFormat::new(Arc::new(RealDisk), &index, cache_bytes, &budget)?))
        })?;
        Ok(SledEngine { runs })
    }
}

impl EngineRows for SledEngine {
    fn get(&self, row: &[u8]) -> Result<Option<Bytes>, StoreError> {
        self.runs.current.get(row)
    }

    fn scan(
        &self,
        first: &[u8],
        end: Option<&[u8]>,
        reverse: bool,
        visit: &mut dyn FnMut(&[u8], Bytes) -> bool,
    ) -> Result<(), StoreError> {
        self.runs.current.scan(first, end, reverse, visit)
    }
}

impl Ingest for SledEngine {
    fn row_bytes_max(&self) -> usize {
        usize::MAX
    }

    fn ingest(&self, changes: &mut dyn Iterator<Item = Change>) -> Result<(), StoreError> {
        self.runs.write(|writer| writer.ingest(changes))
    }
}

impl Engine for SledEngine {
    fn apply(&self, changes: &[Change]) -> Result<(), StoreError> {
        let mut changes = changes.to_vec();
        changes.sort_unstable_by(|one, other| one.0.cmp(&other.0));
        Ingest::ingest(self, &mut changes.into_iter())
    }

    fn snapshot(&self) -> Option<Box<dyn EngineRows>> {
        Some(Box::new(self.runs.current.snapshot()))
    }

    fn cached_bytes(&self) -> Option<u64> {
        Some(self.runs.format.cached_bytes())
    }

    fn deleted_rows(&self) -> u64 {
        self.runs.totals().tombstones
    }

    fn space(&self) -> EngineSpace {
        self.runs.totals().space
    }

    fn limit_garbage(&self, limit: GarbageLimit) -> Result<(), StoreError> {
        self.runs.write(|writer| {
            writer.limit = limit;
            Ok(())
        })
    }

    fn drop_files_within(&self, first: &[u8], end: Option<&[u8]>) -> Result<(), StoreError> {
        self.runs.write(|writer| writer.drop_tables(first, end))
    }

    fn ingest(&self) -> Option<&dyn Ingest> {
        Some(self)
    }

    fn flush(&self) -> Result<(), StoreError> {
        Ok(())
    }

    fn collect_garbage(&self) -> Result<bool, StoreError> {
        self.runs.write(|writer| writer.work())
    }

    fn sync(&self) -> Result<(), StoreError> {
        Ok(())
    }

    fn wipe(&self) -> Result<(), StoreError> {
        self.runs.write(|writer| writer.wipe())
    }

    fn close(&self) -> Result<(), StoreError> {
        self.runs.close();
        Ok(())
    }
}
