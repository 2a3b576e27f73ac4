//! The default engine: sorted runs of immutable tables, and their manifest.
//!
//! Each batch becomes a [`run`] of tables, and the [`manifest`] lists the runs. A lookup checks them
//! from newest to oldest. The [`writer`] merges runs, to bound their number and the obsolete rows.
//! Tables and the manifest are synced and verified, so they survive a power failure.

mod cursor;
mod engine;
mod manifest;
mod merge;
mod run;
mod schedule;
mod table;
#[cfg(test)]
mod tests;
mod version;
mod writer;

use std::fs::File;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use parking_lot::Mutex;

pub use self::manifest::has_manifest;
use self::table::Files;
use self::version::Version;
use self::writer::{Totals, Writer};
use crate::disk::{Disk, RealDisk};
use crate::store::disk_budget::DiskBudget;
use crate::store::engine::table::Format;
use crate::store::rows::StoreError;

const TABLE_BYTES_MIN: u64 = 2 << 20;

/// The runs in one directory.
pub struct Runs {
    current: Arc<Version>,
    format: Arc<Format>,
    totals: Arc<Mutex<Totals>>,
    /// It is `None` after closing.
    writer: Mutex<Option<(Writer, DirectoryLock)>>,
}

/// Keeps a second engine from removing the files that this one is writing.
struct DirectoryLock(File);

impl Drop for DirectoryLock {
    fn drop(&mut self) {
        // A child process that is just being started shares the descriptor, and would keep the lock.
        let _ = self.0.unlock();
    }
}

impl Runs {
    /// Opens or creates the runs in `directory`.
    pub fn open(
        directory: PathBuf,
        cache_bytes: u64,
        budget: &DiskBudget,
    ) -> Result<Runs, StoreError> {
        RealDisk.create_directory(&directory)?;
        let lock = DirectoryLock(File::open(&directory)?);
        lock.0.try_lock().map_err(|error| io::Error::other(format!("cannot lock it: {error}")))?;
        let index = directory.join("index");
        let format = Arc::new(Format::new(Arc::new(RealDisk), &index, cache_bytes, budget)?);
        let writer = Writer::open(Files {
            disk: Arc::new(RealDisk),
            directory,
            format: format.clone(),
            budget: budget.clone(),
            table_bytes_min: TABLE_BYTES_MIN,
        })?;
        let (current, totals) = (writer.current.clone(), writer.totals.clone());
        Ok(Runs { current, format, totals, writer: Mutex::new(Some((writer, lock))) })
    }

    fn totals(&self) -> Totals {
        *self.totals.lock()
    }

    fn write<T>(
        &self,
        call: impl FnOnce(&mut Writer) -> Result<T, StoreError>,
    ) -> Result<T, StoreError> {
        match &mut *self.writer.lock() {
            Some((writer, _)) => call(writer),
            None => Err(StoreError::Engine("the engine is closed".into())),
        }
    }
}
