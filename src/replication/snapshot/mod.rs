//! The snapshot file format: the whole state at one index, as one immutable file.
//!
//! A snapshot lets the log be compacted, rebuilds a damaged store, and catches up a node that lags
//! too far. A backup consists of snapshots and log entries. Two snapshots of the same index hold the
//! same rows, so they have the same hash, regardless of the node, engine or block size that
//! produced them.
//!
//! A file consists of a header, blocks of ascending rows, a block index, a footer and a tail. Each
//! block, the index and the footer have a CRC32C. The header and the tail are fixed, and there are
//! no gaps, so a change to any byte is detected. `docs/internals/formats.md` has the layout.
//!
//! Invariants: rows are strictly ascending. [`SnapshotFooter::hash`] covers the lengths and bytes
//! of each row and value in that order, and nothing else. No input makes the reader panic, or
//! allocate more than the file's size justifies.
//!
//! Temporary files, syncing, renaming, scheduling and transfer are left to `src/replication/node/snapshot/`.

mod block;
mod blocks;
mod format;
mod incoming;
mod lookup;
mod reader;
#[cfg(test)]
mod tests;
mod unpacked;
mod verified;
mod writer;

use std::io;

pub use format::VERSION;
pub use incoming::IncomingSnapshot;
pub use lookup::SnapshotLookup;
pub use reader::{ReadAt, SnapshotReader, SnapshotRows};
pub use unpacked::{Unpacking, UnpackingError};
pub(crate) use verified::VerifiedFile;
pub use writer::{SnapshotSummary, SnapshotWriter};

/// The maximum size of a row's key and value together: what the format's 32-bit lengths can hold,
/// less a margin for compression overhead. The keyspace allows far less, but cluster version 1 did
/// not enforce that limit, and a snapshot must be able to hold every existing row.
pub const ROW_BYTES_MAX: usize = 3 << 30;

/// Why a snapshot cannot be written or read.
#[derive(Debug, thiserror::Error)]
pub enum SnapshotError {
    /// A file system operation failed.
    #[error("snapshot I/O error: {0}")]
    Io(#[from] io::Error),
    /// The file is corrupt or truncated.
    #[error("the snapshot is damaged: {0}")]
    Damaged(String),
    /// The file has a newer format version.
    #[error("the snapshot has format version {0}, but this program reads only up to {VERSION}")]
    Version(u32),
}

/// A ballot as plain numbers. The fields are in the order in which ballots compare.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SnapshotBallot {
    /// The ballot's round number, comparable to a Raft term.
    pub round: u64,
    /// The member id of the node that owns the ballot.
    pub node: u8,
    /// The node's incarnation, which changes when the node restarts with an empty disk.
    pub incarnation: u64,
}

/// The metadata of a snapshot.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SnapshotMeta {
    /// The cluster that the snapshot belongs to; at most 64 KiB.
    pub cluster_id: String,
    /// The index of the last log entry that the snapshot includes.
    pub index: u64,
    /// The ballot of the last log entry that the snapshot includes.
    pub ballot: SnapshotBallot,
    /// The incarnation of each cluster member as of the snapshot, indexed by member id. A member
    /// gets a new incarnation when it loses its disk. There are at most 255 members.
    pub members: Vec<u64>,
    /// The number of keys in the state, as clients count them.
    pub keys: u64,
    /// The replicated clock (the time that log entries carry) as of the snapshot, in ms since the
    /// epoch.
    pub stamp_ms: u64,
    /// The encoded member list, at most 64 KiB, or nothing if the log has never held one.
    pub member_list: Vec<u8>,
}

/// The footer of a snapshot: its metadata, and the totals that its rows must match.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SnapshotFooter {
    /// The metadata that was given to the writer.
    pub meta: SnapshotMeta,
    /// The number of rows in the file.
    pub rows: u64,
    /// The uncompressed size of all rows and values.
    pub bytes: u64,
    /// The BLAKE3 hash of the uncompressed rows.
    pub hash: [u8; 32],
    /// The offset of the block index, which is also the end of the blocks.
    pub(crate) index_offset: u64,
    pub(crate) index_bytes: u64,
    pub(crate) index_checksum: u32,
}
