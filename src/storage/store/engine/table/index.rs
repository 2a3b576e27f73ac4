//! The ordered index in sled, which leads from a table and a row to the section that holds the row.
//!
//! A key is the table's number, a zero byte and the start of the section's upper bound. The last
//! section has the byte 1 and no bound instead. The value lists the [`Extent`]s of all sections with that
//! key, and of the one after them. Almost every key has one section.
//!
//! sled may recover outdated pages after a power failure, so its files are never reopened. Each
//! start fills a new database from the tables, and a failure of sled is no damage to the store.

use std::io;
use std::ops::Bound::{Included, Unbounded};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering::Relaxed};

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::store::engine::span::Seek;
use crate::store::engine::{allocated_bytes, empty_directory, guard};
use crate::store::rows::StoreError;

const SEGMENT_BYTES: usize = 256 << 10;
/// sled deadlocks if the writes of several segments are queued (spacejam/sled#1269). It writes an
/// entry up to four times as its pages split, so it is flushed after this many bytes of entries.
const UNFLUSHED_BYTES_MAX: usize = SEGMENT_BYTES / 8;
/// sled moves a page above a quarter of a segment into a file of its own, and often fails to delete
/// that when the page changes. The 257 keys of an inner page stay below that size.
const BOUND_BYTES_MAX: usize = 200;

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
    directory: PathBuf,
    unflushed_bytes: AtomicUsize,
    /// The disk space at the last flush.
    files_bytes: AtomicU64,
}

fn key(table: u64, bound: Option<&[u8]>) -> Vec<u8> {
    let start = bound.map_or(&[][..], |bound| &bound[..bound.len().min(BOUND_BYTES_MAX)]);
    [&table.to_be_bytes()[..], &[u8::from(bound.is_none())], start].concat()
}

/// sled accepts no call after a failed write, so this error never passes for a full disk.
pub(super) fn failed(cause: &dyn std::fmt::Display) -> StoreError {
    io::Error::other(format!("sled's index failed, and a restart replaces it: {cause}")).into()
}

fn guarded<T>(call: impl FnOnce() -> sled::Result<T>) -> Result<T, StoreError> {
    let result = guard::guarded("sled", || Ok(call())).map_err(|panic| failed(&panic))?;
    result.map_err(|error| failed(&error))
}

fn decode(value: &[u8]) -> Result<Vec<Extent>, StoreError> {
    postcard::from_bytes(value).map_err(|_| failed(&"a list of extents is damaged"))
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
        Ok(Index::new(guarded(|| config.open())?, directory))
    }

    fn new(db: sled::Db, directory: &Path) -> Index {
        let (unflushed_bytes, files_bytes) = Default::default();
        Index { db: Some(db), directory: directory.to_owned(), unflushed_bytes, files_bytes }
    }

    pub fn files_bytes(&self) -> u64 {
        self.files_bytes.load(Relaxed)
    }

    #[cfg(test)]
    pub fn emptied(&self) -> Index {
        self.db().clear().expect("clears");
        Index::new(self.db().clone(), &self.directory)
    }

    fn db(&self) -> &sled::Db {
        self.db.as_ref().expect("the index has not been dropped")
    }

    fn note_write(&self, bytes: usize) -> Result<(), StoreError> {
        if self.unflushed_bytes.fetch_add(bytes, Relaxed) + bytes >= UNFLUSHED_BYTES_MAX {
            self.unflushed_bytes.store(0, Relaxed);
            guarded(|| self.db().flush())?;
            self.files_bytes.store(allocated_bytes(&self.directory)?, Relaxed);
        }
        Ok(())
    }

    /// Adds the sections of a table, which are given in order with their upper bounds.
    pub fn insert(
        &self,
        table: u64,
        sections: &[(Option<Bytes>, Extent)],
    ) -> Result<(), StoreError> {
        let key_of = |section: &(Option<Bytes>, Extent)| key(table, section.0.as_deref());
        let mut first = 0;
        for group in sections.chunk_by(|one, next| key_of(one) == key_of(next)) {
            let listed = sections[first..].iter().take(group.len() + 1);
            let listed: Vec<Extent> = listed.map(|(_, extent)| *extent).collect();
            let value = postcard::to_vec(&listed).expect("a vector takes any length");
            let key = key_of(&group[0]);
            guarded(|| self.db().insert(&key, &value[..]))?;
            self.note_write(key.len() + value.len())?;
            first += group.len();
        }
        Ok(())
    }

    /// Removes the sections of a table, and returns them. Some occur twice.
    pub fn remove(&self, table: u64) -> Result<Vec<Extent>, StoreError> {
        let entries: Vec<_> = guarded(|| self.db().scan_prefix(table.to_be_bytes()).collect())?;
        let remove = |(key, value): (sled::IVec, sled::IVec)| {
            guarded(|| self.db().remove(&key))?;
            self.note_write(key.len() + value.len())?;
            decode(&value)
        };
        Ok(entries.into_iter().map(remove).collect::<Result<Vec<_>, _>>()?.concat())
    }

    /// Returns consecutive sections of a table, of which one covers the position.
    pub fn find(&self, table: u64, seek: Seek) -> Result<Vec<Extent>, StoreError> {
        let wanted = match seek {
            Seek::From(row) => key(table, Some(row)),
            Seek::Below(end) => key(table, end),
        };
        let range = (Included(&wanted[..]), Unbounded);
        match guarded(|| self.db().range::<&[u8], _>(range).next().transpose())? {
            Some((key, value)) if key.starts_with(&table.to_be_bytes()) => {
                let mut sections = decode(&value)?;
                if key != wanted {
                    sections.truncate(1);
                }
                Ok(sections)
            }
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
