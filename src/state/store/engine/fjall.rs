//! The engine whose [`super::runs`] consist of fjall's tables.
//!
//! fjall's library lsm-tree provides the tables with their filters and indexes, and the block cache.
//! Its compactions are not used: one of them may need as much free space as a level, none begins
//! because rows were deleted, and the library takes no other strategy.

mod builder;
mod large_values;
mod long_keys;
mod table;

use std::path::{Path, PathBuf};
use std::sync::Arc;

use lsm_tree::{Cache, DescriptorTable};

use self::builder::Builder;
use self::table::Table;
use super::guard;
use super::runs::format::{Format, TableBuilder, TableFile};
use super::runs::{HasRuns, Runs};
use crate::store::disk_budget::DiskBudget;
use crate::store::rows::StoreError;

/// A directory of fjall's tables that holds the rows.
pub struct FjallEngine {
    runs: Runs,
}

impl FjallEngine {
    /// The number of file descriptors that fjall may keep open, in addition to clients and peers.
    pub const OPEN_FILES_MAX: usize = 256;

    /// Opens or creates the engine in `directory`.
    pub fn open(directory: PathBuf, cache_capacity_bytes: u64) -> Result<Self, StoreError> {
        FjallEngine::open_within(directory, cache_capacity_bytes, DiskBudget::default())
    }

    /// Like [`FjallEngine::open`], for a node with this budget.
    pub(super) fn open_within(
        directory: PathBuf,
        cache_bytes: u64,
        budget: DiskBudget,
    ) -> Result<Self, StoreError> {
        let format = FjallFormat {
            cache: Arc::new(Cache::with_capacity_bytes(cache_bytes)),
            descriptors: Arc::new(DescriptorTable::new(FjallEngine::OPEN_FILES_MAX)),
            budget: budget.clone(),
        };
        Ok(FjallEngine { runs: Runs::open(directory, &budget, |_| Ok(Arc::new(format)))? })
    }
}

impl HasRuns for FjallEngine {
    fn runs(&self) -> &Runs {
        &self.runs
    }
}

#[derive(Clone)]
struct FjallFormat {
    cache: Arc<Cache>,
    descriptors: Arc<DescriptorTable>,
    budget: DiskBudget,
}

impl Format for FjallFormat {
    fn create(&self, path: &Path, number: u64) -> Result<Box<dyn TableBuilder>, StoreError> {
        Ok(Box::new(Builder::create(path, number, &self.budget)?))
    }

    fn open(
        &self,
        path: &Path,
        number: u64,
        details: &[u8],
    ) -> Result<Arc<dyn TableFile>, StoreError> {
        Ok(Arc::new(guarded(|| Table::open(self.clone(), path, number, details))?))
    }

    fn second_file(&self, path: &Path) -> Option<PathBuf> {
        Some(large_values::path_beside(path))
    }

    /// This includes the blocks of deleted tables, which fjall evicts only from a full cache.
    fn cached_bytes(&self) -> u64 {
        self.cache.size()
    }
}

/// Runs a call into lsm-tree, classifies its errors and reports panics as corruption.
fn guarded<T>(call: impl FnOnce() -> lsm_tree::Result<T>) -> Result<T, StoreError> {
    guard::guarded("fjall", || {
        call().map_err(|error| match error {
            lsm_tree::Error::Io(error) => guard::io_failed("fjall", error),
            error => StoreError::Damaged(format!("fjall: {error}")),
        })
    })
}

#[cfg(test)]
mod tests;
