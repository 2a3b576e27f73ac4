//! Answers the questions of scripts and of OBJECT; see [`crate::command::scripting::questions`].
//!
//! A request that lacks an answer runs again. If it is in the log, it is proposed again, and no
//! other write of its client may overtake it. So it must be alone in its submission. A script that is
//! not known to ask shares a submission, and the log returns it if it asks after all.
//!
//! The count of a PUBLISH does not depend on the client's earlier writes. So the scripts of a pipeline
//! share the counts that they have needed recently ([`SharedCounts`]), and need not be alone. Where
//! those do not predict their questions, they get the counts of all subscriptions.

use std::collections::BTreeSet;

use bytes::{Bytes, BytesMut};
use resp::Reply;

use super::Reader;
use super::reader::{NoResult, Observed, ReadAt};
use crate::command::admission::{Admitted, NodePolicy};
use crate::command::batch;
use crate::command::limits::limit_reply;
use crate::command::parse::{command_bytes, integer, is};
use crate::command::scripting::code_of;
use crate::command::scripting::questions::{Answers, Question, RECEIVERS, appear_in, of_count};
use crate::command::spec::{Behaviour, Spec};
use crate::keyspace::{ChannelMessage, V5, View};
use crate::server::Shared;
use crate::server::clients::mailbox::Kind;
use crate::server::scripts::hash;
use crate::server::session::commands::{self, subscribe};
use crate::server::session::context::{Context, Wait};
use crate::server::session::parked::wait;
use crate::server::session::pipeline::Pipeline;

/// How often answers are added for one request.
const ROUNDS_MAX: u32 = 16;
/// The most memory of the questions and answers of a request that runs on a view.
const ON_VIEW_BYTES_MAX: usize = 64 << 20;
/// The same for a request in the log, which has no room for much more than the largest command.
const IN_LOG_BYTES_MAX: usize = 1 << 20;
/// The same for the counts of a pipeline.
const SHARED_BYTES_MAX: usize = IN_LOG_BYTES_MAX / 2;

/// The answers that the scripts of one request have needed so far.
#[derive(Default)]
struct Answered {
    answers: Answers,
    bytes: usize,
    rounds: u32,
}

impl Answered {
    fn add(
        &mut self,
        cx: Context,
        questions: Vec<Question>,
        bytes_max: usize,
    ) -> Result<(), Reply> {
        self.rounds += 1;
        if self.rounds > ROUNDS_MAX {
            return Err(limit_reply(format!(
                "the script asked its node with new arguments in each of {ROUNDS_MAX} attempts, by \
                 INFO, PUBSUB, OBJECT or the count of PUBLISH (do not derive them from the time, or each from the previous reply)"
            )));
        }
        for (question, answer) in questions.into_iter().flat_map(|it| answers_to(cx, it)) {
            self.bytes += command_bytes(&question) + answer.memory_bytes();
            if self.bytes > bytes_max {
                return Err(limit_reply(format!(
                    "the replies of INFO, PUBSUB, OBJECT and PUBLISH to this script may hold {} MiB",
                    bytes_max >> 20
                )));
            }
            self.answers.insert(question, answer);
        }
        Ok(())
    }
}

/// Returns the answer to a question, and those that it implies.
fn answers_to(cx: Context, question: Question) -> Vec<(Question, Reply)> {
    let prefix = match &question[..] {
        [name, prefix] if name == RECEIVERS => prefix,
        _ => return vec![(question.clone(), answer(cx, &question))],
    };
    let Some(subscribed) = cx.shared.pubsub.subscriptions_for(prefix) else {
        return vec![(question, Reply::Null)];
    };
    let (mut answers, mut patterns) = (Vec::new(), Vec::new());
    for (kind, name, count) in subscribed {
        if kind == Kind::Pattern {
            patterns.extend([Reply::Bulk(name), Reply::Integer(count as i64)]);
        } else {
            let asked = of_count(kind == Kind::ShardChannel, name);
            answers.push((asked.clone(), answer(cx, &asked)));
        }
    }
    answers.push((question, Reply::Array(patterns)));
    answers
}

fn answer(cx: Context, question: &Question) -> Reply {
    let number = |word: &Bytes| integer(word).unwrap_or(0) as u64;
    let count = |count: u64| Reply::Integer(count as i64);
    match &question[..] {
        [name, sections @ ..] if is(name, "INFO") => commands::info(cx, sections),
        [name, ..] if is(name, "WAIT") => {
            wait::in_script(cx, question).unwrap_or_else(|error| error)
        }
        [name, channel] if is(name, "PUBLISH") || is(name, "SPUBLISH") => {
            let message = ChannelMessage::new(is(name, "SPUBLISH"), channel, &[]);
            count(cx.shared.pubsub.count_receivers(&message))
        }
        [name, cursor] if is(name, "SCAN") => {
            cx.shared.cursors.lock().find(number(cursor)).map_or(Reply::Null, Reply::Bulk)
        }
        [name, space, key] if is(name, "IDLETIME") || is(name, "FREQ") => {
            let (space, now_ms) = (number(space) as u32, cx.backend.stamp_ms());
            count(cx.shared.eviction.get().map_or(0, |eviction| match is(name, "FREQ") {
                true => eviction.frequency(space, key, now_ms),
                false => eviction.idle_ms(space, key, now_ms) / 1000,
            }))
        }
        _ => subscribe::pubsub(cx.shared.pubsub.subscriptions(), question),
    }
}

/// What may ask questions in a request.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Asker {
    None,
    Command,
    Script,
}

impl Asker {
    #[inline]
    pub fn of(spec: &Spec) -> Asker {
        match () {
            () if spec.runs_lua() => Asker::Script,
            () if spec.does(Behaviour::ReportsUse) => Asker::Command,
            () => Asker::None,
        }
    }
}

/// Works like [`Reader::view`], but repeats `read` until `asker` has all its answers.
pub fn view<T>(
    reader: &mut Reader,
    cx: Context,
    asker: Asker,
    read: &mut ReadAt<T>,
) -> Result<T, NoResult> {
    reader.has_scripts = asker == Asker::Script;
    if asker == Asker::None {
        return reader.view(cx, read);
    }
    let mut answered = Answered::default();
    loop {
        let attempt = reader.view(cx, &mut |rows, now_ms, quota| {
            let offer = answered.answers.offer();
            let (value, observed) = read(rows, now_ms, quota)?;
            let questions = offer.finish();
            Ok(match questions.is_empty() {
                true => (Ok(value), observed),
                false => (Err(questions), Observed::default()),
            })
        })?;
        match attempt {
            Ok(value) => return Ok(value),
            Err(questions) => {
                let questions = answered.answers.widen(questions);
                answered.add(cx, questions, ON_VIEW_BYTES_MAX).map_err(NoResult::OverLimit)?;
            }
        }
    }
}

/// Returns whether a question is about the receivers of a message.
fn is_about_receivers(question: &Question) -> bool {
    ["PUBLISH", "SPUBLISH", RECEIVERS].iter().any(|name| question[0] == name)
}

/// Appends the counts of all subscriptions to `items`. Returns false instead if they are too many.
fn supply_all_counts(cx: Context, items: &mut BytesMut) -> bool {
    let all = answers_to(cx, vec![RECEIVERS.into(), Bytes::new()]);
    if matches!(all[..], [(_, Reply::Null)]) {
        return false;
    }
    let mut answers = Answers::default();
    all.into_iter().for_each(|(question, answer)| answers.insert(question, answer));
    batch::encode_answers(items, &answers);
    true
}

/// The counts of receivers that the scripts of one submission share.
#[derive(Default)]
pub struct SharedCounts {
    /// The hashes of the scripts whose recent questions are answered.
    scripts: BTreeSet<u64>,
    /// Those questions.
    questions: BTreeSet<Question>,
    answered: Answered,
    /// Whether the submission has the counts of all subscriptions, once that has been tried.
    has_all: Option<bool>,
}

impl SharedCounts {
    /// Appends all counts to `items`, if `script` is new in the submission and will probably ask. A
    /// script whose counts find no room is returned. `returns` says how often the log has returned a
    /// script of this pipeline for a count.
    pub fn supply(&mut self, cx: Context, script: u64, returns: u8, items: &mut BytesMut) {
        if self.has_all == Some(true)
            || items.len() > IN_LOG_BYTES_MAX - SHARED_BYTES_MAX
            || !self.scripts.insert(script)
        {
            return;
        }
        let mut recent = cx.shared.scripts.questions.questions(script, cx.now_us());
        recent.retain(is_about_receivers);
        // All counts may be large, so a pipeline that repeats one script first tries that script's own.
        let is_unpredictable = returns > 1 || returns == 1 && recent.is_empty();
        if (is_unpredictable || self.answered.rounds >= ROUNDS_MAX)
            && *self.has_all.get_or_insert_with(|| supply_all_counts(cx, items))
        {
            return;
        }
        recent.retain(|question| self.questions.insert(question.clone()));
        if !recent.is_empty() && self.answered.add(cx, recent, SHARED_BYTES_MAX).is_ok() {
            batch::encode_answers(items, &self.answered.answers);
        }
    }

    /// Remembers the questions for which `script` was returned, if a pipeline can share their answers.
    /// Returns whether it can.
    pub fn learn(shared: &Shared, script: u64, asked: &[Question]) -> bool {
        if !asked.iter().all(is_about_receivers) {
            return false;
        }
        let (known, now_us) = (&shared.scripts.questions, shared.clock.now_us());
        let (mut recent, mut earlier) = (known.questions(script, now_us), Answers::default());
        recent.iter().for_each(|question| earlier.insert(question.clone(), Reply::Null));
        // Another session may have asked the same meanwhile.
        let new = asked.iter().filter(|it| !recent.contains(it)).cloned().collect();
        recent.extend(earlier.widen(new));
        known.remember(script, now_us, &recent);
        true
    }
}

/// The answers for a request that is alone in its submission.
pub struct Inquiry {
    /// The hash of the request's first script.
    script: Option<u64>,
    answered: Answered,
    /// The length of the answers at the front of the submission.
    mark_bytes: usize,
    /// The questions for which the last attempt was rolled back.
    pub unanswered: Option<Vec<Question>>,
}

impl Inquiry {
    /// Returns an inquiry if any of `calls` can ask.
    pub fn of<'a>(calls: impl Iterator<Item = Admitted<'a>>) -> Option<Inquiry> {
        let mut askers = calls.filter(|call| Asker::of(call.spec()) != Asker::None).peekable();
        askers.peek()?;
        let script = askers.find(|call| call.spec().runs_lua()).map(|call| hash(&call.args()[1]));
        Some(Inquiry::new(script))
    }

    fn new(script: Option<u64>) -> Inquiry {
        Inquiry { script, answered: Answered::default(), mark_bytes: 0, unanswered: None }
    }

    pub fn has_scripts(&self) -> bool {
        self.script.is_some()
    }

    /// Decides how the scripts among `calls` get their answers in the log. The request gets an inquiry,
    /// after the client's earlier writes, if a script may ask, if it would be alone anyway, or if the
    /// session could not handle it again.
    #[inline]
    pub fn prepare<'a>(
        cx: Context,
        pipeline: &mut Pipeline,
        calls: impl Iterator<Item = Admitted<'a>>,
        is_last_request: bool,
        can_rewind: impl Fn() -> bool,
    ) -> Result<(), Wait> {
        let (mut first, mut follows_load) = (None, false);
        let mut is_needed = is_last_request && pipeline.is_empty();
        for call in calls {
            follows_load |= call.spec().does(Behaviour::LoadsFunctions);
            if call.spec().runs_lua() {
                let script = hash(&call.args()[1]);
                first.get_or_insert(script);
                is_needed = is_needed || follows_load || may_ask(cx, call, script);
            }
        }
        pipeline.next_inquiry = None;
        pipeline.returnable_script = first.filter(|_| !is_needed && cx.has_cluster_version(V5));
        is_needed |=
            pipeline.returnable_script.is_some() && !(pipeline.rewind.may_return() && can_rewind());
        if first.is_some() && is_needed {
            pipeline.require_empty()?;
            pipeline.next_inquiry = Some(Inquiry::new(first));
        }
        Ok(())
    }

    /// Begins the submission with the answers to the script's recent questions, which usually saves
    /// a round of consensus.
    pub fn begin(&mut self, cx: Context, items: &mut BytesMut) {
        let recent = self.script.map(|it| cx.shared.scripts.questions.questions(it, cx.now_us()));
        if self.answered.add(cx, recent.unwrap_or_default(), IN_LOG_BYTES_MAX / 2).is_err() {
            self.answered = Answered::default();
        }
        self.encode(items);
    }

    /// Returns the submission `items` with the answers to `questions` added, or the error for the
    /// client.
    pub fn extend(
        &mut self,
        cx: Context,
        questions: Vec<Question>,
        items: &[u8],
    ) -> Result<Bytes, Reply> {
        let questions = self.answered.answers.widen(questions);
        if let Some(script) = self.script {
            let (known, now_us) = (&cx.shared.scripts.questions, cx.now_us());
            known.remember(script, now_us, &questions);
            if !questions.iter().all(is_about_receivers) {
                known.mark_asking(script, now_us);
            }
        }
        self.answered.add(cx, questions, IN_LOG_BYTES_MAX)?;
        let (item, mut extended) = (&items[self.mark_bytes..], BytesMut::new());
        self.encode(&mut extended);
        extended.extend_from_slice(item);
        Ok(extended.freeze())
    }

    fn encode(&mut self, items: &mut BytesMut) {
        assert!(items.is_empty(), "a request with answers is not alone");
        batch::encode_answers(items, &self.answered.answers);
        self.mark_bytes = items.len();
    }
}

fn may_ask(cx: Context, call: Admitted, script: u64) -> bool {
    let inspect = || {
        let mut code = None;
        // A store error is ignored here, because running the script will hit the same error.
        let _ = cx.backend.with_rows(&mut |rows| {
            let view = View::open(rows, 0, 0, 0).ok();
            code = view.and_then(|view| code_of(&view, call.spec(), call.args()).ok()?);
        });
        code.map(|code| appear_in(&code))
    };
    let known = &cx.shared.scripts.questions;
    match call.spec().does(Behaviour::RunsFunction) {
        true => known.function_may_ask(script, cx.now_us(), inspect),
        false => known.may_ask(script, cx.now_us(), inspect),
    }
}
