//! Replies that are completed after their entry is applied: the number of keys in a large deleted
//! range.
//!
//! The keys disappear when the entry is applied, but their rows are removed in the background, a
//! few with each later log clock update. Their number is known only when that has finished. A
//! command with such a reply is the last of its submission, so no other reply waits behind it.

use std::time::Duration;

use resp::Reply;

use crate::command::apply::PendingCount;
use crate::keyspace::Removal;
use crate::server::session::transaction::layout::Layout;
use crate::server::{Backend, ClientRefusal};
use crate::store::{Rows, StoreError};

/// After this long without progress, the client gets an error instead of the count. The background
/// removal of rows stops when the log clock does, for example while the store's disk is full.
pub(super) const STALLED_MS: u64 = 5_000;

/// A reply that still lacks the key counts of its range deletions.
pub struct IncompleteReply {
    reply: Reply,
    /// The layout, if the reply is that of a transaction.
    layout: Option<Layout>,
    missing: Vec<PendingCount>,
    /// When the wait began, by the log clock.
    since_ms: Option<u64>,
}

pub enum CountProgress {
    /// Poll again when a background range deletion has finished, or after this much time.
    Waiting(IncompleteReply, Duration),
    Complete(Reply, Option<Layout>),
}

impl IncompleteReply {
    pub fn new(
        reply: Reply,
        layout: Option<Layout>,
        missing: Vec<PendingCount>,
    ) -> IncompleteReply {
        IncompleteReply { reply, layout, missing, since_ms: None }
    }

    /// Fills in the counts that are known by now.
    pub fn poll(mut self, backend: &dyn Backend) -> Result<CountProgress, StoreError> {
        let mut filled = Ok(0);
        let viewed = backend.with_rows(&mut |rows| filled = self.fill(rows));
        let is_refused = viewed.and_then(|index| backend.lease(index)).is_err();
        if is_refused || matches!(filled, Err(StoreError::Replaced)) {
            // The keys have been deleted, so the error must not say that nothing was changed.
            return Ok(CountProgress::Complete(ClientRefusal::Uncertain.reply(None), None));
        }
        let (last_step_ms, now_ms) = (filled?, backend.stamp_ms());
        let since_ms = *self.since_ms.get_or_insert(now_ms);
        let stalled_at_ms = since_ms.max(last_step_ms).saturating_add(STALLED_MS);
        if !self.missing.is_empty() && now_ms < stalled_at_ms {
            return Ok(CountProgress::Waiting(self, Duration::from_millis(stalled_at_ms - now_ms)));
        }
        for missing in std::mem::take(&mut self.missing) {
            let text = "UNCERTAIN the keys were deleted, but counting them timed out";
            *self.part(missing.part) = Reply::error(text);
        }
        Ok(CountProgress::Complete(self.reply, self.layout))
    }

    fn part(&mut self, part: usize) -> &mut Reply {
        match (&mut self.reply, &self.layout) {
            (Reply::Array(parts), Some(_)) => &mut parts[part],
            (reply, _) => reply,
        }
    }

    /// Copies the counts of finished range deletions from the store into the reply. Returns when a
    /// background range deletion last made progress.
    fn fill(&mut self, rows: &dyn Rows) -> Result<u64, StoreError> {
        for missing in std::mem::take(&mut self.missing) {
            *self.part(missing.part) = match Removal::finished(rows, missing.removal)? {
                Some(Some(count)) => Reply::Integer(count as i64),
                Some(None) => {
                    self.missing.push(missing);
                    continue;
                }
                // The range deletion finished so long ago that the store no longer has its count.
                None => ClientRefusal::Uncertain.reply(None),
            };
        }
        Ok(Removal::in_progress(rows)?.1)
    }
}
