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
use crate::keyspace::Removal;
use crate::server::blocking::waiters::Awaited;
use crate::server::{Backend, Refusal};
use crate::store::StoreError;

/// How long nothing may be removed before the client is told that the count is not known: the log's
/// clock stands still, for example while the store's disk cannot take more.
const STALLED_MS: u64 = 5_000;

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
    fn fill(&mut self, rows: &dyn crate::store::Rows) -> Result<Option<u64>, StoreError> {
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
        Removal::last_step_ms(rows)
    }
}

impl Session {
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
        let mut filled = Ok(None);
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
        let stalled_at_ms = since_ms.max(stepped_ms.unwrap_or(0)).saturating_add(STALLED_MS);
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
