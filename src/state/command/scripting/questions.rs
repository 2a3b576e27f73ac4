//! What a script or transaction needs to know about its node. Each node would answer these *questions*
//! differently, so the request gets answers that were fixed before it began.
//!
//! | Question | Answer |
//! |---|---|
//! | A call of `INFO`, `PUBSUB` or `WAIT` | Its reply |
//! | `PUBLISH channel`, `SPUBLISH channel` | The number of receivers |
//! | `SCAN cursor` | The position of a cursor of the node, or null |
//! | `IDLETIME space key`, `FREQ space key` | The reply of that subcommand of `OBJECT` |
//!
//! A question without an answer gets an empty reply, and the script continues, so that one attempt
//! finds as many questions as possible. That attempt is discarded. The session adds the answers and
//! starts another. For a script that writes, the answers are a part of the log item, so all nodes
//! and every replay see the same.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use resp::Reply;

use crate::command::parse::{command_bytes, is};
use crate::command::stored_reply::{of_calls, put_reply, take_reply, to_calls};

/// The most questions that one attempt reports, and the size at which it reports no further one.
/// The next attempt reports the rest.
const UNANSWERED_MAX: usize = 4096;
const UNANSWERED_BYTES_MAX: usize = 1 << 20;

/// The words of a question, beginning with its name.
pub type Question = Vec<Bytes>;

/// The replies to some questions. A clone is cheap.
#[derive(Clone, Debug, Default)]
pub struct Answers(Arc<BTreeMap<Question, Reply>>);

impl Answers {
    /// Adds an answer.
    pub fn insert(&mut self, question: Question, answer: Reply) {
        Arc::make_mut(&mut self.0).insert(question, answer);
    }

    /// Returns each question followed by its answer, as in `stored_reply.rs`.
    pub fn encode(&self) -> Vec<u8> {
        let mut out = Vec::new();
        for (question, answer) in of_calls(self.0.keys()).iter().zip(self.0.values()) {
            put_reply(&mut out, question);
            put_reply(&mut out, answer);
        }
        out
    }

    /// Decodes the result of [`Answers::encode`]. Returns `None` if `bytes` is malformed.
    pub fn decode(mut bytes: Bytes) -> Option<Answers> {
        let mut answers = Answers::default();
        while !bytes.is_empty() {
            let question = to_calls(&[take_reply(&mut bytes)?])?.pop()?;
            answers.insert(question, take_reply(&mut bytes)?);
        }
        Some(answers)
    }

    /// Gives the answers to the scripts that run on this thread until the result is dropped.
    pub fn offer(&self) -> Offer {
        ATTEMPT.set(Some(Attempt { answers: self.clone(), unanswered: BTreeSet::new(), bytes: 0 }));
        Offer(())
    }
}

struct Attempt {
    answers: Answers,
    unanswered: BTreeSet<Question>,
    /// The size of the unanswered questions.
    bytes: usize,
}

thread_local! {
    static ATTEMPT: RefCell<Option<Attempt>> = const { RefCell::new(None) };
}

/// The scope of [`Answers::offer`].
pub struct Offer(());

impl Offer {
    /// Ends the attempt, and returns the questions that had no answer. Unless there are none, the
    /// scripts' results must not be used.
    pub fn finish(self) -> Vec<Question> {
        ATTEMPT.take().map(|attempt| attempt.unanswered.into_iter().collect()).unwrap_or_default()
    }
}

impl Drop for Offer {
    fn drop(&mut self) {
        ATTEMPT.set(None);
    }
}

/// Returns the reply to a script's question, or `None` if no answers are offered.
pub(in crate::command) fn ask(question: &[Bytes]) -> Option<Reply> {
    ATTEMPT.with_borrow_mut(|attempt| {
        let Attempt { answers, unanswered, bytes } = attempt.as_mut()?;
        if let Some(answer) = answers.0.get(question) {
            return Some(answer.clone());
        }
        let has_room = unanswered.len() < UNANSWERED_MAX && *bytes < UNANSWERED_BYTES_MAX;
        if has_room && unanswered.insert(question.to_vec()) {
            *bytes += command_bytes(question);
        }
        Some(empty_answer(question))
    })
}

/// Returns a reply that has the shape of the real one.
fn empty_answer(question: &[Bytes]) -> Reply {
    match question {
        [command, ..] if is(command, "INFO") => Reply::bulk(""),
        // A script that stops publishing when nobody listens would hide its further channels.
        [name, _] if is(name, "PUBLISH") || is(name, "SPUBLISH") => Reply::Integer(1),
        [name, _] if is(name, "SCAN") => Reply::Null,
        [name, ..] if ["IDLETIME", "FREQ", "WAIT"].iter().any(|it| is(name, it)) => {
            Reply::Integer(0)
        }
        [_, subcommand] if is(subcommand, "NUMPAT") => Reply::Integer(0),
        [_, subcommand, names @ ..]
            if is(subcommand, "NUMSUB") || is(subcommand, "SHARDNUMSUB") =>
        {
            let count = |name: &Bytes| [Reply::Bulk(name.clone()), Reply::Integer(0)];
            Reply::Array(names.iter().flat_map(count).collect())
        }
        _ => Reply::Array(Vec::new()),
    }
}

/// Returns the questions that the running log item has asked in vain, if there are any. It must then be
/// rolled back.
pub(in crate::command) fn unanswered() -> Option<Vec<Question>> {
    ATTEMPT.with_borrow(|attempt| {
        let unanswered = &attempt.as_ref()?.unanswered;
        (!unanswered.is_empty()).then(|| unanswered.iter().cloned().collect())
    })
}

/// Returns whether a list of arguments in some Lua code begins with the quoted name of INFO or
/// PUBSUB.
pub fn appear_in(code: &[u8]) -> bool {
    memchr::memchr2_iter(b'(', b'{', code).any(|at| match code[at + 1..].trim_ascii_start() {
        [quote @ (b'\'' | b'"'), rest @ ..] => ["INFO", "PUBSUB"]
            .iter()
            .any(|name| rest.get(name.len()) == Some(quote) && is(&rest[..name.len()], name)),
        _ => false,
    })
}
