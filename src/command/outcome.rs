//! The signatures of command handlers, and their result types.

use bytes::Bytes;
use resp::Reply;

use super::limits::read_exceeded;
use crate::keyspace::{Exceeded, Keyspace, ReadError, ReadQuota, View};
use crate::store::StoreError;

/// The handler of a read command.
pub type Read = fn(&View, &[Bytes]) -> Result<Reply, StoreError>;
/// Validates the arguments of a write before it enters the log.
pub type Check = fn(&[Bytes]) -> Result<(), Reply>;
/// The handler of a write command. Every node runs it when applying the command's log entry.
pub type Apply = fn(&mut Keyspace, &[Bytes]) -> Result<Reply, StoreError>;

/// Tries a write command on a read-only view of the keyspace. Returns the reply if the command
/// would change nothing, in which case it need not enter the log. Returns `None` if it may change
/// something.
pub type DryRun = fn(&View, &[Bytes]) -> Result<Option<Reply>, Failure>;

/// The result of a command handler.
pub type Outcome = Result<Reply, Failure>;

/// The reason why a handler returned early.
#[derive(Debug)]
pub enum Failure {
    /// The command failed with this error and changed nothing. Every node gets the same error.
    Refused(Reply),
    /// The store failed, which stops the node.
    Store(StoreError),
    /// A read examined too much data or produced too large a reply.
    Exceeded(Exceeded),
}

impl From<Reply> for Failure {
    fn from(reply: Reply) -> Self {
        Failure::Refused(reply)
    }
}

impl From<StoreError> for Failure {
    fn from(error: StoreError) -> Self {
        Failure::Store(error)
    }
}

impl From<ReadError> for Failure {
    fn from(error: ReadError) -> Self {
        match error {
            ReadError::Store(error) => Failure::Store(error),
            ReadError::Exceeded(what) => Failure::Exceeded(what),
        }
    }
}

/// The first word of a failed assertion's error.
pub const ASSERT_FAILED: &str = "ASSERTFAILED";

/// The reply to a PUBLISH that is applied from the log. Subscriptions are not replicated, so the
/// number of receivers is unknown and is reported as 0.
pub(super) const NOT_COUNTED: Reply = Reply::Integer(0);

/// The error for a command that panicked, or that failed after it had changed something.
pub(super) const FAILED_AFTER_CHANGE: &str =
    "ERR internal error: the command failed partway and was rolled back; please report this bug";

/// Returns the reply to a HELP subcommand: one simple string for each line.
pub fn help_reply(lines: &[&'static str]) -> Reply {
    Reply::Array(lines.iter().map(|line| Reply::Simple((*line).into())).collect())
}

/// Converts a handler's result to a reply. Only a store failure remains an error.
pub fn settle(outcome: Outcome) -> Result<Reply, StoreError> {
    match outcome {
        Ok(reply) | Err(Failure::Refused(reply)) => Ok(reply),
        Err(Failure::Store(error)) => Err(error),
        Err(Failure::Exceeded(what)) => Ok(read_exceeded(what)),
    }
}

/// Runs a read command, and counts its reply against the view's limit on reply bytes.
pub fn run_read(read: Read, view: &View, args: &[Bytes]) -> Result<Reply, StoreError> {
    let before = view.left();
    within_quota(read(view, args)?, view, before)
}

/// Charges the actual size of `reply` against `before`, the quota that `view` had left before the
/// read. Returns the reply, or a limit error if the reply is too large.
pub fn within_quota(reply: Reply, view: &View, before: ReadQuota) -> Result<Reply, StoreError> {
    match view.settle(before.reply_bytes, reply.memory_bytes()) {
        Err(ReadError::Exceeded(what)) => Ok(read_exceeded(what)),
        Err(ReadError::Store(error)) => Err(error),
        Ok(()) => Ok(reply),
    }
}
