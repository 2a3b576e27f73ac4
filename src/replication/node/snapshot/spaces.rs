//! Tells how a snapshot's size is divided among the spaces of its rows.

use std::collections::BTreeMap;

use super::directory::SnapshotDirectory;
use super::error::{SnapshotFileError, io_at, snapshot_at};
use super::file_io::FileSource;
use crate::node::message::SnapshotId;
use crate::snapshot::{SnapshotLookup, SnapshotReader};

impl SnapshotDirectory {
    /// Returns the bytes that the rows of each space take in a snapshot, to the nearest block.
    pub fn bytes_by_space(
        &self,
        name: SnapshotId,
    ) -> Result<BTreeMap<u32, u64>, SnapshotFileError> {
        let path = self.path(name.index);
        let lookup = self.open_file(name).map_err(io_at(&path)).and_then(|file| {
            let reader = SnapshotReader::open(FileSource(file));
            reader.and_then(SnapshotLookup::new).map_err(snapshot_at(&path))
        });
        let lookup = lookup.inspect_err(|error| _ = self.note_failure(name, error))?;
        let mut spaces = BTreeMap::new();
        for (row, bytes) in lookup.blocks() {
            *spaces
                .entry(row.first_chunk().map_or(0, |it| u32::from_be_bytes(*it)))
                .or_default() += bytes;
        }
        Ok(spaces)
    }
}
