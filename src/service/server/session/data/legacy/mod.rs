//! The counts of PUBLISH in cluster version 5, which has no subscription table.
//!
//! The master predicts which counts the scripts of a pipeline will need, and logs them as answers that
//! those scripts share. Where the prediction fails, they get the counts of all subscriptions.

use std::collections::BTreeSet;

use bytes::{Bytes, BytesMut};
use resp::Reply;

use super::questions::{Answered, IN_LOG_BYTES_MAX, ROUNDS_MAX, answer, is_about_receivers};
use crate::command::batch;
use crate::command::scripting::questions::{Answers, Question, RECEIVERS, Topic, of_count};
use crate::server::Shared;
use crate::server::clients::mailbox::Kind;
use crate::server::session::context::Context;

/// The size limit for the subscriber counts that the scripts of one submission share.
const SHARED_BYTES_MAX: usize = IN_LOG_BYTES_MAX / 2;
/// How often the returned items of one pipeline may join a batch again.
const RETURNS_MAX: u8 = 4;

/// The prediction for one pipeline.
#[derive(Default)]
pub struct PredictedCounts {
    /// How often the log has returned a script for a count.
    returns: u8,
    is_used: bool,
    submission: Option<Box<SharedCounts>>,
}

impl PredictedCounts {
    /// Appends the counts that `script` will probably need to `items`.
    pub fn supply(&mut self, cx: Context, script: u64, items: &mut BytesMut) {
        self.is_used = !cx.counts_by_table();
        if self.is_used {
            self.submission.get_or_insert_default().supply(cx, script, self.returns, items);
        }
    }

    /// Returns whether the latest script depended on the prediction.
    pub fn is_used(&self) -> bool {
        self.is_used
    }

    pub fn has_failed(&self) -> bool {
        self.returns > 0
    }

    /// Learns from a returned script. Returns whether it may join the next batch.
    pub fn learn(&mut self, shared: &Shared, script: u64, asked: &[Question]) -> bool {
        let rejoins = SharedCounts::learn(shared, script, asked) && self.returns < RETURNS_MAX;
        self.returns += u8::from(rejoins);
        rejoins
    }

    pub fn end_submission(&mut self) {
        self.submission = None;
    }
}

/// Returns the answer to a question, and those that it implies.
pub(super) fn answers_to(cx: Context, question: Question) -> Vec<(Question, Reply)> {
    let Some(Topic::ReceiversByPrefix(prefix)) = Topic::of(&question) else {
        return vec![(question.clone(), answer(cx, &question))];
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
struct SharedCounts {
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
    fn supply(&mut self, cx: Context, script: u64, returns: u8, items: &mut BytesMut) {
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
    fn learn(shared: &Shared, script: u64, asked: &[Question]) -> bool {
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
