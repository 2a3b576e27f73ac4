//! Proposes again the commands that did not fit in their entry's budget (see `command/apply.rs`).
//!
//! The deferred items are always the end of a submission, and a connection has one submission at a time, so its
//! commands stay in order. The client gets all replies together, once the rest has an outcome.

use resp::Reply;

use super::environment::{Answers, Outcome, Submission, Waiter};
use super::refusal::Refusal;
use crate::command::apply::CountedLater;
use crate::command::batch::Items;
use crate::command::limits::limit_error;
use crate::planted::{Bug, plants};

/// The replies of one submission that may wait for its rest. They cannot leave one by one, so a short pipeline of
/// commands with large replies would otherwise take any amount of memory.
const HELD_BYTES_MAX: usize = 512 << 20;

/// Returns the submission for the waiter's items after those that `done` answers, or `None` if the client has its
/// answer. The driver sets its time.
pub(super) fn remainder(mut waiter: Waiter, done: Answers) -> Option<Submission> {
    let mut respond = waiter.respond.take()?;
    let applied = done.replies.len() as u32;
    let count = waiter.count - applied;
    let held_bytes =
        waiter.held_bytes + done.replies.iter().map(Reply::memory_bytes).sum::<usize>();
    if held_bytes > HELD_BYTES_MAX {
        let cause =
            "the replies to a run of pipelined writes may hold 512 MiB (send fewer at once)";
        let replies = vec![limit_error(cause); count as usize];
        let rest = Answers { replies, time_ms: done.time_ms, ..Answers::default() };
        respond(Ok(joined(done, count, Ok(rest))));
        return None;
    }
    let items = Items::new(waiter.items, waiter.count).skip(applied);
    let items = items.expect("the entry that held these items was decoded");
    if plants(Bug::DeferredAndRefused) && applied == 0 {
        std::mem::replace(&mut respond, Box::new(drop))(Err(Refusal::TryAgain("deferred")));
    }
    Some(Submission {
        items,
        count,
        charge: 0,
        read_at_us: 0,
        held_bytes,
        keepers: waiter.keepers.without_first(applied),
        respond: match applied {
            0 => respond,
            _ => Box::new(move |rest| respond(Ok(joined(done, count, rest)))),
        },
    })
}

/// Appends the outcome of `count` deferred items to the answers of the items before them.
fn joined(mut answers: Answers, count: u32, rest: Outcome) -> Answers {
    let applied = answers.replies.len();
    let error = match rest {
        Ok(rest) => {
            let moved = |later: CountedLater| CountedLater { item: later.item + applied, ..later };
            answers.counted_later.extend(rest.counted_later.into_iter().map(moved));
            answers.replies.extend(rest.replies);
            answers.time_ms = rest.time_ms;
            return answers;
        }
        Err(Refusal::Uncertain) => {
            "UNCERTAIN outcome unknown: leadership was lost before the write was committed"
        }
        Err(_) => "TRYAGAIN the master stopped accepting writes in the middle of this pipeline",
    };
    answers.replies.resize(applied + count as usize, Reply::error(error));
    answers
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refusal_of_the_rest_keeps_the_replies_before_it_and_says_what_is_known() {
        let done = || Answers { replies: vec![Reply::OK], ..Answers::default() };
        let moved = Refusal::Moved { address: "host:1".to_owned() };
        for (refusal, code) in [(Refusal::Uncertain, "UNCERTAIN "), (moved, "TRYAGAIN ")] {
            let replies = joined(done(), 2, Err(refusal)).replies;
            let is_refused =
                |reply: &Reply| matches!(reply, Reply::Error(it) if it.starts_with(code));
            assert_eq!(replies.iter().map(is_refused).collect::<Vec<_>>(), [false, true, true]);
        }
    }
}
