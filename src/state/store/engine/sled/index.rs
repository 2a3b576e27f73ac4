//! The ordered index in sled, which leads from a table and a row to the section that holds the row.
//!
//! A key is the table's number, a zero byte and the section's upper bound. The last section has the
//! byte 1 and no bound instead. The value is the [`Extent`] of the section's list of blocks.
//!
//! sled may recover outdated pages after a power failure, so its files are never reopened. Each
//! start fills a new database from the tables, and a failure of sled is no damage to the store.

use std::io;
use std::ops::Bound::{Excluded, Included, Unbounded};
use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use serde::{Deserialize, Serialize};

use crate::store::engine::runs::span::Seek;
use crate::store::engine::{empty_directory, guard};
use crate::store::rows::StoreError;

const SEGMENT_BYTES: usize = 256 << 10;
/// sled deadlocks if the writes of several segments are queued (spacejam/sled#1269). It writes an
/// entry up to four times as its pages split, so it is flushed after this many bytes of entries.
const UNFLUSHED_BYTES_MAX: usize = SEGMENT_BYTES / 8;

/// A part of a table's file, including the checksum that ends it.
#[derive(Clone, Copy, Default, Serialize, Deserialize)]
pub(super) struct Extent {
    pub offset: u64,
    pub bytes: usize,
}

impl Extent {
    pub fn end(self) -> u64 {
        self.offset.saturating_add(self.bytes as u64)
    }
}

pub(super) struct Index {
    /// It is `None` only while the index is dropped.
    db: Option<sled::Db>,
    unflushed_bytes: AtomicUsize,
}

fn key(table: u64, bound: Option<&[u8]>) -> Vec<u8> {
    [&table.to_be_bytes()[..], &[u8::from(bound.is_none())], bound.unwrap_or_default()].concat()
}

/// sled accepts no call after a failed write, so this error never passes for a full disk.
pub(super) fn failed(cause: &dyn std::fmt::Display) -> StoreError {
    io::Error::other(format!("sled's index failed, and a restart replaces it: {cause}")).into()
}

fn guarded<T>(call: impl FnOnce() -> sled::Result<T>) -> Result<T, StoreError> {
    let result = guard::guarded("sled", || Ok(call())).map_err(|panic| failed(&panic))?;
    result.map_err(|error| failed(&error))
}

fn decode(value: &[u8]) -> Result<Extent, StoreError> {
    postcard::from_bytes(value).map_err(|error| failed(&error))
}

impl Index {
    /// Replaces `directory` with an empty index.
    pub fn create(directory: &Path, cache_bytes: u64) -> Result<Index, StoreError> {
        empty_directory(directory)?;
        let config = sled::Config::new()
            .path(directory)
            .segment_size(SEGMENT_BYTES)
            .cache_capacity(cache_bytes.max(SEGMENT_BYTES as u64))
            .flush_every_ms(None);
        Ok(Index { db: Some(guarded(|| config.open())?), unflushed_bytes: AtomicUsize::new(0) })
    }

    #[cfg(test)]
    pub fn emptied(&self) -> Index {
        self.db().clear().expect("clears");
        Index { db: self.db.clone(), unflushed_bytes: AtomicUsize::new(0) }
    }

    fn db(&self) -> &sled::Db {
        self.db.as_ref().expect("the index has not been dropped")
    }

    fn note_write(&self, bytes: usize) -> Result<(), StoreError> {
        if self.unflushed_bytes.fetch_add(bytes, Relaxed) + bytes >= UNFLUSHED_BYTES_MAX {
            self.unflushed_bytes.store(0, Relaxed);
            guarded(|| self.db().flush())?;
        }
        Ok(())
    }

    pub fn insert(&self, table: u64, high: Option<&[u8]>, list: Extent) -> Result<(), StoreError> {
        let value = postcard::to_stdvec(&list).expect("a vector takes any length");
        let key = key(table, high);
        guarded(|| self.db().insert(&key, &value[..]))?;
        self.note_write(key.len() + value.len())
    }

    /// Removes the sections of a table, and returns them.
    pub fn remove(&self, table: u64) -> Result<Vec<Extent>, StoreError> {
        let entries: Vec<_> = guarded(|| self.db().scan_prefix(table.to_be_bytes()).collect())?;
        let remove = |(key, value): (sled::IVec, sled::IVec)| {
            guarded(|| self.db().remove(&key))?;
            self.note_write(key.len() + value.len())?;
            decode(&value)
        };
        entries.into_iter().map(remove).collect()
    }

    /// Returns the section of a table that covers a position.
    pub fn find(&self, table: u64, seek: Seek) -> Result<Extent, StoreError> {
        let first = match seek {
            Seek::From(row) => Excluded(key(table, Some(row))),
            Seek::Below(end) => Included(key(table, end)),
        };
        match guarded(|| self.db().range((first, Unbounded)).next().transpose())? {
            Some((key, value)) if key.starts_with(&table.to_be_bytes()) => decode(&value),
            _ => Err(failed(&"a table is missing")),
        }
    }
}

impl Drop for Index {
    fn drop(&mut self) {
        // sled panics if its last sync fails, which does not matter for files that are never read.
        let _ = guarded(|| {
            self.db = None;
            Ok(())
        });
    }
}
