//! The storage engine below the memtables: an ordered map of byte strings on disk.
//!
//! An engine on disk must provide these guarantees:
//! - A start finds whole batches, including all that were synced, or fails to open the engine.
//! - Damaged files never lose a row or bring an old one back unnoticed. Opening the engine fails, or
//!   the read does.
//!
//! A damaged engine is rebuilt from the snapshot and the transaction log. Engines treat values as
//! opaque. [`checksum`] adds and verifies the checksum inside each value.

pub(super) mod checksum;
pub(super) mod choice;
pub(super) mod guard;
pub(super) mod layered;
pub(super) mod memory;
pub(super) mod runs;
pub(super) mod sled_rows;
mod span;
pub(super) mod table;
#[cfg(test)]
mod tests;
pub(super) mod watchdog;

use std::fs;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use bytes::Bytes;

use crate::store::change::Change;
use crate::store::portion::{Part, Portion};
use crate::store::rows::StoreError;

/// The rows of an engine, or of a snapshot of it.
pub trait EngineRows: Send + Sync {
    /// Returns the value of a row.
    fn get(&self, row: &[u8]) -> Result<Option<Bytes>, StoreError>;

    /// Visits the rows with `first <= row < end` in ascending order, or descending if `reverse` is
    /// set, until `visit` returns false. Concurrent changes may or may not be visible.
    fn scan(
        &self,
        first: &[u8],
        end: Option<&[u8]>,
        reverse: bool,
        visit: &mut dyn FnMut(&[u8], Bytes) -> bool,
    ) -> Result<(), StoreError>;

    /// Like [`EngineRows::get`], but reads only `part` of the value.
    fn get_part(&self, row: &[u8], _part: Part) -> Result<Option<Portion>, StoreError> {
        Ok(self.get(row)?.map(Portion::whole))
    }

    /// Like [`EngineRows::scan`], but reads only `part` of each value. `None` is a tombstone.
    fn scan_part(
        &self,
        first: &[u8],
        end: Option<&[u8]>,
        reverse: bool,
        _part: Part,
        visit: &mut dyn FnMut(&[u8], Option<Portion>) -> bool,
    ) -> Result<(), StoreError> {
        self.scan(first, end, reverse, &mut |row, value| visit(row, Some(Portion::whole(value))))
    }

    /// Promises that nothing below `row` will be read from this snapshot, so that files which only
    /// it still needs can be removed.
    fn release_below(&self, _row: &[u8]) {}

    /// Returns what the engine keeps for this snapshot, and has no other use for.
    fn held(&self) -> Held {
        Held::default()
    }
}

/// What a snapshot of an engine costs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Held {
    /// The size of the replaced files.
    pub files_bytes: u64,
    /// The memory of the replaced rows.
    pub memory_bytes: u64,
}

/// The disk space of an engine.
#[derive(Clone, Copy, Debug, Default)]
pub struct EngineSpace {
    /// The size of its files.
    pub files_bytes: u64,
    /// The free space that a merge needs.
    pub working_bytes: u64,
}

/// Tells an engine when to merge its files in order to free space.
#[derive(Clone, Copy, Debug)]
pub struct GarbageLimit {
    /// The estimated size of the live rows and values. Whatever else the engine holds is garbage.
    pub rows_bytes: u64,
    /// The garbage above which a merge is due.
    pub garbage_bytes_max: u64,
    /// The space that merges may use.
    pub free_bytes: u64,
}

impl GarbageLimit {
    /// The limit of an engine whose live rows are unknown.
    pub const NONE: GarbageLimit =
        GarbageLimit { rows_bytes: u64::MAX, garbage_bytes_max: u64::MAX, free_bytes: u64::MAX };
}

/// An ordered map of byte strings.
pub trait Engine: EngineRows {
    /// Applies a batch atomically. A row occurs at most once in it.
    fn apply(&self, changes: &[Change]) -> Result<(), StoreError>;

    /// Returns the rows as they are now, if the engine can keep them readable while it is changed.
    /// A batch that is being applied meanwhile may be visible in part.
    fn snapshot(&self) -> Option<Box<dyn EngineRows>> {
        None
    }

    /// Returns how much the engine's own cache holds, if the engine reports that.
    fn cached_bytes(&self) -> Option<u64> {
        None
    }

    /// Estimates how many deleted rows a scan may have to skip. This call is cheap.
    fn deleted_rows(&self) -> u64 {
        0
    }

    /// Removes up to `rows_max` rows with `first <= row < end` and returns their number. A result
    /// below `rows_max` means that the range is now empty.
    fn delete_range(
        &self,
        first: &[u8],
        end: Option<&[u8]>,
        rows_max: usize,
    ) -> Result<usize, StoreError> {
        let mut changes = Vec::new();
        self.scan_part(first, end, false, Part::Prefix, &mut |row, _| {
            changes.push((Bytes::copy_from_slice(row), None));
            changes.len() < rows_max
        })?;
        if !changes.is_empty() {
            self.apply(&changes)?;
        }
        Ok(changes.len())
    }

    /// Writes buffered batches to the operating system, so that they survive a process crash.
    fn flush(&self) -> Result<(), StoreError>;

    /// Starts to release disk space whose cleanup was deferred. Returns `false` if that is not
    /// possible now. The work continues in the background, so call this again a few seconds later.
    fn reclaim_space(&self) -> Result<bool, StoreError> {
        Ok(true)
    }

    /// Does one bounded step of compacting, or of freeing the space of old data. Returns `false` if
    /// there was nothing to do.
    fn collect_garbage(&self) -> Result<bool, StoreError> {
        Ok(false)
    }

    /// Returns the interface for replacing the engine's files with a copy. No engine has one.
    fn rewrite(&self) -> Option<&dyn Rewrite> {
        None
    }

    /// Returns the engine's disk space. This never waits for a write.
    fn space(&self) -> EngineSpace {
        EngineSpace::default()
    }

    /// Sets the limit that further merges follow. This call is cheap.
    fn limit_garbage(&self, _limit: GarbageLimit) -> Result<(), StoreError> {
        Ok(())
    }

    /// Drops files that have only rows with `first <= row < end`. Older values of those rows may
    /// reappear, so the caller must then delete whatever the range still has.
    fn drop_files_within(&self, _first: &[u8], _end: Option<&[u8]>) -> Result<(), StoreError> {
        Ok(())
    }

    /// Returns an error if one of the engine's background threads has failed. This call is cheap.
    fn check(&self) -> Result<(), StoreError> {
        Ok(())
    }

    /// Returns the bulk ingestion interface, if the engine has one.
    fn ingest(&self) -> Option<&dyn Ingest> {
        None
    }

    /// Writes buffered batches and makes them durable, as far as the engine can.
    fn sync(&self) -> Result<(), StoreError>;

    /// Removes all rows quickly. This is not atomic.
    fn wipe(&self) -> Result<(), StoreError>;

    /// Syncs all data and closes the files. No method may be called afterwards.
    fn close(&self) -> Result<(), StoreError>;
}

/// Bulk ingestion: writes any number of changes directly to new files. Readers are not blocked, and
/// the data is written only once.
pub trait Ingest {
    /// Returns the length of the longest row key that can be ingested.
    fn row_bytes_max(&self) -> usize;

    /// Applies sorted changes atomically and writes them to the operating system.
    fn ingest(&self, changes: &mut dyn Iterator<Item = Change>) -> Result<(), StoreError>;
}

/// The result type of the released [`Engine::rewrite`]. Nothing implements it.
pub trait Rewrite {
    /// Returns the disk space that the engine's files take.
    fn disk_bytes(&self) -> u64;

    /// Begins an empty copy.
    fn begin(&self) -> Result<(), StoreError>;

    /// Adds rows to the copy. No batch may have been applied since they were read.
    fn copy(&self, rows: &[Change]) -> Result<(), StoreError>;

    /// Makes the copy the engine's contents, atomically and durably. [`Engine::collect_garbage`]
    /// deletes the old files once no scan reads them.
    fn commit(&self) -> Result<(), StoreError>;

    /// Deletes the unfinished copy, if there is one.
    fn abandon(&self) -> Result<(), StoreError>;
}

/// Writes sorted changes as one atomic batch that survives a kill. An engine that cannot ingest them
/// gets them all at once.
pub(super) fn write_batch(
    engine: &dyn Engine,
    changes: &mut dyn Iterator<Item = Change>,
) -> Result<(), StoreError> {
    match engine.ingest().filter(|ingest| ingest.row_bytes_max() == usize::MAX) {
        Some(ingest) => ingest.ingest(changes),
        None => engine.apply(&changes.collect::<Vec<_>>()).and_then(|()| engine.flush()),
    }
}

/// This directory exists in the root of many file systems, and only their tools may open it.
const LOST_AND_FOUND: &str = "lost+found";

/// Deletes the contents of a directory, if it exists. It may be a mount point or a link, so it stays.
fn empty_directory(directory: &Path) -> io::Result<()> {
    let entries = match fs::read_dir(directory) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        entries => entries?,
    };
    for entry in entries {
        let entry = entry?;
        if !entry.file_type()?.is_dir() {
            fs::remove_file(entry.path())?;
        } else if entry.file_name() != LOST_AND_FOUND {
            fs::remove_dir_all(entry.path())?;
        }
    }
    Ok(())
}

/// Returns the disk space of the files below `directory`, which may be removed meanwhile.
fn allocated_bytes(directory: &Path) -> io::Result<u64> {
    let of_entry = |entry: fs::DirEntry| match entry.metadata()? {
        metadata if metadata.is_dir() && entry.file_name() != LOST_AND_FOUND => {
            allocated_bytes(&entry.path())
        }
        metadata => Ok(metadata.blocks() * 512),
    };
    fs::read_dir(directory)?.try_fold(0, |sum, entry| match entry.and_then(of_entry) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(sum),
        bytes => Ok(sum + bytes?),
    })
}
