//! Presents a snapshot file as [`Rows`], so that it can be read without holding up the store.

use std::collections::BTreeMap;

use bytes::Bytes;

use super::directory::SnapshotDirectory;
use super::error::{SnapshotFileError, io_at, snapshot_at};
use super::file_io::FileSource;
use crate::snapshot::{SnapshotError, SnapshotLookup, SnapshotReader};
use crate::store::{Rows, StoreError};

/// The state in one snapshot. The file stays readable even after newer snapshots have replaced it.
pub struct SnapshotState(SnapshotLookup<FileSource>);

impl SnapshotDirectory {
    /// Opens the newest snapshot, if it includes the log entry at `index`.
    pub fn open_state(&self, index: u64) -> Result<Option<SnapshotState>, SnapshotFileError> {
        let Some(newest) = self.newest().filter(|it| it.name.index.0 >= index) else {
            return Ok(None);
        };
        let path = self.path(newest.name.index);
        let file = self.open_file(newest.name).map_err(io_at(&path))?;
        let lookup = SnapshotReader::open(FileSource(file)).and_then(SnapshotLookup::new);
        Ok(Some(SnapshotState(lookup.map_err(snapshot_at(&path))?)))
    }
}

impl Rows for SnapshotState {
    fn get(&self, row: &[u8]) -> Result<Option<Bytes>, StoreError> {
        self.0.get(row).map_err(store_error)
    }

    fn index(&self) -> Option<u64> {
        Some(self.0.footer().meta.index)
    }

    fn scan(
        &self,
        first: &[u8],
        end: Option<&[u8]>,
        reverse: bool,
        visit: &mut dyn FnMut(&[u8], &Bytes) -> bool,
    ) -> Result<(), StoreError> {
        self.0.scan(first, end, reverse, visit).map_err(store_error)
    }
}

fn store_error(error: SnapshotError) -> StoreError {
    match error {
        SnapshotError::Io(error) => StoreError::Io(error),
        error => StoreError::Damaged(error.to_string()),
    }
}

impl SnapshotState {
    /// Returns the bytes that the rows of each space take in the file, to the nearest block.
    pub fn bytes_by_space(&self) -> BTreeMap<u32, u64> {
        let mut spaces = BTreeMap::new();
        for (row, bytes) in self.0.blocks() {
            *spaces
                .entry(row.first_chunk().map_or(0, |it| u32::from_be_bytes(*it)))
                .or_default() += bytes;
        }
        spaces
    }
}
