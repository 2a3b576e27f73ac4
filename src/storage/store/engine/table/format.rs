//! Creates and opens the tables of one store, which share their index and their caches.

use std::path::Path;
use std::sync::Arc;

use super::builder::{Sizes, TableBuilder};
use super::file::TableFile;
use super::index::Index;
use super::parts::{PartReader, Shared};
use crate::disk::Disk;
use crate::store::disk_budget::DiskBudget;
use crate::store::rows::StoreError;

/// sled is given the engine's cache divided by this. Its pages take four times what it counts.
const INDEX_CACHE_DIVISOR: u64 = 16;

/// No table's number is used twice while this exists.
pub(in crate::store::engine) struct Format {
    shared: Arc<Shared>,
    budget: DiskBudget,
    pub sizes: Sizes,
}

impl Format {
    /// The tables are on `disk`, but sled's files are always in the real `index_directory`.
    pub fn new(
        disk: Arc<dyn Disk>,
        index_directory: &Path,
        cache_bytes: u64,
        budget: &DiskBudget,
    ) -> Result<Format, StoreError> {
        let index_bytes = cache_bytes / INDEX_CACHE_DIVISOR;
        let index = Index::create(index_directory, index_bytes)?;
        let shared = Arc::new(Shared::new(disk, index, cache_bytes - 4 * index_bytes));
        Ok(Format { shared, budget: budget.clone(), sizes: Sizes::DEFAULT })
    }

    /// Returns the format for another disk, with this one's database emptied, which is much faster.
    #[cfg(test)]
    pub fn restarted(&self, disk: Arc<dyn Disk>) -> Format {
        let shared = Arc::new(Shared::new(disk, self.shared.index.emptied(), 1 << 20));
        Format { shared, budget: self.budget.clone(), sizes: self.sizes }
    }

    /// Creates the file of a table. The caller removes it if the table is not finished.
    pub fn create(&self, path: &Path, number: u64) -> Result<TableBuilder, StoreError> {
        TableBuilder::create(&*self.shared.disk, path, number, self.sizes, &self.budget)
    }

    /// Opens a table with the result of [`TableBuilder::finish`], and reads very little of it.
    pub fn open(
        &self,
        path: &Path,
        number: u64,
        details: &[u8],
    ) -> Result<Arc<TableFile>, StoreError> {
        let parts = PartReader { shared: self.shared.clone(), path: path.to_owned(), number };
        Ok(Arc::new(TableFile::open(parts, details)?))
    }

    pub fn cached_bytes(&self) -> u64 {
        self.shared.cached_bytes()
    }

    /// Returns the disk space of the index.
    pub fn index_bytes(&self) -> u64 {
        self.shared.index.files_bytes()
    }
}
