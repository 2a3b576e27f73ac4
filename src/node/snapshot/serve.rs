//! Serves snapshot files to other nodes.
//!
//! The file that a node fetches is held open, so a transfer survives the replacement of that
//! snapshot. The receiver verifies the file, and starts over if it is damaged. Only then does the
//! sender read the whole file to verify it.

use std::io;
use std::sync::Arc;

use super::directory::{HeadDirectory, HeadInfo};
use super::error::{HeadFileError, head_at, io_at};
use super::file_io::FileSource;
use crate::disk::{DiskFile, Open};
use crate::head::{HeadError, HeadReader};
use crate::node::message::{HeadChunk, HeadName};
use crate::paxos::NodeId;

/// The most bytes of a snapshot in one message.
pub(super) const CHUNK_BYTES: usize = 512 << 10;

/// This snapshot cannot be read or fails its checks. It has been removed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DamagedHead(pub HeadName);

/// A snapshot that one node is fetching.
pub(super) struct Served {
    head: HeadInfo,
    file: Arc<dyn DiskFile>,
}

impl HeadDirectory {
    /// Returns the chunk at `offset_bytes` of the snapshot `partial`, or the first chunk of the newest snapshot if
    /// that one is not available. `None`: there is none to serve now.
    ///
    /// # Errors
    /// The snapshot is damaged.
    pub fn serve(
        &self,
        to: NodeId,
        partial: Option<HeadName>,
        offset_bytes: u64,
    ) -> Result<Option<HeadChunk>, DamagedHead> {
        self.serve_at_most(to, partial, offset_bytes, CHUNK_BYTES)
    }

    /// Like [`HeadDirectory::serve`], with chunks of `chunk_bytes`.
    ///
    /// # Errors
    /// The snapshot is damaged.
    pub fn serve_at_most(
        &self,
        to: NodeId,
        partial: Option<HeadName>,
        offset_bytes: u64,
        chunk_bytes: usize,
    ) -> Result<Option<HeadChunk>, DamagedHead> {
        let held = self.served.lock().remove(&to);
        let here = self.list();
        let continued = (held.iter().map(|served| &served.head).chain(&here))
            .find(|head| Some(head.name) == partial && offset_bytes < head.size.file_bytes);
        let (head, offset_bytes) = match (continued, here.last()) {
            (Some(head), _) => (head.clone(), offset_bytes),
            (None, Some(newest)) => (newest.clone(), 0),
            (None, None) => return Ok(None),
        };
        let (name, held) = (head.name, held.filter(|served| served.head == head));
        match self.read_chunk(to, head, held, offset_bytes, chunk_bytes) {
            Ok((served, chunk)) => {
                self.served.lock().insert(to, served);
                Ok(Some(chunk))
            }
            Err(error) if self.shows_damage(name, &error) => {
                tracing::error!(%error, "a snapshot is damaged; removing it and writing a new one");
                self.remove_damaged(name);
                Err(DamagedHead(name))
            }
            Err(error) => {
                tracing::warn!(%error, "cannot serve a snapshot now");
                Ok(None)
            }
        }
    }

    /// Closes the file that was held open for this node.
    pub fn release(&self, node: NodeId) {
        self.served.lock().remove(&node);
    }

    fn read_chunk(
        &self,
        to: NodeId,
        head: HeadInfo,
        held: Option<Served>,
        offset_bytes: u64,
        chunk_bytes: usize,
    ) -> Result<(Served, HeadChunk), HeadFileError> {
        let (name, size_bytes) = (head.name, head.size.file_bytes);
        let path = self.path(name.index);
        let served = match held {
            Some(served) => served,
            None => {
                let file = self.disk.open(&path, Open::Read).map_err(io_at(&path))?;
                Served { head, file }
            }
        };
        if offset_bytes == 0 && self.sent_whole.lock().remove(&to) == Some(name) {
            let reader = HeadReader::open(FileSource(served.file.clone()));
            reader.and_then(|reader| reader.verify()).map_err(head_at(&path))?;
        }
        let mut bytes = vec![0; (size_bytes - offset_bytes).min(chunk_bytes as u64) as usize];
        if served.file.read_at(&mut bytes, offset_bytes).map_err(io_at(&path))? < bytes.len() {
            return Err(head_at(&path)(HeadError::Damaged("the file is truncated".to_owned())));
        }
        if offset_bytes + bytes.len() as u64 == size_bytes {
            self.sent_whole.lock().insert(to, name);
        }
        Ok((served, HeadChunk { name, size_bytes, offset_bytes, bytes: bytes.into() }))
    }

    /// Returns whether the error shows that the file is damaged, rather than a temporary condition
    /// such as a lack of file descriptors.
    fn shows_damage(&self, name: HeadName, error: &HeadFileError) -> bool {
        match error {
            // A newer snapshot may have replaced it just now.
            HeadFileError::Io { error, .. } if error.kind() == io::ErrorKind::NotFound => {
                self.heads.lock().iter().any(|head| head.name == name)
            }
            HeadFileError::Io { error, .. } => {
                error.raw_os_error() == Some(rustix::io::Errno::IO.raw_os_error())
            }
            _ => true,
        }
    }

    fn remove_damaged(&self, name: HeadName) {
        self.served.lock().retain(|_, served| served.head.name != name);
        self.heads.lock().retain(|head| head.name != name);
        if let Err(error) = self.remove_if_there(&self.path(name.index)) {
            tracing::warn!(%error, "cannot remove a damaged snapshot");
        }
    }
}
