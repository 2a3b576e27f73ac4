//! The functions of commands, and what they return.

use bytes::Bytes;
use resp::Reply;

use super::limits::read_exceeded;
use crate::keyspace::{Allowance, Exceeded, Keyspace, ReadError, View};
use crate::store::StoreError;

/// Runs a read.
pub type Read = fn(&View, &[Bytes]) -> Result<Reply, StoreError>;
/// Refuses a write that is malformed, before it enters the log. Looks at the arguments only.
pub type Check = fn(&[Bytes]) -> Result<(), Reply>;
/// Runs a write from the log.
pub type Apply = fn(&mut Keyspace, &[Bytes]) -> Result<Reply, StoreError>;

/// What a write would answer if it changed nothing, as its view shows; `None`: it may change something. Then it
/// need not enter the log.
pub type Idle = fn(&View, &[Bytes]) -> Result<Option<Reply>, Failure>;

/// A reply, or why there is none.
pub type Outcome = Result<Reply, Failure>;

/// Why a command has no ordinary reply.
#[derive(Debug)]
pub enum Failure {
    /// The command was refused with this error and has changed nothing; the same on every node.
    Refused(Reply),
    /// The store cannot answer: the node stops.
    Store(StoreError),
    /// A read costs more than its view allows.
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

/// First word of the error of an assertion that does not hold.
pub const ASSERT_FAILED: &str = "ASSERTFAILED";

/// The reply to a PUBLISH that runs from the log. Subscriptions are not replicated, so the receivers
/// cannot be counted there.
pub(super) const NOT_COUNTED: Reply = Reply::Integer(0);

/// The error for a command that panicked, or that failed after it had changed something.
pub(super) const HALF_DONE: &str =
    "ERR internal error: the command failed partway and was rolled back; please report this bug";

/// Returns the reply to a HELP subcommand: one simple string for each line.
pub fn help_reply(lines: &[&'static str]) -> Reply {
    Reply::Array(lines.iter().map(|line| Reply::Simple((*line).into())).collect())
}

/// Turns a refusal into the reply it is.
pub fn settle(outcome: Outcome) -> Result<Reply, StoreError> {
    match outcome {
        Ok(reply) | Err(Failure::Refused(reply)) => Ok(reply),
        Err(Failure::Store(error)) => Err(error),
        Err(Failure::Exceeded(what)) => Ok(read_exceeded(what)),
    }
}

/// Runs a read and takes what its reply costs off what its view allows.
pub fn run_read(read: Read, view: &View, args: &[Bytes]) -> Result<Reply, StoreError> {
    let before = view.left();
    within_allowance(read(view, args)?, view, before)
}

/// Takes a reply off what its view allowed before; the error for that if it is too large.
pub fn within_allowance(reply: Reply, view: &View, before: Allowance) -> Result<Reply, StoreError> {
    match view.settle(before.reply_bytes, reply.memory_bytes()) {
        Err(ReadError::Exceeded(what)) => Ok(read_exceeded(what)),
        Err(ReadError::Store(error)) => Err(error),
        Ok(()) => Ok(reply),
    }
}
