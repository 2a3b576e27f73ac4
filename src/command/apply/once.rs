//! Applies a command or transaction that was sent with AK.ONCE.
//!
//! An id is used up by any reply that depends on the data, also by an error or a failed assertion.
//! A delayed earlier attempt can therefore not contradict the reply that the client has. The id
//! stays free if a limit, a missing right or script, an import or WATCH kept the request from
//! running, so that the client can remove the cause and send it again.

use std::convert::identity;

use resp::Reply;

use super::{ApplyError, Applying, Replies};
use crate::command::arakoon::once::record;
use crate::command::batch::{Item, OnceMark};
use crate::command::outcome::ASSERT_FAILED;

/// How many expired ids each request may delete. It exceeds 1 so that deletion keeps up with any
/// rate of new ids. All nodes must use the same value.
const DELETED_PER_REQUEST: u16 = 2;

impl Applying<'_> {
    pub(super) fn once(&mut self, mark: &OnceMark, item: &Item) -> Result<Reply, ApplyError> {
        self.keyspace.delete_expired_once_ids(DELETED_PER_REQUEST)?;
        let reply = match self.keyspace.once_record(&mark.id)? {
            Some(stored) => {
                let reply = record::reply_to_repeat(mark, &stored)?;
                self.held_bytes += reply.memory_bytes() as u64;
                reply
            }
            None => self.run_and_store(mark, item)?,
        };
        Ok(self.if_wanted(reply))
    }

    fn run_and_store(&mut self, mark: &OnceMark, item: &Item) -> Result<Reply, ApplyError> {
        // Every node stores the reply, so every node needs it.
        let wanted = std::mem::replace(&mut self.wanted, Replies::Wanted);
        let pending_counts = self.pending_counts.len();
        self.is_once = true;
        let verdict = self.client_item(item)?;
        (self.wanted, self.is_once) = (wanted, false);
        let uses_id = match (&verdict, item) {
            (Ok(Reply::NullArray), Item::Transaction { .. }) => false,
            (Ok(_), _) => true,
            (Err(error), _) => {
                matches!(error, Reply::Error(text) if text.starts_with(ASSERT_FAILED))
            }
        };
        let reply = verdict.unwrap_or_else(identity);
        if uses_id {
            let is_complete = self.pending_counts.len() == pending_counts;
            let record = record::encode(mark, is_complete.then_some(&reply));
            self.held_bytes += record.len() as u64;
            self.keyspace.put_once_record(mark.id, record);
        }
        Ok(reply)
    }
}
