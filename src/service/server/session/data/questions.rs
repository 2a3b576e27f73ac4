//! Answers the calls of INFO and PUBSUB that scripts make; see
//! [`crate::command::scripting::questions`].
//!
//! A script that lacks an answer runs again. If it is in the log, it is proposed again, and no
//! other write of its client may overtake it. So it must be alone in its submission.

use bytes::{Bytes, BytesMut};
use resp::Reply;

use super::Reader;
use super::reader::{NoResult, Observed, ReadAt};
use crate::command::admission::Admitted;
use crate::command::batch;
use crate::command::limits::limit_reply;
use crate::command::parse::{command_bytes, is};
use crate::command::scripting::code_of;
use crate::command::scripting::questions::{Answers, Question, appear_in};
use crate::command::spec::Behaviour;
use crate::keyspace::View;
use crate::server::scripts::hash;
use crate::server::session::commands::{self, subscribe};
use crate::server::session::context::{Context, Wait};
use crate::server::session::pipeline::Pipeline;

/// How often answers are added for one request.
const ROUNDS_MAX: u32 = 16;
/// The most memory of the questions and answers of a request that runs on a view.
const ON_VIEW_BYTES_MAX: usize = 64 << 20;
/// The same for a request in the log, which has no room for much more than the largest command.
const IN_LOG_BYTES_MAX: usize = 1 << 20;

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
                "the script called INFO or PUBSUB with new arguments in each of {ROUNDS_MAX} \
                 attempts (do not derive them from the time, or each from the previous reply)"
            )));
        }
        for question in questions {
            let answer = match is(&question[0], "INFO") {
                true => commands::info(cx, &question[1..]),
                false => subscribe::pubsub(cx.shared.pubsub.subscriptions(), &question),
            };
            self.bytes += command_bytes(&question) + answer.memory_bytes();
            if self.bytes > bytes_max {
                return Err(limit_reply(format!(
                    "the replies of INFO and PUBSUB to this script may hold {} MiB",
                    bytes_max >> 20
                )));
            }
            self.answers.insert(question, answer);
        }
        Ok(())
    }
}

/// Works like [`Reader::view`]. If `has_scripts` is set, `read` is repeated until its scripts have
/// all their answers.
pub fn view<T>(
    reader: &mut Reader,
    cx: Context,
    has_scripts: bool,
    read: &mut ReadAt<T>,
) -> Result<T, NoResult> {
    reader.has_scripts = has_scripts;
    if !has_scripts {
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
                answered.add(cx, questions, ON_VIEW_BYTES_MAX).map_err(NoResult::OverLimit)?;
            }
        }
    }
}

/// The answers for a request with scripts that is alone in its submission.
pub struct Inquiry {
    /// The hash of the request's first script.
    script: u64,
    answered: Answered,
    /// The length of the answers at the front of the submission.
    mark_bytes: usize,
    /// The questions for which the last attempt was rolled back.
    pub unanswered: Option<Vec<Question>>,
}

impl Inquiry {
    /// Returns an inquiry if `calls` hold a script that may ask, or any script whose request would be
    /// alone anyway. It first waits for the client's earlier writes.
    pub fn prepare<'a>(
        cx: Context,
        pipeline: &Pipeline,
        calls: impl Iterator<Item = Admitted<'a>>,
        is_last_request: bool,
    ) -> Result<Option<Inquiry>, Wait> {
        let (mut first, mut follows_load) = (None, false);
        let mut is_needed = is_last_request && pipeline.is_empty();
        for call in calls {
            follows_load |= call.spec().does(Behaviour::LoadsFunctions);
            if call.spec().runs_lua() {
                first.get_or_insert(call);
                is_needed = is_needed || follows_load || may_ask(cx, call);
            }
        }
        let Some(first) = first.filter(|_| is_needed) else { return Ok(None) };
        pipeline.require_empty()?;
        let (script, answered) = (hash(&first.args()[1]), Answered::default());
        Ok(Some(Inquiry { script, answered, mark_bytes: 0, unanswered: None }))
    }

    /// Begins the submission with the answers to the script's recent questions, which usually saves
    /// a round of consensus.
    pub fn begin(&mut self, cx: Context, items: &mut BytesMut) {
        let recent = cx.shared.scripts.questions.questions(self.script, cx.now_us());
        if self.answered.add(cx, recent, IN_LOG_BYTES_MAX / 2).is_err() {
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
        cx.shared.scripts.questions.remember(self.script, cx.now_us(), &questions);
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

fn may_ask(cx: Context, call: Admitted) -> bool {
    let inspect = || {
        let mut code = None;
        // A store error is ignored here, because running the script will hit the same error.
        let _ = cx.backend.with_rows(&mut |rows| {
            let view = View::open(rows, 0, 0, 0).ok();
            code = view.and_then(|view| code_of(&view, call.spec(), call.args()).ok()?);
        });
        code.map(|code| appear_in(&code))
    };
    let (known, script) = (&cx.shared.scripts.questions, hash(&call.args()[1]));
    match call.spec().does(Behaviour::RunsFunction) {
        true => known.function_may_ask(script, cx.now_us(), inspect),
        false => known.may_ask(script, cx.now_us(), inspect),
    }
}
