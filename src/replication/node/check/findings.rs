//! What the check and the other readers of a node's files have found.

use std::path::PathBuf;

use crate::node::message::SnapshotId;
use crate::node::snapshot::SnapshotDirectory;

/// The progress and the findings since the process started.
#[derive(Clone, Copy, Debug, Default)]
#[non_exhaustive]
pub struct CheckStatus {
    /// The part that the check is reading, or `None` between two passes.
    pub part: Option<&'static str>,
    /// The bytes that the check has verified.
    pub checked_bytes: u64,
    /// The passes that have ended.
    pub passes: u64,
    /// The damaged log segments.
    pub damaged_segments: u64,
    /// The damaged snapshots.
    pub damaged_snapshots: u64,
    /// Whether the start has rebuilt a damaged store.
    pub was_store_damaged: bool,
    /// Whether the snapshot or the log is still to be replaced.
    pub is_repairing: bool,
}

impl CheckStatus {
    /// Returns the status of the node that owns `snapshots`.
    pub fn of(snapshots: &SnapshotDirectory) -> CheckStatus {
        snapshots.findings.lock().status
    }

    /// Returns the name of each part of the data, with its number of findings.
    pub fn findings(&self) -> [(&'static str, u64); 3] {
        let store = self.was_store_damaged.into();
        [("log", self.damaged_segments), ("snapshot", self.damaged_snapshots), ("store", store)]
    }
}

#[derive(Default)]
pub(in crate::node) struct Findings {
    pub status: CheckStatus,
    /// The damaged snapshots that the driver still takes for usable.
    pub removed: Vec<SnapshotId>,
    /// The snapshot files that are damaged, or that the start could not open.
    pub unreadable: Vec<PathBuf>,
}

impl Findings {
    pub fn add_unreadable(&mut self, snapshot: PathBuf) {
        self.status.damaged_snapshots += 1;
        self.unreadable.push(snapshot);
    }
}
