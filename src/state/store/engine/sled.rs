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

use self::format::SledFormat;
use super::runs::{HasRuns, Runs};
use crate::disk::RealDisk;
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

impl HasRuns for SledEngine {
    fn runs(&self) -> &Runs {
        &self.runs
    }
}
