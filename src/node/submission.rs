//! A client's writes on their way into the log, and their outcome.

use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;
use resp::Reply;

use super::refusal::Refusal;
use super::tracking::Keepers;
use crate::command::apply::CountedLater;

/// What a submission is answered that was applied.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Answers {
    /// One for each item.
    pub replies: Vec<Reply>,
    /// What some of them lack yet, by the place in the submission.
    pub counted_later: Vec<CountedLater>,
    /// The time of day at which the entry ran, in ms since the epoch.
    pub time_ms: u64,
}

/// What became of a submission: its answers, or why there are none.
pub type Outcome = Result<Answers, Refusal>;

/// Called exactly once.
pub type Respond = Box<dyn FnOnce(Outcome) + Send>;

/// Encoded items (see `command::batch`) that one client wants in the log, in this order.
pub struct Submission {
    /// The items, one after the other.
    pub items: Bytes,
    /// How many.
    pub count: u32,
    /// What their results may come to, in bytes, see `command::size_estimate`.
    pub charge: usize,
    /// When the request was read whole, by the boot clock.
    pub read_at_us: u64,
    /// Present if these items are a piece of a submission that was deferred.
    pub remainder: Option<Box<Remainder>>,
    /// Who keeps values of their own.
    pub keepers: Keepers,
    /// Takes the outcome.
    pub respond: Respond,
}

impl std::fmt::Debug for Submission {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Submission({} items, {} bytes)", self.count, self.items.len())
    }
}

/// What is left of a submission that needs several entries. It travels with the piece that is being proposed.
pub struct Remainder {
    /// The items without a reply, which begin with that piece.
    pub(super) items: Bytes,
    pub(super) count: u32,
    pub(super) keepers: Keepers,
    /// The replies so far. The submission's callback adds the last outcome to them.
    pub(super) answers: Arc<Mutex<Answers>>,
    pub(super) held_bytes: usize,
}

/// Who waits for a part of an entry's replies.
pub struct Waiter {
    /// How many of the replies.
    pub count: u32,
    /// See [`Submission::remainder`].
    pub remainder: Option<Box<Remainder>>,
    /// The encoded items, in case some of them are deferred.
    pub items: Bytes,
    /// Who of them keep values of their own.
    pub keepers: Keepers,
    /// `None`: it has been answered already, or nobody asked.
    pub respond: Option<Respond>,
}

impl Waiter {
    /// Whether the waiter's submission is finished once this many of its items have a reply in this entry.
    pub(super) fn is_finished_by(&self, replies: usize) -> bool {
        replies == self.remainder.as_ref().map_or(self.count, |it| it.count) as usize
    }

    /// Answers, unless that has happened.
    pub fn answer(&mut self, outcome: Outcome) {
        if let Some(respond) = self.respond.take() {
            respond(outcome);
        }
    }
}
