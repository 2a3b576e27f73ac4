//! Checks a stream with a consumer group.
//!
//! A consumer acknowledges an entry some time after delivery, or disappears, in which case others
//! claim its entries. No entry may be lost or delivered as new twice. At the end, every delivered
//! entry must be acknowledged or pending for exactly one consumer.

use std::collections::BTreeMap;

use bytes::Bytes;
use fastrand::Rng;
use resp::Reply;

use super::history::Outcome;
use super::operation::elements;
use super::{Checked, violation};

/// A stream entry id: milliseconds and sequence number.
pub type Id = (u64, u64);

/// The key of the stream.
pub const STREAM: &str = "jobs";
/// The name of the consumer group.
pub const GROUP: &str = "workers";

/// An operation on the stream.
#[derive(Clone, Debug)]
pub enum StreamOp {
    /// An XADD whose value is the number of this operation.
    Add,
    /// XREADGROUP of up to `count` new entries.
    ReadGroup { consumer: u32, count: u32 },
    /// XACK of an entry that was delivered to the consumer.
    Acknowledge { id: Id },
    /// XAUTOCLAIM of entries that have been pending for at least `idle_ms`.
    Claim { consumer: u32, idle_ms: u32, count: u32 },
}

/// A client's state as a consumer in the group.
#[derive(Clone, Debug)]
pub struct Consumer {
    name: u32,
    /// The entries that were delivered to this consumer and are not acknowledged yet.
    unacknowledged: Vec<Id>,
}

impl Consumer {
    /// Chooses a client's next stream operation. If `consumer` is `None`, the client becomes a new
    /// consumer.
    pub fn choose(
        consumer: &mut Option<Consumer>,
        consumers: &mut Consumers,
        rng: &mut Rng,
    ) -> StreamOp {
        if rng.u8(..30) == 0 {
            // Abandon the consumer, as if it had crashed.
            *consumer = None;
        }
        let Consumer { name, unacknowledged } = consumer.get_or_insert_with(|| {
            consumers.names += 1;
            Consumer { name: consumers.names, unacknowledged: Vec::new() }
        });
        let (consumer, count) = (*name, rng.u32(1..5));
        match rng.u8(..10) {
            0..4 => StreamOp::Add,
            4..8 if !unacknowledged.is_empty() && rng.u8(..3) > 0 => StreamOp::Acknowledge {
                id: unacknowledged.swap_remove(rng.usize(..unacknowledged.len())),
            },
            4..8 => StreamOp::ReadGroup { consumer, count },
            _ => StreamOp::Claim { consumer, idle_ms: rng.u32(1..2_000), count },
        }
    }

    /// Records the entries that an operation delivered to this consumer.
    pub fn observe(&mut self, stream_op: &StreamOp, outcome: &Outcome) {
        let (StreamOp::ReadGroup { consumer, .. } | StreamOp::Claim { consumer, .. }) = stream_op
        else {
            return;
        };
        if let (true, Outcome::Reply(reply)) = (*consumer == self.name, outcome) {
            let delivered = delivered(stream_op, reply).unwrap_or_default();
            self.unacknowledged.extend(delivered.into_iter().map(|(id, _)| id));
        }
    }
}

fn text(value: impl ToString) -> Bytes {
    Bytes::from(value.to_string())
}

fn format_id((ms, sequence): Id) -> String {
    format!("{ms}-{sequence}")
}

/// Returns the requests of an operation. Some entries are long, so that the stream spans many rows
/// of the store.
pub fn requests(op: usize, stream_op: &StreamOp) -> Vec<Vec<Bytes>> {
    let call = |words: &[&str]| words.iter().map(text).collect::<Vec<Bytes>>();
    match stream_op {
        StreamOp::Add => {
            let element = format!("{op:08}{}", ".".repeat(op % 3 * 300));
            vec![call(&["XADD", STREAM, "*", "element", &element])]
        }
        StreamOp::ReadGroup { consumer, count } => {
            let (consumer, count) = (consumer.to_string(), count.to_string());
            let read =
                ["XREADGROUP", "GROUP", GROUP, &consumer, "COUNT", &count, "STREAMS", STREAM];
            let read = [&read[..], &[">"]].concat();
            vec![call(&["XGROUP", "CREATE", STREAM, GROUP, "0", "MKSTREAM"]), call(&read)]
        }
        StreamOp::Acknowledge { id } => vec![call(&["XACK", STREAM, GROUP, &format_id(*id)])],
        StreamOp::Claim { consumer, idle_ms, count } => {
            let (consumer, idle_ms) = (consumer.to_string(), idle_ms.to_string());
            let count = count.to_string();
            vec![call(&["XAUTOCLAIM", STREAM, GROUP, &consumer, &idle_ms, "0", "COUNT", &count])]
        }
    }
}

/// Parses an entry id from a reply.
pub fn id_of(reply: &Reply) -> Option<Id> {
    let Reply::Bulk(text) = reply else { return None };
    let (ms, sequence) = std::str::from_utf8(text).ok()?.split_once('-')?;
    Some((ms.parse().ok()?, sequence.parse().ok()?))
}

/// Parses a list of entries into their ids and the operations that added them.
pub fn entries_of(reply: &Reply) -> Option<Vec<(Id, usize)>> {
    let entry = |entry: &Reply| {
        let Reply::Array(parts) = entry else { return None };
        let [id, Reply::Array(fields)] = &parts[..] else { return None };
        let [_, Reply::Bulk(element)] = &fields[..] else { return None };
        Some((id_of(id)?, elements(element.get(..8)?)?.pop()?))
    };
    match reply {
        Reply::Array(entries) => entries.iter().map(entry).collect(),
        _ => None,
    }
}

/// Returns the entries that a reply delivered, or `None` if the reply is malformed.
fn delivered(stream_op: &StreamOp, reply: &Reply) -> Option<Vec<(Id, usize)>> {
    match (stream_op, reply) {
        (StreamOp::ReadGroup { .. }, Reply::Null | Reply::NullArray) => Some(Vec::new()),
        (StreamOp::ReadGroup { .. }, Reply::Map(streams)) => match &streams[..] {
            [(_, entries)] => entries_of(entries),
            _ => None,
        },
        (StreamOp::ReadGroup { .. }, Reply::Array(streams)) => match &streams[..] {
            [Reply::Array(stream)] => entries_of(stream.get(1)?),
            _ => None,
        },
        // The workload deletes no entries, so XAUTOCLAIM must not report any as deleted.
        (StreamOp::Claim { .. }, Reply::Array(parts)) => match &parts[..] {
            [_, entries, Reply::Array(deleted)] if deleted.is_empty() => entries_of(entries),
            _ => None,
        },
        _ => None,
    }
}

/// The invocation and completion times of an operation.
#[derive(Clone, Copy, Debug)]
struct Times {
    invoked_us: u64,
    completed_us: u64,
}

#[derive(Clone, Debug, Default)]
struct Entry {
    /// The entry's id, from the first reply that contained it.
    id: Option<Id>,
    refused: bool,
    /// Whether XREADGROUP has delivered the entry as new.
    delivered_as_new: bool,
    delivered: Vec<(u32, Times)>,
    acknowledged: Option<Times>,
}

/// The state of the stream and its group, as observed by the clients.
#[derive(Default)]
pub struct Consumers {
    names: u32,
    /// The stream entries, keyed by the number of the XADD operation that added them.
    entries: BTreeMap<usize, Entry>,
    ids: BTreeMap<Id, usize>,
    /// The completion time of each XADD, with the highest id returned up to then.
    highest: Vec<(u64, Id)>,
    /// The XACKs that returned 0 because the entry was not pending.
    failed_acks: Vec<(Id, Times)>,
    /// The state of the stream at the end of the test. It must be set before `check` is called.
    pub end: Option<FinalStream>,
}

/// The final state of the stream and its group.
#[derive(Clone, Debug, Default)]
pub struct FinalStream {
    pub entries: Vec<(Id, usize)>,
    /// The group's last delivered id.
    pub last: Id,
    /// The group's pending entries, each with its consumer.
    pub pending: Vec<(Id, String)>,
    /// The length of each consumer's own pending list.
    pub counts: BTreeMap<String, u64>,
}

impl Consumers {
    /// Records the invocation of a stream operation.
    pub fn invoke(&mut self, op: usize, stream_op: &StreamOp) {
        if let StreamOp::Add = stream_op {
            self.entries.insert(op, Entry::default());
        }
    }

    /// Records and checks the outcome of a stream operation. Unknown outcomes are left to `check`.
    pub fn complete(
        &mut self,
        op: usize,
        stream_op: &StreamOp,
        outcome: &Outcome,
        (invoked_us, completed_us): (u64, u64),
    ) -> Checked<()> {
        let times = Times { invoked_us, completed_us };
        let reply = match outcome {
            Outcome::Unknown => return Ok(()),
            Outcome::Refused => {
                if let Some(entry) = self.entries.get_mut(&op) {
                    entry.refused = true;
                }
                return Ok(());
            }
            Outcome::Reply(reply) => reply,
        };
        let bad_reply =
            || violation("replies", format!("operation {op}, {stream_op:?} got {reply:?}"));
        match stream_op {
            StreamOp::Add => {
                let Some(id) = id_of(reply) else { return bad_reply() };
                self.record_id(id, op)?;
                let before =
                    self.highest.partition_point(|(completed_us, _)| *completed_us < invoked_us);
                if before.checked_sub(1).is_some_and(|before| self.highest[before].1 >= id) {
                    return violation(
                        "increasing ids",
                        format!("{op} added {id:?} after a higher id"),
                    );
                }
                let highest = self.highest.last().map_or(id, |(_, highest)| id.max(*highest));
                // Concurrent clients may report their completions out of order, but the list must
                // stay sorted.
                let latest_us = self.highest.last().map_or(0, |(completed_us, _)| *completed_us);
                self.highest.push((completed_us.max(latest_us), highest));
            }
            // The group has not been created yet.
            StreamOp::Acknowledge { .. } | StreamOp::Claim { .. } if is_without_group(reply) => {}
            StreamOp::Acknowledge { id } => {
                let entry = self.entry(*id);
                match reply {
                    Reply::Integer(1) if entry.acknowledged.is_none() => {
                        entry.acknowledged = Some(times);
                    }
                    Reply::Integer(0) => self.failed_acks.push((*id, times)),
                    Reply::Integer(1) => {
                        return violation(
                            "acknowledged once",
                            format!("{op} acknowledged {id:?} again"),
                        );
                    }
                    _ => return bad_reply(),
                }
            }
            StreamOp::ReadGroup { consumer, .. } | StreamOp::Claim { consumer, .. } => {
                let Some(delivered) = delivered(stream_op, reply) else { return bad_reply() };
                for (id, element) in delivered {
                    self.record_id(id, element)?;
                    let entry = self.entry(id);
                    let is_new = matches!(stream_op, StreamOp::ReadGroup { .. });
                    if is_new && std::mem::replace(&mut entry.delivered_as_new, true) {
                        return violation(
                            "delivered once",
                            format!("{id:?} was redelivered as new to {op}"),
                        );
                    }
                    if entry.acknowledged.is_some_and(|done| done.completed_us < invoked_us) {
                        let what = format!("{op} received {id:?} after it was acknowledged");
                        return violation("acknowledged once", what);
                    }
                    entry.delivered.push((*consumer, times));
                }
            }
        }
        Ok(())
    }

    /// Records that operation `op` added the entry `id`, and checks that all replies agree on this.
    fn record_id(&mut self, id: Id, op: usize) -> Checked<()> {
        let known = self.entries.get_mut(&op).map(|entry| *entry.id.get_or_insert(id));
        if known != Some(id) || *self.ids.entry(id).or_insert(op) != op {
            let what = format!("{id:?} has element {op}, which was added as {known:?}");
            return violation("stream", what);
        }
        Ok(())
    }

    fn entry(&mut self, id: Id) -> &mut Entry {
        let op = self.ids.get(&id).expect("the id came from an earlier reply");
        self.entries.get_mut(op).expect("every id belongs to a recorded XADD")
    }

    /// Checks all operations against the final state. `unanswered` holds the operations with an
    /// unknown outcome.
    pub fn check(&mut self, unanswered: &[&StreamOp]) -> Checked<()> {
        let end = self.end.take().expect("the final stream was recorded");
        let FinalStream { entries, last, pending, counts } = end;
        for (id, op) in &entries {
            self.record_id(*id, *op)?;
            if self.entry(*id).refused {
                return violation("refused is not applied", format!("refused {op} added {id:?}"));
            }
        }
        let present: BTreeMap<Id, usize> = entries.into_iter().collect();
        let mut owners: BTreeMap<Id, &str> = BTreeMap::new();
        let mut left = counts;
        for (id, consumer) in &pending {
            let counted = left.get_mut(consumer).is_some_and(|left| {
                *left = left.wrapping_sub(1);
                *left < u64::MAX
            });
            if !counted || owners.insert(*id, consumer).is_some() || !present.contains_key(id) {
                return violation("one consumer", format!("{id:?} is pending for {consumer}"));
            }
        }
        if let Some((consumer, left)) = left.iter().find(|(_, left)| **left > 0) {
            let what =
                format!("{consumer} has {left} pending entries that the group does not list");
            return violation("one consumer", what);
        }
        let maybe_acknowledged = |id: Id| {
            unanswered
                .iter()
                .any(|stream_op| matches!(stream_op, StreamOp::Acknowledge { id: other } if other == &id))
        };
        for (op, entry) in &self.entries {
            let Some(id) = entry.id else { continue };
            let owner = owners.get(&id).copied();
            if !present.contains_key(&id) {
                return violation("nothing lost", format!("entry {id:?} of {op} is missing"));
            }
            let is_delivered = !entry.delivered.is_empty() || owner.is_some();
            if is_delivered && id > last {
                return violation("delivered once", format!("{id:?} would be delivered again"));
            }
            if entry.acknowledged.is_some() && owner.is_some() {
                return violation("acknowledged once", format!("{id:?} is pending for {owner:?}"));
            }
            let is_done = entry.acknowledged.is_some() || maybe_acknowledged(id);
            if id <= last && !is_done && owner.is_none() {
                let what = format!("{id:?} is neither pending nor acknowledged: {entry:?}");
                return violation("nothing lost", what);
            }
            if let Some(owner) = owner.filter(|owner| !may_own(entry, owner, unanswered)) {
                let what = format!(
                    "{id:?} is pending for {owner}, but was delivered to {:?}",
                    entry.delivered
                );
                return violation("one consumer", what);
            }
        }
        let failed_acks = self.failed_acks.iter().find(|(id, times)| {
            let done = self.entries[&self.ids[id]].acknowledged;
            done.is_none_or(|done| done.invoked_us > times.completed_us) && !maybe_acknowledged(*id)
        });
        match failed_acks {
            None => Ok(()),
            Some((id, times)) => {
                let what = format!("XACK of {id:?} returned 0 at {times:?} with no earlier XACK");
                violation("nothing lost", what)
            }
        }
    }
}

pub fn is_without_group(reply: &Reply) -> bool {
    matches!(reply, Reply::Error(text) if text.starts_with("NOGROUP"))
}

/// Returns whether `entry` can be pending for the consumer `owner`. It can if no other consumer
/// definitely received it later, or if `owner` has a read or claim with an unknown outcome.
fn may_own(entry: &Entry, owner: &str, unanswered: &[&StreamOp]) -> bool {
    let is_owner = |consumer: &u32| consumer.to_string() == owner;
    let is_last = |(consumer, times): &(u32, Times)| {
        let since = |(other, later): &(u32, Times)| {
            other != consumer && later.invoked_us > times.completed_us
        };
        is_owner(consumer) && !entry.delivered.iter().any(since)
    };
    let may_take = |stream_op: &&StreamOp| match stream_op {
        StreamOp::ReadGroup { consumer, .. } | StreamOp::Claim { consumer, .. } => {
            is_owner(consumer)
        }
        StreamOp::Add | StreamOp::Acknowledge { .. } => false,
    };
    entry.delivered.iter().any(is_last) || unanswered.iter().any(may_take)
}

#[test]
fn a_delivered_entry_is_acknowledged_or_pending_for_one_consumer() {
    const ID: Id = (7, 0);
    let bulk = |text: &str| Reply::bulk(text.to_owned());
    let entries = || {
        let fields = Reply::Array(vec![bulk("element"), bulk("00000000")]);
        Reply::Array(vec![Reply::Array(vec![bulk("7-0"), fields])])
    };
    let take = |consumer| {
        let stream = Reply::Array(vec![bulk(STREAM), entries()]);
        (StreamOp::ReadGroup { consumer, count: 1 }, Reply::Array(vec![stream]))
    };
    let claim = |consumer| {
        let parts = vec![bulk("0-0"), entries(), Reply::Array(Vec::new())];
        (StreamOp::Claim { consumer, idle_ms: 1, count: 1 }, Reply::Array(parts))
    };
    let done = |reply| (StreamOp::Acknowledge { id: ID }, Reply::Integer(reply));
    // Checks a history that adds one stream entry and then runs `stream_ops` in sequence. At the
    // end, `last` is the group's last delivered id, and `owner` is the consumer for which the entry
    // is pending. `unanswered` lists the operations with an unknown outcome.
    let run = |stream_ops: &[(StreamOp, Reply)],
               last: Id,
               owner: Option<u32>,
               unanswered: &[&StreamOp]| {
        let mut consumers = Consumers::default();
        consumers.invoke(0, &StreamOp::Add);
        consumers.complete(0, &StreamOp::Add, &Outcome::Reply(bulk("7-0")), (1, 2))?;
        for (op, (stream_op, reply)) in (1..).zip(stream_ops) {
            let times = (10 * op as u64, 10 * op as u64 + 5);
            consumers.complete(op, stream_op, &Outcome::Reply(reply.clone()), times)?;
        }
        let owner = owner.map(|owner| owner.to_string());
        consumers.end = Some(FinalStream {
            entries: vec![(ID, 0)],
            last,
            pending: owner.iter().map(|owner| (ID, owner.clone())).collect(),
            counts: owner.into_iter().map(|owner| (owner, 1)).collect(),
        });
        consumers.check(unanswered)
    };
    assert!(run(&[], (0, 0), None, &[]).is_ok());
    assert!(run(&[], ID, None, &[]).is_err(), "skipped without delivery");
    assert!(run(&[take(1)], ID, Some(1), &[]).is_ok());
    assert!(run(&[take(1)], (0, 0), Some(1), &[]).is_err(), "would be redelivered");
    assert!(run(&[take(1)], ID, None, &[]).is_err(), "lost");
    assert!(run(&[take(1), take(2)], ID, Some(2), &[]).is_err(), "delivered as new twice");
    assert!(run(&[take(1), claim(2)], ID, Some(2), &[]).is_ok());
    assert!(run(&[take(1), claim(2)], ID, Some(1), &[]).is_err(), "claimed by another consumer");
    assert!(run(&[take(1), done(1), done(0)], ID, None, &[]).is_ok());
    assert!(run(&[take(1), done(1)], ID, Some(1), &[]).is_err(), "pending after XACK");
    assert!(run(&[take(1), done(1), done(1)], ID, None, &[]).is_err(), "acknowledged twice");
    assert!(run(&[take(1), done(1), claim(2)], ID, None, &[]).is_err(), "claimed after XACK");
    assert!(run(&[take(1), done(0)], ID, Some(1), &[]).is_err(), "XACK missed a pending entry");
    assert!(run(&[take(1)], ID, None, &[&done(1).0]).is_ok(), "the XACK may have succeeded");
    assert!(run(&[], ID, Some(3), &[&take(3).0]).is_ok(), "consumer 3 may have read it");
    assert!(run(&[take(1)], ID, Some(3), &[&claim(3).0]).is_ok(), "consumer 3 may have claimed it");
}
