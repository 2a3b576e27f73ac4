//! The way of a submission from its session to the log, in the order of arrival.

use std::sync::Arc;
use std::sync::atomic::Ordering::SeqCst;

use super::names::Names;
use crate::planted::{Bug, plants};
use crate::server::blocking::order::{Mark, Order, Place};

/// A submission's claim on its keys and channels. Drop it when the outcome is known, before the
/// session gets that.
pub struct Claim {
    order: Arc<Order>,
    names: Names,
    /// So many of the first keys are left out of the counts of unapplied writes.
    uncounted: usize,
    place: Option<Place>,
    deadline_us: u64,
}

impl Claim {
    pub(super) fn new(
        order: &Arc<Order>,
        (names, uncounted): (Names, usize),
        place: Option<Place>,
        deadline_us: u64,
    ) -> Claim {
        names.keys[uncounted..]
            .iter()
            .for_each(|key| _ = order.unapplied(*key).fetch_add(1, SeqCst));
        let mut claim = Claim { order: order.clone(), names, uncounted, place, deadline_us };
        if claim.place.is_some() {
            claim.keep_place();
        }
        if claim.names.may_publish() {
            claim.mark(claim.names.marks_in_log());
        }
        claim
    }

    fn mark(&mut self, marks: Vec<Mark>) -> u64 {
        match &self.place {
            Some(place) => place.extend(marks, self.deadline_us),
            None => self.place = Some(self.order.enter(marks, self.deadline_us)),
        }
        self.place.as_ref().map_or(u64::MAX, Place::number)
    }

    /// Keeps later requests with the same names behind this submission. Call it before any delay.
    pub fn keep_place(&mut self) {
        if !plants(Bug::ColdWriteOvertaken) {
            self.mark(self.names.marks());
        }
    }

    /// Calls `proceed` once no earlier request is in the way, and tells it whether it had to wait. That
    /// may happen on any thread, so `proceed` must not block.
    pub fn when_first(mut self, proceed: impl FnOnce(Claim, bool) + Send + 'static) {
        let rank = self.place.as_ref().map_or(u64::MAX, Place::number);
        let awaited = self.order.has_waiting().then(|| self.names.awaited());
        let Some(awaited) = awaited.filter(|marks| self.order.has_earlier(marks, rank)) else {
            return proceed(self, false);
        };
        let (rank, order) = (self.mark(self.names.marks()), self.order.clone());
        order.after_earlier(awaited, rank, move || proceed(self, true));
    }

    /// Calls `submit`, which must queue the submission for the log. Later requests may then follow.
    pub fn submit(self, submit: impl FnOnce(Claim)) {
        let place = self.place.as_ref().map(|place| (self.order.clone(), place.number()));
        submit(self);
        if let Some((order, number)) = place {
            order.release(number, Mark::stays_until_applied);
        }
    }
}

impl Drop for Claim {
    fn drop(&mut self) {
        let counted = &self.names.keys[self.uncounted..];
        counted.iter().for_each(|key| _ = self.order.unapplied(*key).fetch_sub(1, SeqCst));
    }
}
