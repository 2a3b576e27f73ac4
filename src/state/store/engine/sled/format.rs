//! Presents the tables to the runs.

use std::path::Path;
use std::sync::Arc;

use super::builder::{Builder, Sizes};
use super::cursor::Cursor;
use super::files::{PartReader, Shared};
use super::index::Index;
use super::table::Table;
use crate::disk::Disk;
use crate::store::disk_budget::DiskBudget;
use crate::store::engine::runs::format::{Format, Probe, TableBuilder, TableCursor, TableFile};
use crate::store::engine::runs::span::Span;
use crate::store::portion::{Part, Portion};
use crate::store::rows::StoreError;

/// sled is given the engine's cache divided by this. Its pages take four times what it counts.
const INDEX_CACHE_DIVISOR: u64 = 16;

pub(in crate::store::engine) struct SledFormat {
    shared: Arc<Shared>,
    budget: DiskBudget,
    pub sizes: Sizes,
}

impl SledFormat {
    /// The tables are on `disk`, but sled's files are always in the real `index_directory`.
    pub fn new(
        disk: Arc<dyn Disk>,
        index_directory: &Path,
        cache_bytes: u64,
        budget: &DiskBudget,
    ) -> Result<SledFormat, StoreError> {
        let index_bytes = cache_bytes / INDEX_CACHE_DIVISOR;
        let index = Index::create(index_directory, index_bytes)?;
        let shared = Arc::new(Shared::new(disk, index, cache_bytes - 4 * index_bytes));
        Ok(SledFormat { shared, budget: budget.clone(), sizes: Sizes::DEFAULT })
    }

    /// Returns the format for another disk, with this one's database emptied, which is much faster.
    #[cfg(test)]
    pub fn restarted(&self, disk: Arc<dyn Disk>) -> SledFormat {
        let shared = Arc::new(Shared::new(disk, self.shared.index.emptied(), 1 << 20));
        SledFormat { shared, budget: self.budget.clone(), sizes: self.sizes }
    }
}

impl Format for SledFormat {
    fn create(&self, path: &Path, number: u64) -> Result<Box<dyn TableBuilder>, StoreError> {
        Ok(Box::new(Builder::create(&*self.shared.disk, path, number, self.sizes, &self.budget)?))
    }

    fn open(
        &self,
        path: &Path,
        number: u64,
        details: &[u8],
    ) -> Result<Arc<dyn TableFile>, StoreError> {
        let parts = PartReader { shared: self.shared.clone(), path: path.to_owned(), number };
        Ok(Arc::new(Table::open(parts, details)?))
    }

    fn cached_bytes(&self) -> u64 {
        self.shared.cached_bytes()
    }
}

impl TableFile for Table {
    fn file_bytes(&self) -> u64 {
        self.layout.summary.end()
    }

    fn may_hold(&self, probe: Probe) -> Result<bool, StoreError> {
        self.passes_filter(probe.hash)
    }

    fn get(&self, probe: Probe, part: Part) -> Result<Option<Option<Portion>>, StoreError> {
        if self.passes_filter(probe.hash)? { self.look_up(probe.row, part) } else { Ok(None) }
    }

    fn cursor(self: Arc<Self>, span: Span) -> Result<Box<dyn TableCursor>, StoreError> {
        Ok(Box::new(Cursor::new(self, span)?))
    }

    fn forget(&self) -> Result<(), StoreError> {
        self.remove_from_index()
    }
}
