//! Submissions: the writes that a client sends to be appended to the log, and their results.

use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;
use resp::Reply;

use super::refusal::Refusal;
use super::tracking::TrackingClients;
use crate::command::apply::PendingCount;

/// The result of applying the commands that one client submitted together.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct SubmissionReplies {
    /// One reply per item (a command or a transaction).
    pub replies: Vec<Reply>,
    /// The replies that are incomplete until a background range deletion has counted the elements
    /// that it deletes. Each is identified by its index in the submission.
    pub pending_counts: Vec<PendingCount>,
    /// The real time at which the entry ran, in ms since the epoch.
    pub time_ms: u64,
}

/// The replies to the writes that a client submitted, or the reason why there are none.
pub type Outcome = Result<SubmissionReplies, Refusal>;

/// Called exactly once with the outcome of the writes that a client submitted.
pub type Respond = Box<dyn FnOnce(Outcome) + Send>;

/// The commands and transactions, called items, that one client wants appended to the log, in
/// order. See `command::batch` for their encoding.
pub struct Submission {
    /// The encoded commands and transactions, concatenated.
    pub items: Bytes,
    /// The number of commands and transactions.
    pub count: u32,
    /// The estimated size of the commands' results, in bytes; see `command::size_estimate`.
    pub charge: usize,
    /// The boot clock time at which the request was completely read.
    pub read_at_us: u64,
    /// Present if these commands are only part of what the client submitted, because the whole
    /// exceeded the work limit of one log entry.
    pub remainder: Option<Box<Remainder>>,
    /// Which of the commands come from clients with CLIENT TRACKING.
    pub tracking_clients: TrackingClients,
    /// Receives the outcome.
    pub respond: Respond,
}

impl std::fmt::Debug for Submission {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Submission({} items, {} bytes)", self.count, self.items.len())
    }
}

/// The unfinished commands of a submission that is split across several log entries. It is attached
/// to the part that is currently being proposed.
pub struct Remainder {
    /// The commands and transactions that have no reply yet, starting with those currently being
    /// proposed.
    pub(super) items: Bytes,
    pub(super) count: u32,
    pub(super) tracking_clients: TrackingClients,
    /// The replies so far. The submission's callback appends the result of the final part.
    pub(super) answers: Arc<Mutex<SubmissionReplies>>,
    pub(super) held_bytes: usize,
}

/// One client's commands in a proposed log entry, waiting for their share of the entry's replies.
pub struct Waiter {
    /// The number of this client's commands and transactions in the log entry.
    pub count: u32,
    /// Present if the commands are part of a larger submission that did not fit in one log entry's
    /// work limit; see [`Submission::remainder`].
    pub remainder: Option<Box<Remainder>>,
    /// The encoded commands. They are kept so that they can be proposed again if the entry reaches
    /// its work limit before executing them.
    pub items: Bytes,
    /// Which of the commands come from clients with CLIENT TRACKING.
    pub tracking_clients: TrackingClients,
    /// Receives the outcome. `None` once an outcome has been delivered.
    pub respond: Option<Respond>,
}

impl Waiter {
    /// Returns whether all commands that the client submitted together are finished, if the log
    /// entry produces `replies` replies for them.
    pub(super) fn is_finished_by(&self, replies: usize) -> bool {
        replies == self.remainder.as_ref().map_or(self.count, |it| it.count) as usize
    }

    /// Delivers the outcome, unless one has been delivered already.
    pub fn answer(&mut self, outcome: Outcome) {
        if let Some(respond) = self.respond.take() {
            respond(outcome);
        }
    }
}
