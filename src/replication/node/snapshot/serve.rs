//! Serves snapshot files to other nodes.
//!
//! The sender keeps the file open, so a transfer can finish even if a newer snapshot replaces it.
//! The receiver verifies the file, and starts over if it is damaged. The sender verifies its own
//! copy only after such a restart.

use std::io;
use std::sync::Arc;

use super::directory::{Served, SnapshotDirectory, SnapshotInfo};
use super::error::{SnapshotFileError, io_at, snapshot_at};
use super::file_io::FileSource;
use crate::disk::{DiskFile, Open};
use crate::node::message::{SnapshotChunk, SnapshotId};
use crate::paxos::NodeId;
use crate::snapshot::{SnapshotError, SnapshotReader};

/// The maximum number of snapshot bytes in one message.
pub(super) const CHUNK_BYTES: usize = 512 << 10;

/// Identifies a snapshot that was removed because it could not be read or failed its integrity
/// checks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DamagedSnapshot(pub SnapshotId);

impl SnapshotDirectory {
    /// Returns the chunk at `offset_bytes` of the snapshot `partial`, or the first chunk of the
    /// newest snapshot if `partial` is not available. Returns `None` if no snapshot can be served
    /// now.
    ///
    /// # Errors
    /// The snapshot is damaged.
    pub fn serve(
        &self,
        to: NodeId,
        partial: Option<SnapshotId>,
        offset_bytes: u64,
    ) -> Result<Option<SnapshotChunk>, DamagedSnapshot> {
        self.serve_at_most(to, partial, offset_bytes, CHUNK_BYTES)
    }

    /// Like [`SnapshotDirectory::serve`], with chunks of `chunk_bytes`.
    ///
    /// # Errors
    /// The snapshot is damaged.
    pub fn serve_at_most(
        &self,
        to: NodeId,
        partial: Option<SnapshotId>,
        offset_bytes: u64,
        chunk_bytes: usize,
    ) -> Result<Option<SnapshotChunk>, DamagedSnapshot> {
        let held = self.served.lock().remove(&to);
        let here = self.list();
        let continued =
            (held.iter().map(|served| &served.snapshot).chain(&here)).find(|snapshot| {
                Some(snapshot.name) == partial && offset_bytes < snapshot.size.file_bytes
            });
        let (snapshot, offset_bytes) = match (continued, here.last()) {
            (Some(snapshot), _) => (snapshot.clone(), offset_bytes),
            (None, Some(newest)) => (newest.clone(), 0),
            (None, None) => return Ok(None),
        };
        let (name, held) = (snapshot.name, held.filter(|served| served.snapshot == snapshot));
        match self.read_chunk(to, snapshot, held, offset_bytes, chunk_bytes) {
            Ok((served, chunk)) => {
                self.served.lock().insert(to, served);
                Ok(Some(chunk))
            }
            Err(error) if self.shows_damage(name, &error) => {
                tracing::error!(%error, "a snapshot is damaged; removing it and writing a new one");
                self.remove_damaged(name);
                Err(DamagedSnapshot(name))
            }
            Err(error) => {
                tracing::warn!(%error, "cannot serve a snapshot to a lagging node now; that node will retry");
                Ok(None)
            }
        }
    }

    /// Opens a snapshot's file. It stays readable after newer snapshots have replaced it.
    pub(in crate::node) fn open_file(&self, name: SnapshotId) -> io::Result<Arc<dyn DiskFile>> {
        self.disk.open(&self.path(name.index), Open::Read)
    }

    /// Closes the snapshot file that was kept open for the transfer to `node`.
    pub fn release(&self, node: NodeId) {
        self.served.lock().remove(&node);
    }

    fn read_chunk(
        &self,
        to: NodeId,
        snapshot: SnapshotInfo,
        held: Option<Served>,
        offset_bytes: u64,
        chunk_bytes: usize,
    ) -> Result<(Served, SnapshotChunk), SnapshotFileError> {
        let (name, size_bytes) = (snapshot.name, snapshot.size.file_bytes);
        let path = self.path(name.index);
        let served = match held {
            Some(served) => served,
            None => {
                let file = self.disk.open(&path, Open::Read).map_err(io_at(&path))?;
                Served { snapshot, file }
            }
        };
        if offset_bytes == 0 && self.sent_whole.lock().remove(&to) == Some(name) {
            let reader = SnapshotReader::open(FileSource(served.file.clone()));
            reader.and_then(|reader| reader.verify()).map_err(snapshot_at(&path))?;
        }
        let mut bytes = vec![0; (size_bytes - offset_bytes).min(chunk_bytes as u64) as usize];
        if served.file.read_at(&mut bytes, offset_bytes).map_err(io_at(&path))? < bytes.len() {
            return Err(snapshot_at(&path)(SnapshotError::Damaged(
                "the file is truncated".to_owned(),
            )));
        }
        if offset_bytes + bytes.len() as u64 == size_bytes {
            self.sent_whole.lock().insert(to, name);
        }
        Ok((served, SnapshotChunk { name, size_bytes, offset_bytes, bytes: bytes.into() }))
    }

    /// Returns whether the error shows that the file is damaged, rather than a temporary condition
    /// such as a lack of file descriptors.
    fn shows_damage(&self, name: SnapshotId, error: &SnapshotFileError) -> bool {
        match error {
            // A missing file counts as damage only if the snapshot is still listed. A newer
            // snapshot may have just replaced it.
            SnapshotFileError::Io { error, .. } if error.kind() == io::ErrorKind::NotFound => {
                self.snapshots.lock().iter().any(|snapshot| snapshot.name == name)
            }
            SnapshotFileError::Io { error, .. } => {
                error.raw_os_error() == Some(rustix::io::Errno::IO.raw_os_error())
            }
            _ => true,
        }
    }

    fn remove_damaged(&self, name: SnapshotId) {
        self.served.lock().retain(|_, served| served.snapshot.name != name);
        self.snapshots.lock().retain(|snapshot| snapshot.name != name);
        if let Err(error) = self.remove_if_there(&self.path(name.index)) {
            tracing::warn!(%error, "cannot remove a damaged snapshot; check the disk and move the file away");
        }
    }
}
