//! The reasons why a node cannot start.

use std::path::PathBuf;

use crate::keyspace::NewerVersion;
use crate::node::snapshot::HeadFileError;
use crate::paxos::Index;
use crate::store::StoreError;
use crate::transaction_log::LogError;

/// Why a node cannot start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The transaction log.
    #[error(transparent)]
    Log(#[from] LogError),
    /// The store.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The heads.
    #[error(transparent)]
    Head(#[from] HeadFileError),
    /// The file system.
    #[error("{path}: {error}")]
    Io {
        /// What was opened.
        path: PathBuf,
        /// What the file system said.
        error: std::io::Error,
    },
    /// The config's nodes are not those of the log, which is of a time when it did not know their names.
    #[error(
        "{directory}: belongs to a cluster of {known} nodes, but the config lists {listed}; write the \
         same nodes in it, or choose another directory for a new cluster"
    )]
    OtherMembers {
        /// The node's directory.
        directory: PathBuf,
        /// Seats of the log's cluster.
        known: usize,
        /// Nodes in the config.
        listed: usize,
    },
    /// The store was written at a cluster version that this program does not support.
    #[error("{directory}: {error}")]
    Newer {
        /// The node's directory.
        directory: PathBuf,
        /// The two versions.
        error: NewerVersion,
    },
    /// It shall stop; the next start goes on with what is done.
    #[error("the node stops before it is open")]
    Stopped,
    /// The log begins behind every head: what came before it is nowhere here.
    #[error(
        "{directory}: the log starts after entry {base}, but no head that reaches it is left; \
         remove the directory and start again: the node comes back from the others"
    )]
    NoHead {
        /// The node's directory.
        directory: PathBuf,
        /// Where the log begins.
        base: Index,
    },
}
