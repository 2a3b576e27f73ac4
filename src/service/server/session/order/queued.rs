//! The way of a submission from its session to the log, in the order of arrival.
//!
//! 1. It waits for the earlier requests with its keys that are not submitted yet.
//! 2. It waits for its phase, if clients are blocked on its keys. That comes last, because the writes of
//!    other phases would wait for whatever came later.
//! 3. It enters the log. If an earlier write to one of its keys is still there, it has a guard.
//! 4. If the guard fails, it takes its old place again and begins anew. If some of its items go back to
//!    the session, the place goes with them.
//!
//! Invariant: from its arrival to its outcome, a submission has a place with its marks, or is counted as
//! unapplied. It gets the one before it gives up the other.

use std::sync::{Arc, Weak};

use parking_lot::Mutex;

use super::names::Names;
use crate::command::apply::{Ending, ItemOutcome, NotRun};
use crate::command::batch::Guard;
use crate::command::limits::limit_reply;
use crate::node::{Outcome, Respond};
use crate::planted::{Bug, clear_if_planted, skip_if_planted};
use crate::server::blocking::order::{Mark, Order, Place};
use crate::server::blocking::phases::{Access, Permit, PhaseScheduler};
use crate::server::blocking::unapplied::NO_OP;
use crate::server::{ClientSubmission, Shared};

/// The log, as a [`QueuedSubmission`] needs it.
pub trait Log: Send + Sync {
    /// Queues a submission without blocking. `is_urgent` says that others wait for it, or that it may
    /// come from another thread than its session's.
    fn propose(&self, submission: ClientSubmission, is_urgent: bool, respond: Respond);

    /// Returns the index of the last applied entry.
    fn applied(&self) -> u64;
}

/// Where a submission leaves its names and its place if its session must handle some items again.
pub(super) type Returned = Arc<Mutex<Option<(Names, Place)>>>;

/// A submission with its position in the order of arrival.
pub struct QueuedSubmission {
    pub(super) submission: ClientSubmission,
    pub(super) turn: Turn,
    pub(super) phase: Option<(Access, Arc<PhaseScheduler>)>,
    /// Whether the cluster version has guards.
    pub(super) has_guards: bool,
    /// Whether the log may return one of its items to the session.
    pub(super) may_return: bool,
    pub(super) returned: Returned,
    /// The id of the client, if it has CLIENT TRACKING on.
    pub(super) tracked: Option<(Weak<Shared>, u64)>,
}

/// What the order knows of a submission.
pub(super) struct Turn {
    order: Arc<Order>,
    names: Names,
    /// So many of the first keys belong to a write that would change nothing at its arrival.
    no_op_keys: usize,
    number: u64,
    place: Option<Place>,
    deadline_us: u64,
    is_counted: bool,
    has_waited: bool,
    /// The log index at which the guard has last failed, or 0.
    failed_at: u64,
}

impl Turn {
    pub fn new(
        order: &Arc<Order>,
        (names, no_op_keys): (Names, usize),
        place: Option<Place>,
        deadline_us: u64,
    ) -> Turn {
        let number = place.as_ref().map_or_else(|| order.next_number(), Place::number);
        let mut turn = Turn {
            order: order.clone(),
            names,
            no_op_keys,
            number,
            place,
            deadline_us,
            is_counted: false,
            has_waited: false,
            failed_at: 0,
        };
        if turn.place.is_some() {
            turn.mark(turn.names.marks());
        }
        if turn.names.may_publish() {
            turn.mark(turn.names.marks_in_log());
        }
        turn
    }

    fn mark(&mut self, marks: Vec<Mark>) {
        match &self.place {
            Some(place) => place.extend(marks, self.deadline_us),
            None => self.place = Some(self.order.enter_as(self.number, marks, self.deadline_us)),
        }
    }

    fn weights(&self) -> impl Iterator<Item = (u16, u64)> {
        let weight = |position| if position < self.no_op_keys { NO_OP } else { 1 };
        self.names.slots().enumerate().map(move |(position, slot)| (slot, weight(position)))
    }

    /// Counts the submission as unapplied. Returns the slots that had a write already, and the index
    /// after which the log must not have passed over one.
    fn count(&mut self) -> (Vec<u16>, u64) {
        let (mut followed, mut since) = (Vec::new(), u64::MAX);
        // The first slots of a pipeline are often its only ones, and need no guard against itself.
        let mut own = [None; 4];
        for (slot, weight) in self.weights() {
            match self.order.unapplied.add(slot, weight) {
                None => own
                    .iter_mut()
                    .find(|it| it.is_none())
                    .into_iter()
                    .for_each(|it| *it = Some(slot)),
                Some(_) if own.contains(&Some(slot)) => (),
                Some(began) => {
                    followed.push(slot);
                    since = since.min(began);
                }
            }
        }
        self.is_counted = true;
        followed.sort_unstable();
        followed.dedup();
        (followed, since)
    }

    fn uncount(&mut self) {
        if std::mem::take(&mut self.is_counted) {
            self.weights().for_each(|(slot, weight)| self.order.remove_unapplied(slot, weight));
        }
    }

    /// Keeps later requests with the same names behind this submission, which is not in the log.
    fn wait(&mut self) {
        self.mark(self.names.marks());
        self.uncount();
        self.has_waited = true;
    }
}

impl Drop for Turn {
    fn drop(&mut self) {
        self.uncount();
    }
}

impl QueuedSubmission {
    /// Returns what is submitted.
    pub fn submission(&self) -> &ClientSubmission {
        &self.submission
    }

    /// Keeps later requests with the same names behind this submission. Call it before any delay.
    pub fn keep_place(&mut self) {
        skip_if_planted!(Bug::ColdWriteOvertaken, self.turn.wait());
        self.turn.has_waited = true;
    }

    /// Takes the submission through the log. `respond` is called once, on any thread.
    pub fn send(mut self, log: Arc<dyn Log>, respond: Respond) {
        let turn = &mut self.turn;
        if turn.place.as_ref().is_some_and(Place::was_overtaken) {
            return self.refuse(respond);
        }
        let is_older = |slot: &u16| turn.order.unapplied.is_older(*slot, turn.failed_at);
        // The writes that were in the log when the guard failed would make it fail again.
        if let Some(slot) =
            (turn.failed_at > 0).then(|| turn.names.slots().find(is_older)).flatten()
        {
            let (order, index) = (turn.order.clone(), turn.failed_at);
            return order.after_unapplied(slot, index, move || self.send(log, respond));
        }
        // An earlier write that comes back after the next check finds this one counted, and so guarded.
        let (slots, since) = turn.count();
        let awaited = turn.order.has_waiting().then(|| turn.names.awaited());
        if let Some(awaited) = awaited.filter(|marks| turn.order.has_earlier(marks, turn.number)) {
            turn.wait();
            let (order, number) = (turn.order.clone(), turn.number);
            return order.after_earlier(awaited, number, move || self.send(log, respond));
        }
        let mut has_guard = self.has_guards && !slots.is_empty();
        clear_if_planted(Bug::ReturnedWriteOvertaken, &mut has_guard);
        let guard = has_guard.then(|| Guard::new(self.submission.count, since, &slots));
        match self.phase.clone() {
            None => self.propose(log, guard, None, respond),
            Some((access, phases)) => {
                self.turn.mark(self.turn.names.marks());
                phases.enter(access, move |permit| self.propose(log, guard, Some(permit), respond));
            }
        }
    }

    /// Ends a submission that later writes have passed, because it must not overwrite them.
    fn refuse(self, respond: Respond) {
        let error =
            limit_reply("the write waited for so long that later writes to its keys have run");
        let outcomes = (0..self.submission.count).map(|_| NotRun::OverLimit(error.clone()));
        let outcome = Ok(outcomes.collect());
        drop(self);
        respond(outcome);
    }

    fn propose(
        self,
        log: Arc<dyn Log>,
        guard: Option<Guard>,
        permit: Option<Permit>,
        respond: Respond,
    ) {
        let mut submission = self.submission.clone();
        if let Some(guard) = guard {
            submission.items = guard.before(&submission.items);
        }
        let Turn { order, place, has_waited, failed_at, .. } = &self.turn;
        // It may come back like the write before it. If all that wait followed it again, each pass through
        // the log would settle only one of them.
        let is_followed = *failed_at == 0 || !self.may_return;
        let submitted =
            place.as_ref().filter(|_| is_followed).map(|place| (order.clone(), place.submitted()));
        let is_urgent = *has_waited || permit.is_some();
        let again = log.clone();
        let respond = move |outcome| self.complete(again, outcome, permit, respond);
        log.propose(submission, is_urgent, Box::new(respond));
        if let Some((order, submitted)) = submitted {
            order.release_submitted(submitted);
        }
    }

    fn complete(
        mut self,
        log: Arc<dyn Log>,
        outcome: Outcome,
        permit: Option<Permit>,
        respond: Respond,
    ) {
        let outcomes = outcome.as_ref().map_or(&[][..], |it| &it.outcomes);
        let is_unrun = |it: &ItemOutcome| it.ending.retry().is_some();
        if outcomes.iter().any(is_unrun) {
            let index = log.applied();
            self.turn.order.unapplied.note_return(index);
            self.turn.wait();
            if outcomes[0].ending == Ending::NotRun(NotRun::EntryFull) {
                self.turn.failed_at = index;
                if let Some((shared, client)) = &self.tracked {
                    shared.upgrade().inspect(|it| it.tracking.restart_interleaving(*client));
                }
                drop(permit);
                return self.send(log, respond);
            }
            let Turn { names, place, .. } = &mut self.turn;
            *self.returned.lock() = place.take().map(|place| (std::mem::take(names), place));
        }
        // The client's next request must not find this write unapplied.
        drop(self);
        respond(outcome);
        drop(permit);
    }
}
