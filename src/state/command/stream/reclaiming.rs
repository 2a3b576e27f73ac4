//! Finds the pending entries that `XREADGROUP CLAIM` takes over.
//!
//! Pending entries are ordered by id, so finding the idle ones takes a pass over them. The pass leaves
//! a record of the oldest delivery, and the next one is made only when that is old enough.

use crate::keyspace::{Collection, Metering, Pending, ReadStream, StreamGroup, StreamId};
use crate::store::StoreError;

/// A pass ends with this many idle entries, unless more are wanted. That keeps the work of taking over a
/// long backlog linear.
const COMPARED_MAX: usize = 1024;

/// Returns whether a pending entry of the group may have been idle for `idle_ms`.
pub(super) fn may_find<S: ReadStream>(
    stream: &S,
    group: StreamGroup,
    (idle_ms, now_ms): (u64, u64),
) -> Result<bool, S::Error> {
    let is_due = now_ms.saturating_sub(stream.oldest_delivery_ms(group)?) >= idle_ms;
    Ok(is_due && stream.pending_count(group, None)? > 0)
}

/// Returns the entries that have been idle for `idle_ms`, the longest first. It leaves out deleted
/// ones, as Redis does. There may be more than `wanted`.
pub(super) fn find(
    stream: &mut Collection,
    group: StreamGroup,
    (idle_ms, now_ms): (u64, u64),
    wanted: usize,
) -> Result<Vec<Pending>, StoreError> {
    if !may_find(stream, group, (idle_ms, now_ms))? {
        return Ok(Vec::new());
    }
    let first = stream.counters(stream.state()?)?.first.unwrap_or(StreamId::MAX);
    let (mut idle, mut oldest_ms, enough) = (Vec::new(), now_ms, wanted.max(COMPARED_MAX));
    stream.search_pending(group, None, first, &mut |pending| {
        if now_ms.saturating_sub(pending.delivered_ms) < idle_ms {
            oldest_ms = oldest_ms.min(pending.delivered_ms);
        } else if stream.entry(pending.id)?.is_some() {
            idle.push(stream.keep(pending)?);
        }
        Ok(idle.len() < enough)
    })?;
    // The caller may not take all that are found.
    stream.set_oldest_delivery(group, idle.is_empty().then_some(oldest_ms))?;
    idle.sort_by_key(|pending| pending.delivered_ms);
    Ok(idle)
}
