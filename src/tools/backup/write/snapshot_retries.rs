//! Decides when a backup stops asking for a snapshot that no node provides, and when it asks again.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// A node gets this long to succeed after its first failure. That failure may be an old one, which a
/// node reports until it has begun its next attempt.
const GRACE: Duration = Duration::from_secs(2);
/// How long no snapshot is requested after all nodes have been tried.
const PAUSE: Duration = Duration::from_secs(10);

/// The failures to get the snapshot that is due.
#[derive(Default)]
pub struct SnapshotRetries {
    /// The latest reason of each node that has failed.
    reasons: BTreeMap<String, String>,
    /// When each node first failed since the last pause began.
    failed_at: BTreeMap<String, Instant>,
    paused_at: Option<Instant>,
}

impl SnapshotRetries {
    /// Records a node's failure. Returns false if the node had already failed for the same reason.
    ///
    /// The caller must switch to the next node after each failure. So when a node fails again, all
    /// the others have been tried, and the pause begins.
    pub fn failed(&mut self, address: &str, reason: &str) -> bool {
        if self.failed_at.entry(address.to_owned()).or_insert_with(Instant::now).elapsed() > GRACE {
            self.failed_at.clear();
            self.paused_at = Some(Instant::now());
        }
        self.reasons.insert(address.to_owned(), reason.to_owned()).is_none_or(|old| old != reason)
    }

    /// Returns whether all nodes were tried recently, so that no snapshot should be requested now.
    pub fn is_paused(&self) -> bool {
        self.paused_at.is_some_and(|at| at.elapsed() < PAUSE)
    }

    /// Returns a message that lists the nodes that have failed, with the reasons.
    pub fn describe(&self) -> String {
        format!("no node can provide a snapshot ({})", describe_failures(&self.reasons))
    }
}

/// Lists the nodes that have failed, with the reasons.
pub fn describe_failures(reasons: &BTreeMap<String, String>) -> String {
    let lines = reasons.iter().map(|(address, reason)| format!("{address}: {reason}"));
    lines.collect::<Vec<_>>().join("; ")
}
