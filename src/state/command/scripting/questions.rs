//! What a script or transaction needs to know about its node. Each node would answer these *questions*
//! differently, so the request gets answers that were fixed before it began.
//!
//! | Question | Answer |
//! |---|---|
//! | A call of `INFO`, `PUBSUB` or `WAIT` | Its reply |
//! | `PUBLISH channel`, `SPUBLISH channel` | The number of receivers |
//! | `RECEIVERS prefix` | Each pattern and its subscribers, or null if there are too many subscriptions. Unless it is null, the counts of all subscribed channels with the prefix are answered too. |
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

use crate::command::glob::matches_channel;
use crate::command::parse::{command_bytes, is};
use crate::command::stored_reply::{of_calls, put_reply, take_reply, to_calls};

/// The most questions that one attempt reports, and the size at which it reports no further one.
/// The next attempt reports the rest.
const UNANSWERED_MAX: usize = 4096;
const UNANSWERED_BYTES_MAX: usize = 1 << 20;

/// The words of a question, beginning with its name.
pub type Question = Vec<Bytes>;

/// The name of the question about all channels with a prefix.
pub const RECEIVERS: &str = "RECEIVERS";

/// Returns the question about the receivers of one channel.
pub fn of_count(is_sharded: bool, channel: Bytes) -> Question {
    vec![if is_sharded { "SPUBLISH" } else { "PUBLISH" }.into(), channel]
}

/// Returns the channel or prefix that a question is about.
fn channel_of(question: &[Bytes]) -> Option<&Bytes> {
    match question {
        [name, channel] if ["PUBLISH", "SPUBLISH", RECEIVERS].iter().any(|it| name == it) => {
            Some(channel)
        }
        _ => None,
    }
}

/// The replies to some questions. A clone is cheap.
#[derive(Clone, Debug, Default)]
pub struct Answers(Arc<BTreeMap<Question, Reply>>);

impl Answers {
    /// Adds an answer.
    pub fn insert(&mut self, question: Question, answer: Reply) {
        Arc::make_mut(&mut self.0).insert(question, answer);
    }

    /// Replaces questions about single channels by one about their common prefix, if they are many or
    /// follow earlier ones. A script that derives its channel from an id would otherwise ask about a new
    /// one in each attempt.
    pub fn widen(&self, mut questions: Vec<Question>) -> Vec<Question> {
        const SINGLE_MAX: usize = 64;
        let asked: Vec<&Bytes> = questions.iter().filter_map(|it| channel_of(it)).collect();
        let mut earlier = self.0.keys().filter_map(|it| channel_of(it)).peekable();
        let Some(first) =
            asked.first().filter(|_| earlier.peek().is_some() || asked.len() > SINGLE_MAX)
        else {
            return questions;
        };
        let shared =
            |other: &Bytes| first.iter().zip(other).take_while(|(one, other)| one == other).count();
        // A channel with a fixed name, which the script uses too, must not shorten the prefix.
        let with_earlier = earlier.map(shared).max();
        let length = asked.iter().copied().map(shared).chain(with_earlier).min().unwrap_or(0);
        let end = first[..length].iter().rposition(|byte| !byte.is_ascii_digit() && *byte != b'-');
        let wide = vec![RECEIVERS.into(), first.slice(..end.map_or(0, |at| at + 1))];
        if !self.0.contains_key(&wide) {
            questions.retain(|it| channel_of(it).is_none());
            questions.push(wide);
        }
        questions
    }

    /// Derives the count of a channel without subscribers of its own from an answer about its prefix.
    fn implied_count(&self, question: &[Bytes]) -> Option<Reply> {
        let channel = channel_of(question)?;
        let wide = self.0.range(vec![RECEIVERS.into()]..).take_while(|(it, _)| it[0] == RECEIVERS);
        let mut covering =
            wide.filter(|(it, _)| it.get(1).is_some_and(|it| channel.starts_with(it)));
        let patterns = covering
            .find_map(|(_, it)| if let Reply::Array(all) = it { Some(all) } else { None })?;
        let count = |pair: &[Reply]| match pair {
            [Reply::Bulk(pattern), Reply::Integer(count)] if matches_channel(pattern, channel) => {
                *count
            }
            _ => 0,
        };
        let patterns = patterns.chunks(2).filter(|_| question[0] == "PUBLISH");
        Some(Reply::Integer(patterns.map(count).fold(0, i64::saturating_add)))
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
        if let Some(answer) =
            answers.0.get(question).cloned().or_else(|| answers.implied_count(question))
        {
            return Some(answer);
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
