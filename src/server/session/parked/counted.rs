//! Replies that come after their entry: the counts of large ranges that were deleted.
//!
//! The keys are gone when the entry is applied; how many there were is known when clock entries have
//! removed all their rows. A command that may be answered so is the last of its submission, so nothing
//! stands in line behind it.

use std::time::Duration;

use bytes::BytesMut;
use resp::Reply;

use super::super::transaction::Layout;
use super::super::{Session, Taken};
use super::Parked;
use crate::command::apply::CountedLater;
use crate::command::connection::Connection;
use crate::command::spec::{Behaviour, Kind, Spec};
use crate::keyspace::Removal;
use crate::server::blocking::waiters::Awaited;
use crate::server::{Backend, Refusal};
use crate::store::StoreError;

/// How long nothing may be removed before the client is told that the count is not known: the log's
/// clock stands still, for example while the store's disk cannot take more.
const STALLED_MS: u64 = 5_000;

/// How soon a session that waits for deletion slots notices a stall or a lost leadership.
const SLOTS_RECHECKED_EVERY: Duration = Duration::from_millis(250);

/// A reply that lacks counts.
pub(in super::super) struct Counting {
    reply: Reply,
    /// Of a transaction's.
    layout: Option<Layout>,
    later: Vec<CountedLater>,
    /// When it began to wait, by the log's clock.
    since_ms: Option<u64>,
}

impl Counting {
    fn part(&mut self, part: usize) -> &mut Reply {
        match (&mut self.reply, &self.layout) {
            (Reply::Array(parts), Some(_)) => &mut parts[part],
            (reply, _) => reply,
        }
    }

    /// Puts in the counts that are known. When rows were last removed.
    fn fill(&mut self, rows: &dyn crate::store::Rows) -> Result<u64, StoreError> {
        for later in std::mem::take(&mut self.later) {
            *self.part(later.part) = match Removal::finished(rows, later.removal)? {
                Some(Some(count)) => Reply::Integer(count as i64),
                Some(None) => {
                    self.later.push(later);
                    continue;
                }
                // Finished so long ago that the count was dropped.
                None => Refusal::Uncertain.reply(None),
            };
        }
        Ok(Removal::in_progress(rows)?.1)
    }
}

impl Session {
    /// Reserves slots for the range deletions that this request submits. Returns how to wait if
    /// they are not free yet.
    pub(in super::super) fn wait_for_deletion_slots(
        &mut self,
        spec: &Spec,
        backend: &dyn Backend,
    ) -> Option<Taken> {
        let deletes_range = |spec: &Spec| spec.does(Behaviour::AnswersLater);
        let slots = match spec.kind {
            Kind::Connection(Connection::Exec) => {
                self.queued_calls().filter(|(spec, _)| deletes_range(spec)).count()
            }
            _ => usize::from(deletes_range(spec) && self.transaction.is_none()),
        };
        if slots == 0
            || matches!(backend.may_write(), Err(it) if !matches!(it, Refusal::Misconf(_)))
        {
            return None;
        }
        let join = || self.shared.deletions.join(self.connection.clone());
        let in_progress = || {
            let mut found = Ok((0, 0));
            let _ = backend.with_rows(&mut |rows| found = Removal::in_progress(rows));
            // If the store fails or the removals have stalled, the command goes ahead and reports
            // the error itself.
            let (count, stepped_ms) = found.unwrap_or_default();
            if backend.stamp_ms() < stepped_ms.saturating_add(STALLED_MS) { count } else { 0 }
        };
        if self.deletion_ticket.get_or_insert_with(join).reserve(slots, in_progress) {
            return None;
        }
        Some(match self.gathered.is_empty() {
            true => Taken::Park(Some(Awaited::RemovalEnded), Some(SLOTS_RECHECKED_EVERY)),
            false => Taken::Later,
        })
    }

    /// Encodes a reply, or keeps it until it is complete.
    pub(in super::super) fn encode_counted(
        &mut self,
        reply: Reply,
        layout: Option<Layout>,
        later: Vec<CountedLater>,
        out: &mut BytesMut,
    ) {
        assert!(self.parked.is_none(), "a reply behind one that is not complete");
        if later.is_empty() {
            self.send_counted(reply, layout, out);
        } else {
            self.parked = Some(Parked::Counted(Counting { reply, layout, later, since_ms: None }));
        }
    }

    fn send_counted(&mut self, reply: Reply, layout: Option<Layout>, out: &mut BytesMut) {
        let subscribes = layout.as_ref().is_some_and(Layout::subscribes);
        let reply = match layout {
            Some(layout) => self.finish_transaction(layout, reply),
            None => reply,
        };
        if subscribes {
            // No message may come behind the reply that ends its subscription.
            self.deliver(out);
        }
        self.send(&reply, out);
    }

    /// Completes the reply that lacks counts, if there is one. `Some`: not yet.
    pub(in super::super) fn go_on_counting(
        &mut self,
        out: &mut BytesMut,
        backend: &dyn Backend,
    ) -> Option<Taken> {
        let Some(Parked::Counted(mut counting)) =
            self.parked.take_if(|parked| matches!(parked, Parked::Counted(_)))
        else {
            return None;
        };
        let mut filled = Ok(0);
        let viewed = backend.with_rows(&mut |rows| filled = counting.fill(rows));
        // The count is of this mastership, or it does not matter: it never changes any more.
        let refused = viewed.and_then(|index| backend.lease(index)).is_err();
        if refused || matches!(filled, Err(StoreError::Replaced)) {
            // The keys are gone all the same, so this must not say that nothing was done.
            self.unpark();
            self.send(&Refusal::Uncertain.reply(None), out);
            self.deliver(out);
            return None;
        }
        let stepped_ms = match filled {
            Ok(stepped_ms) => stepped_ms,
            Err(error) => return Some(self.store_failed(error, backend)),
        };
        let now_ms = backend.stamp_ms();
        let since_ms = *counting.since_ms.get_or_insert(now_ms);
        let stalled_at_ms = since_ms.max(stepped_ms).saturating_add(STALLED_MS);
        if !counting.later.is_empty() && now_ms < stalled_at_ms {
            self.parked = Some(Parked::Counted(counting));
            let left = Duration::from_millis(stalled_at_ms - now_ms);
            return Some(Taken::Park(Some(Awaited::RemovalEnded), Some(left)));
        }
        for later in std::mem::take(&mut counting.later) {
            let text = "UNCERTAIN the keys are gone, but were not counted in time";
            *counting.part(later.part) = Reply::error(text);
        }
        self.unpark();
        self.send_counted(counting.reply, counting.layout, out);
        self.deliver(out);
        None
    }
}
