//! Finds the pending entries that `XREADGROUP CLAIM` takes over.
//!
//! Pending entries are ordered by id, so finding the idle ones takes a pass over them. The pass leaves
//! a record of the oldest delivery, and the next one is made only when that is old enough. Released
//! entries need no pass, because they belong to one consumer.

use crate::keyspace::{Collection, Metering, Pending, ReadStream, StreamGroup, StreamId};
use crate::store::StoreError;

/// A pass ends with this many idle entries, unless more are wanted. That keeps the work of taking over a
/// long backlog linear.
const COMPARED_MAX: usize = 1024;

/// Returns whether a pending entry of the group is released, or may have been idle for `idle_ms`.
pub(super) fn may_find<S: ReadStream>(
    stream: &S,
    group: StreamGroup,
    times_ms: (u64, u64),
) -> Result<bool, S::Error> {
    Ok(is_pass_due(stream, group, times_ms)? || !released(stream, group, 1)?.is_empty())
}

fn is_pass_due<S: ReadStream>(
    stream: &S,
    group: StreamGroup,
    (idle_ms, now_ms): (u64, u64),
) -> Result<bool, S::Error> {
    let is_due = now_ms.saturating_sub(stream.oldest_delivery_ms(group)?) >= idle_ms;
    Ok(is_due && stream.pending_count(group, None)? > 0)
}

fn first_id<S: ReadStream>(stream: &S) -> Result<StreamId, S::Error> {
    Ok(stream.counters(stream.state()?)?.first.unwrap_or(StreamId::MAX))
}

fn is_released(pending: &Pending) -> bool {
    pending.consumer.is_empty() && pending.delivered_ms == 0
}

/// Returns up to `wanted` released entries that still exist.
fn released<S: ReadStream>(
    stream: &S,
    group: StreamGroup,
    wanted: usize,
) -> Result<Vec<Pending>, S::Error> {
    let mut found = Vec::new();
    stream.search_pending(group, Some(b""), first_id(stream)?, &mut |pending| {
        if is_released(&pending) && stream.entry(pending.id)?.is_some() {
            found.push(stream.keep(pending)?);
        }
        Ok(found.len() < wanted)
    })?;
    Ok(found)
}

/// Returns the released entries, and then those that have been idle for `idle_ms`, the longest first. It
/// leaves out deleted ones, as Redis does. There may be more than `wanted`. A caller that does not take
/// all of them must forget the group's oldest delivery.
pub(super) fn find(
    stream: &mut Collection,
    group: StreamGroup,
    (idle_ms, now_ms): (u64, u64),
    wanted: usize,
) -> Result<Vec<Pending>, StoreError> {
    let mut idle = released(stream, group, wanted)?;
    if idle.len() == wanted || !is_pass_due(stream, group, (idle_ms, now_ms))? {
        return Ok(idle);
    }
    let (mut oldest_ms, enough) = (now_ms, wanted.max(COMPARED_MAX));
    stream.search_pending(group, None, first_id(stream)?, &mut |pending| {
        if now_ms.saturating_sub(pending.delivered_ms) < idle_ms && !is_released(&pending) {
            oldest_ms = oldest_ms.min(pending.delivered_ms);
        } else if !is_released(&pending) && stream.entry(pending.id)?.is_some() {
            idle.push(stream.keep(pending)?);
        }
        Ok(idle.len() < enough)
    })?;
    stream.set_oldest_delivery(group, (idle.len() < enough).then_some(oldest_ms))?;
    idle.sort_by_key(|pending| pending.delivered_ms);
    Ok(idle)
}
