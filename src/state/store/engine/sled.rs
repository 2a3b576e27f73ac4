//! The engine adapter for sled 0.34.
//!
//! The adapter works around seven behaviours of sled:
//! - Its `flush` does not fsync, so [`Engine::sync`] also syncs the file `db`.
//! - It panics on corruption, both when opening and later, so every call is guarded.
//! - It can recover outdated pages from a damaged file, so [`digest`] verifies the whole state.
//! - It clears a tree row by row, so [`Engine::wipe`] deletes and recreates the files instead.
//! - Its index and its writes cost much for each key, so [`blocks`] stores many rows under one.
//! - It deadlocks if too many of its disk writes are queued, so [`blocks`] flushes it regularly.
//! - Its memory grows with the size of the values, so [`large_values`] and [`long_rows`] store
//!   those elsewhere.
//!
//! Background flushing is enabled and compression is disabled.
//!
//! `db` is synced through a separate descriptor that is opened before sled starts. The kernel
//! reports a failed writeback once to each descriptor that was open at the time, and sled's
//! background thread only logs the error that it receives.

mod block;
mod blocks;
mod digest;
mod large_values;
mod long_rows;
#[cfg(test)]
mod tests;
mod value_files;

use std::fs::{self, File};
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use parking_lot::RwLock;

use self::blocks::{BLOCK_BYTES, Blocks, SEGMENT_BYTES};
use self::large_values::{FILE_BYTES, LIVE_BYTES_PREFIX, LargeValues};
use super::guard;
use super::{Engine, EngineRows, delete_directory, sync_tree};
use crate::store::change::Change;
use crate::store::rows::StoreError;

/// How long to retry when the database is locked. A dropped database keeps its file lock briefly,
/// until sled's threads exit. After this time, the lock is assumed to belong to another process.
const LOCK_TIMEOUT: Duration = Duration::from_secs(2);

/// With a smaller cache, blocks have half the size. sled keeps thousands of pages whatever its limit,
/// and a node with so little memory has no room for that many large ones.
const SMALL_CACHE_BYTES: u64 = 16 << 20;

/// A sled database whose default tree holds the blocks of rows.
pub struct SledEngine {
    directory: PathBuf,
    cache_capacity_bytes: u64,
    flush_every_ms: u64,
    /// The open database. It is `None` after closing, or if reopening it after a wipe failed.
    files: RwLock<Option<Files>>,
}

#[derive(Clone)]
struct Files {
    rows: Arc<LargeValues>,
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
        let engine = SledEngine {
            directory,
            cache_capacity_bytes,
            flush_every_ms,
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
        let is_small = self.cache_capacity_bytes < SMALL_CACHE_BYTES;
        let block_bytes = if is_small { BLOCK_BYTES / 2 } else { BLOCK_BYTES };
        let blocks = Blocks::open(self.open_db()?, block_bytes)?;
        let rows = LargeValues::open(blocks, self.directory.join("values"), FILE_BYTES)?;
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

/// Limits the end of a scan so that it excludes the adapter's own rows.
fn clamp(end: Option<&[u8]>) -> Option<&[u8]> {
    Some(end.map_or(LIVE_BYTES_PREFIX, |end| end.min(LIVE_BYTES_PREFIX)))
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
        match files.rows.blocks().get(row)? {
            Some(stored) => files.rows.resolve(row, stored),
            None => Ok(None),
        }
    }

    fn scan(
        &self,
        first: &[u8],
        end: Option<&[u8]>,
        reverse: bool,
        visit: &mut dyn FnMut(&[u8], Bytes) -> bool,
    ) -> Result<(), StoreError> {
        let Files { rows, .. } = self.files()?;
        rows.blocks().scan(first, clamp(end), reverse, &mut |row, stored| {
            let value = rows.resolve(row, Bytes::copy_from_slice(stored))?;
            Ok(value.is_none_or(|value| visit(row, value)))
        })
    }
}

impl Engine for SledEngine {
    fn apply(&self, changes: &[Change]) -> Result<(), StoreError> {
        self.files()?.rows.apply(changes)
    }

    /// Unlike the default, this reads no large values.
    fn delete_range(
        &self,
        first: &[u8],
        end: Option<&[u8]>,
        rows_max: usize,
    ) -> Result<usize, StoreError> {
        let Files { rows, .. } = self.files()?;
        let mut changes = Vec::new();
        rows.blocks().scan(first, clamp(end), false, &mut |row, _| {
            changes.push((Bytes::copy_from_slice(row), None));
            Ok(changes.len() < rows_max)
        })?;
        if !changes.is_empty() {
            rows.apply(&changes)?;
        }
        Ok(changes.len())
    }

    fn flush(&self) -> Result<(), StoreError> {
        self.files()?.rows.blocks().flush()
    }

    fn collect_garbage(&self) -> Result<bool, StoreError> {
        self.files()?.rows.collect_garbage()
    }

    fn sync(&self) -> Result<(), StoreError> {
        let Files { rows, data } = self.files()?;
        rows.sync()?;
        let flushed = rows.blocks().flush();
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
