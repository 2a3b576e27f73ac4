//! The engine adapter for sled 0.34.
//!
//! The adapter works around these behaviours of sled:
//! - Its `flush` does not fsync, so [`Engine::sync`] also syncs the file `db`.
//! - It panics on corruption, both when opening and later, so every call is guarded.
//! - It can recover outdated pages from a damaged file, so [`digest`] verifies the whole state.
//! - It clears a tree row by row, so [`Engine::wipe`] deletes and recreates the files instead.
//! - Its index and its writes cost much for each key, so [`blocks`] stores many rows under one.
//! - It deadlocks if too many of its disk writes are queued, so [`blocks`] flushes it regularly.
//! - Its memory grows with the size of the values, so [`large_values`] and [`long_rows`] store
//!   those elsewhere.
//! - It has no snapshots and no large atomic writes, so changes reach it through [`runs`].
//!
//! Background flushing is enabled and compression is disabled.
//!
//! `db` is synced through a separate descriptor that is opened before sled starts. The kernel
//! reports a failed writeback once to each descriptor that was open at the time, and sled's
//! background thread only logs the error that it receives.

mod appender;
mod block;
mod blocks;
mod digest;
mod large_values;
mod long_rows;
mod runs;
#[cfg(test)]
mod tests;
mod value_files;
mod value_log;

use std::fs::{self, File};
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use parking_lot::RwLock;

use self::blocks::{BLOCK_BYTES, Blocks, SEGMENT_BYTES};
use self::large_values::LargeValues;
use self::runs::Runs;
use self::value_log::{FILE_BYTES, LogOptions};
use super::guard;
use super::{Engine, EngineRows, Ingest, delete_directory, sync_tree};
use crate::store::change::Change;
use crate::store::disk_budget::DiskBudget;
use crate::store::rows::StoreError;

/// How long to retry when the database is locked. A dropped database keeps its file lock briefly,
/// until sled's threads exit. After this time, the lock is assumed to belong to another process.
const LOCK_TIMEOUT: Duration = Duration::from_secs(2);

/// A sled database whose default tree holds the blocks of rows.
pub struct SledEngine {
    directory: PathBuf,
    cache_capacity_bytes: u64,
    flush_every_ms: u64,
    budget: DiskBudget,
    /// The open database. It is `None` after closing, or if reopening it after a wipe failed.
    files: RwLock<Option<Files>>,
}

#[derive(Clone)]
struct Files {
    rows: Arc<Runs>,
    /// A separate descriptor for syncing sled's data file. It is opened before sled writes
    /// anything, so that it sees every writeback error.
    data: Arc<File>,
}

impl SledEngine {
    /// Opens or creates the database in `directory`.
    pub fn open(
        directory: PathBuf,
        cache_capacity_bytes: u64,
        flush_every_ms: u64,
    ) -> Result<Self, StoreError> {
        SledEngine::open_within(
            directory,
            cache_capacity_bytes,
            flush_every_ms,
            DiskBudget::default(),
        )
    }

    /// Like [`SledEngine::open`], for a node with this budget.
    pub(super) fn open_within(
        directory: PathBuf,
        cache_capacity_bytes: u64,
        flush_every_ms: u64,
        budget: DiskBudget,
    ) -> Result<Self, StoreError> {
        let engine = SledEngine {
            directory,
            cache_capacity_bytes,
            flush_every_ms,
            budget,
            files: RwLock::new(None),
        };
        *engine.files.write() = Some(engine.open_files()?);
        Ok(engine)
    }

    fn open_files(&self) -> Result<Files, StoreError> {
        fs::create_dir_all(&self.directory)?;
        let data = File::options()
            .create(true)
            .truncate(false)
            .write(true)
            .open(self.directory.join("db"))?;
        let files = |name| LogOptions {
            directory: self.directory.join(name),
            file_bytes: FILE_BYTES,
            budget: self.budget.clone(),
        };
        let blocks = Blocks::open(self.open_db()?, BLOCK_BYTES, files("blocks"))?;
        let sled = LargeValues::open(blocks, files("values"))?;
        let rows = Runs::open(sled, self.directory.join("runs"), self.budget.clone())?;
        Ok(Files { rows: Arc::new(rows), data: Arc::new(data) })
    }

    fn open_db(&self) -> Result<sled::Db, StoreError> {
        let config = sled::Config::new()
            .path(&self.directory)
            .segment_size(SEGMENT_BYTES)
            .cache_capacity(self.cache_capacity_bytes)
            .flush_every_ms(Some(self.flush_every_ms));
        let deadline = Instant::now() + LOCK_TIMEOUT;
        loop {
            match guarded(|| config.open()) {
                Err(StoreError::Io(error)) if is_locked(&error) && Instant::now() < deadline => {
                    std::thread::sleep(Duration::from_millis(5));
                }
                opened => return opened,
            }
        }
    }

    /// Returns clones of the handles, so that no lock is held while visitors run.
    fn files(&self) -> Result<Files, StoreError> {
        self.files.read().clone().ok_or_else(|| StoreError::Engine("sled is closed".into()))
    }

    fn close_files(&self) -> Result<(), StoreError> {
        let files = self.files.write().take();
        guarded(|| {
            drop(files);
            Ok(())
        })
    }
}

/// Returns whether the database is locked by another process or by a recently dropped instance.
fn is_locked(error: &io::Error) -> bool {
    error.to_string().starts_with("could not acquire lock")
}

/// Runs a call into sled, classifies its errors and reports panics as corruption.
fn guarded<T>(call: impl FnOnce() -> sled::Result<T>) -> Result<T, StoreError> {
    guard::guarded("sled", || {
        call().map_err(|error| match error {
            sled::Error::Io(error) if is_locked(&error) => StoreError::Io(error),
            sled::Error::Io(error) => guard::io_failed("sled", error),
            // `Unsupported` means that the files have segments of another size.
            sled::Error::Corruption { .. }
            | sled::Error::ReportableBug(_)
            | sled::Error::Unsupported(_) => StoreError::Damaged(format!("sled: {error}")),
            _ => StoreError::Engine(format!("sled: {error}")),
        })
    })
}

impl EngineRows for SledEngine {
    fn get(&self, row: &[u8]) -> Result<Option<Bytes>, StoreError> {
        let guard = self.files.read();
        let files = guard.as_ref().ok_or_else(|| StoreError::Engine("sled is closed".into()))?;
        files.rows.current().get(row)
    }

    fn scan(
        &self,
        first: &[u8],
        end: Option<&[u8]>,
        reverse: bool,
        visit: &mut dyn FnMut(&[u8], Bytes) -> bool,
    ) -> Result<(), StoreError> {
        self.files()?.rows.current().scan(first, end, reverse, visit)
    }
}

impl Ingest for SledEngine {
    fn row_bytes_max(&self) -> usize {
        usize::MAX
    }

    fn ingest(&self, changes: &mut dyn Iterator<Item = Change>) -> Result<(), StoreError> {
        self.files()?.rows.ingest(changes)
    }
}

impl Engine for SledEngine {
    fn apply(&self, changes: &[Change]) -> Result<(), StoreError> {
        self.files()?.rows.apply(changes)
    }

    fn snapshot(&self) -> Option<Box<dyn EngineRows>> {
        Some(Box::new(self.files().ok()?.rows.snapshot()))
    }

    fn deleted_rows(&self) -> u64 {
        self.files().map_or(0, |files| files.rows.tombstones())
    }

    fn ingest(&self) -> Option<&dyn Ingest> {
        Some(self)
    }

    fn flush(&self) -> Result<(), StoreError> {
        self.files()?.rows.sled.blocks().flush()
    }

    fn collect_garbage(&self) -> Result<bool, StoreError> {
        self.files()?.rows.compact()
    }

    fn sync(&self) -> Result<(), StoreError> {
        let Files { rows, data } = self.files()?;
        rows.sync()?;
        let flushed = rows.sled.blocks().flush();
        // If a sync fails, even because the disk is full, data that sled considers written has been
        // lost.
        data.sync_all().map_err(|error| {
            StoreError::Damaged(format!("cannot sync sled's data file: {error}"))
        })?;
        flushed
    }

    fn wipe(&self) -> Result<(), StoreError> {
        self.close_files()?;
        delete_directory(&self.directory)?;
        *self.files.write() = Some(self.open_files()?);
        Ok(())
    }

    fn close(&self) -> Result<(), StoreError> {
        let Files { rows, data } = self.files()?;
        rows.sync()?;
        drop(rows);
        self.flush()?;
        self.close_files()?;
        data.sync_all().map_err(|error| {
            StoreError::Damaged(format!("cannot sync sled's data file: {error}"))
        })?;
        Ok(sync_tree(&self.directory)?)
    }
}
