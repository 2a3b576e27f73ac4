//! The errors of snapshot files.

use std::io::{self};
use std::path::{Path, PathBuf};

use crate::head::HeadError;
use crate::keyspace::NewerVersion;
use crate::store::StoreError;

/// A head file cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum HeadFileError {
    /// Its content.
    #[error("{path}: {error}")]
    Head {
        /// Which file.
        path: PathBuf,
        /// Why not.
        error: HeadError,
    },
    /// The file system.
    #[error("{path}: {error}")]
    Io {
        /// Which file.
        path: PathBuf,
        /// What it said.
        error: io::Error,
    },
    /// The store that it came from, or that it goes to.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The snapshot is of a cluster version that this program does not support.
    #[error("{path}: {error}")]
    Newer {
        /// Which file.
        path: PathBuf,
        /// The two versions.
        error: NewerVersion,
    },
    /// The node stops; the head is not needed.
    #[error("the node stops")]
    Stopped,
    /// The disk is nearly full, and the head could come later.
    #[error("the disk is nearly full")]
    NoRoom,
    /// It belongs to another cluster.
    #[error("{path} is a head of the cluster {cluster_id:?}")]
    Foreign {
        /// Which file.
        path: PathBuf,
        /// Whose.
        cluster_id: String,
    },
}

impl HeadFileError {
    /// There was no room for it.
    pub fn is_full_disk(&self) -> bool {
        match self {
            HeadFileError::Io { error, .. } => {
                matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
            }
            HeadFileError::NoRoom => true,
            _ => false,
        }
    }
}

pub(super) fn io_at(path: &Path) -> impl Fn(io::Error) -> HeadFileError + '_ {
    |error| HeadFileError::Io { path: path.to_path_buf(), error }
}

pub(super) fn head_at(path: &Path) -> impl Fn(HeadError) -> HeadFileError + '_ {
    |error| match error {
        HeadError::Io(error) => HeadFileError::Io { path: path.to_path_buf(), error },
        error => HeadFileError::Head { path: path.to_path_buf(), error },
    }
}
