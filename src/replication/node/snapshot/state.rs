//! Presents a snapshot file as [`Rows`], so that it can be read without holding up the store.

use std::collections::BTreeMap;

use bytes::Bytes;

use super::directory::SnapshotDirectory;
use super::error::{SnapshotFileError, io_at, snapshot_at};
use super::file_io::FileSource;
use crate::node::message::SnapshotId;
use crate::snapshot::{SnapshotError, SnapshotLookup, SnapshotReader};
use crate::store::{Rows, StoreError};

/// The state in one snapshot. The file stays readable even after newer snapshots have replaced it.
pub struct SnapshotState {
    lookup: SnapshotLookup<FileSource>,
    name: SnapshotId,
    directory: SnapshotDirectory,
}

impl SnapshotDirectory {
    /// Opens the newest snapshot, if it includes the log entry at `index`.
    pub fn open_state(&self, index: u64) -> Result<Option<SnapshotState>, SnapshotFileError> {
        let Some(newest) = self.newest().filter(|it| it.name.index.0 >= index) else {
            return Ok(None);
        };
        let (name, path) = (newest.name, self.path(newest.name.index));
        let lookup = self.open_file(name).map_err(io_at(&path)).and_then(|file| {
            let reader = SnapshotReader::open(FileSource(file));
            reader.and_then(SnapshotLookup::new).map_err(snapshot_at(&path))
        });
        let lookup = lookup.inspect_err(|error| _ = self.note_failure(name, error))?;
        Ok(Some(SnapshotState { lookup, name, directory: self.clone() }))
    }
}

impl Rows for SnapshotState {
    fn get(&self, row: &[u8]) -> Result<Option<Bytes>, StoreError> {
        self.lookup.get(row).map_err(|error| self.failed(error))
    }

    fn index(&self) -> Option<u64> {
        Some(self.lookup.footer().meta.index)
    }

    fn scan(
        &self,
        first: &[u8],
        end: Option<&[u8]>,
        reverse: bool,
        visit: &mut dyn FnMut(&[u8], &Bytes) -> bool,
    ) -> Result<(), StoreError> {
        self.lookup.scan(first, end, reverse, visit).map_err(|error| self.failed(error))
    }
}

impl SnapshotState {
    fn failed(&self, error: SnapshotError) -> StoreError {
        let error = snapshot_at(&self.directory.path(self.name.index))(error);
        self.directory.note_failure(self.name, &error);
        match error {
            SnapshotFileError::Io { error, .. } => StoreError::Io(error),
            error => StoreError::Damaged(error.to_string()),
        }
    }

    /// Returns the bytes that the rows of each space take in the file, to the nearest block.
    pub fn bytes_by_space(&self) -> BTreeMap<u32, u64> {
        let mut spaces = BTreeMap::new();
        for (row, bytes) in self.lookup.blocks() {
            *spaces
                .entry(row.first_chunk().map_or(0, |it| u32::from_be_bytes(*it)))
                .or_default() += bytes;
        }
        spaces
    }
}
