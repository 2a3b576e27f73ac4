//! Applies the items that came through a proxy, and records their replies in its session
//! (`keyspace/sessions.rs`).
//!
//! ```text
//! record:  the item's context as a string, the time of day u64 unless the context is empty, then the
//!          reply, or `!` if it was not kept
//! ```
//!
//! Strings and replies are encoded as in `stored_reply.rs`.

use bytes::{Buf, BufMut, Bytes};
use resp::Reply;

use super::decoding::NextItem;
use super::{ApplyError, Applying, Ending, NotRun, Replies, spec_of};
use crate::command::batch::{Call, Item, RoundMark};
use crate::command::stored_reply::{put_reply, take_reply};
use crate::keyspace::Round;
use crate::planted::{Bug, plants};
use crate::store::StoreError;

/// A reply is kept if the records of its round stay within this size, which holds one value of the largest
/// size. All nodes must use the same value.
const RECORDS_BYTES_MAX: usize = 17 << 20;
/// A reply that takes more memory is too large in any encoding, so it need not be encoded.
const REPLY_MEMORY_MAX: usize = 64 * RECORDS_BYTES_MAX;
const NOT_KEPT: u8 = b'!';

/// What a session has recorded about one item.
pub struct RecordedItem {
    /// See [`RoundMark::context`].
    pub context: Bytes,
    /// The time of day of the item's entry, in ms since the epoch; 0 if the context is empty.
    pub time_ms: u64,
    /// The item's reply, if it was kept.
    pub reply: Option<Reply>,
}

impl RecordedItem {
    /// Decodes the reply to [`Item::CloseRound`]. Returns `None` if the round's items are not known.
    pub fn all_in(reply: &Reply) -> Option<Vec<RecordedItem>> {
        let Reply::Bulk(records) = reply else { return None };
        let (mut rest, mut all) = (records.clone(), Vec::new());
        while !rest.is_empty() {
            let Reply::Bulk(context) = take_reply(&mut rest)? else { return None };
            let time_ms = if context.is_empty() { 0 } else { rest.try_get_u64().ok()? };
            let reply = match *rest.first()? {
                NOT_KEPT => {
                    rest.advance(1);
                    None
                }
                _ => Some(take_reply(&mut rest)?),
            };
            all.push(RecordedItem { context, time_ms, reply });
        }
        Some(all)
    }

    fn encode(context: &Bytes, time_ms: u64, reply: Option<&Reply>, records: &mut Vec<u8>) {
        put_reply(records, &Reply::Bulk(context.clone()));
        if !context.is_empty() {
            records.put_u64(time_ms);
        }
        let start = records.len();
        reply.into_iter().for_each(|reply| put_reply(records, reply));
        if records.len() == start || records.len() > RECORDS_BYTES_MAX {
            records.truncate(start);
            records.put_u8(NOT_KEPT);
        }
    }
}

impl Applying<'_> {
    /// Runs an item of a round, unless that round is closed.
    pub(super) fn item_of_round(
        &mut self,
        mark: &RoundMark,
        next: NextItem,
    ) -> Result<Ending, ApplyError> {
        if !self.keyspace.enter_round(&mark.round, mark.position)? {
            return Ok(Ending::NotRun(NotRun::RoundClosed));
        }
        let postponed = read_to_postpone(&next.item);
        // Every node stores the reply, so every node needs it.
        let wanted = std::mem::replace(&mut self.wanted, Replies::Wanted);
        let ending = self.run_item(next)?;
        self.wanted = wanted;
        let keeps_waiting = |reply: &Reply| {
            mark.waits && matches!(reply, Reply::Null | Reply::NullArray | Reply::Error(_))
        };
        let old_record = self.record_of_unanswered(&ending);
        if let Some(reply) = old_record.as_ref().or(ending.reply()).filter(|it| !keeps_waiting(it))
        {
            let is_complete = self.details.pending_counts.is_empty();
            let kept = Some(postponed.as_ref().unwrap_or(reply));
            let kept = kept.filter(|it| is_complete && it.memory_bytes() <= REPLY_MEMORY_MAX);
            let clock = self.keyspace.clock();
            let mut added = 0;
            self.keyspace.record_in_round(|records| {
                let before = records.len();
                RecordedItem::encode(&mark.context, clock.real_ms(clock.now_ms), kept, records);
                added = records.len() - before;
            });
            self.held_bytes += added as u64;
        }
        Ok(self.drop_unwanted(old_record.map_or(ending, Ending::Applied)))
    }

    /// Closes a round. [`RecordedItem::all_in`] decodes the reply.
    pub(super) fn close_round(&mut self, round: &Round) -> Result<Reply, ApplyError> {
        let Some(mut records) = self.keyspace.close_round(round)? else { return Ok(Reply::Null) };
        self.held_bytes += records.len() as u64;
        if plants(Bug::ResentReadRunsLate) {
            records = self.run_postponed_reads(records)?;
        }
        Ok(self.if_wanted(Reply::Bulk(records)))
    }

    /// Replaces each read that [`read_to_postpone`] has recorded with its reply as of now.
    fn run_postponed_reads(&mut self, records: Bytes) -> Result<Bytes, ApplyError> {
        let damaged = || StoreError::Damaged("invalid records of a round".into());
        let mut replaced = Vec::new();
        for mut item in RecordedItem::all_in(&Reply::Bulk(records)).ok_or_else(damaged)? {
            if let Some(Reply::Push(call)) = &item.reply
                && let [Reply::Integer(db), Reply::Bulk(name), Reply::Bulk(key)] = &call[..]
            {
                let call = Call { db: *db as u8, args: vec![name.clone(), key.clone()] };
                item.reply = self.client_item(&Item::Command(call))?.into_reply();
            }
            RecordedItem::encode(&item.context, item.time_ms, item.reply.as_ref(), &mut replaced);
        }
        Ok(replaced.into())
    }
}

/// Returns what [`Bug::ResentReadRunsLate`] records instead of the reply to a read of one key.
fn read_to_postpone(item: &Item) -> Option<Reply> {
    let Item::Command(call) = item else { return None };
    let [name, key] = &call.args[..] else { return None };
    (plants(Bug::ResentReadRunsLate) && !spec_of(call)?.is_write()).then(|| {
        let [name, key] = [name, key].map(|it| Reply::Bulk(it.clone()));
        Reply::Push(vec![Reply::Integer(call.db.into()), name, key])
    })
}
