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
pub enum Job {
    /// XADD of the operation's number.
    Add,
    /// XREADGROUP of up to `count` new entries.
    Take { consumer: u32, count: u32 },
    /// XACK of an entry that was delivered to the consumer.
    Acknowledge { id: Id },
    /// XAUTOCLAIM of entries that have been pending for at least `idle_ms`.
    TakeOver { consumer: u32, idle_ms: u32, count: u32 },
}

/// A client's state as a consumer in the group.
#[derive(Clone, Debug)]
pub struct Consumer {
    name: u32,
    /// The entries that were delivered to this consumer and are not acknowledged yet.
    has: Vec<Id>,
}

impl Consumer {
    /// Chooses a client's next stream operation. If `consumer` is `None`, the client becomes a new
    /// consumer.
    pub fn choose(
        consumer: &mut Option<Consumer>,
        consumers: &mut Consumers,
        rng: &mut Rng,
    ) -> Job {
        if rng.u8(..30) == 0 {
            // Abandon the consumer, as if it had crashed.
            *consumer = None;
        }
        let Consumer { name, has } = consumer.get_or_insert_with(|| {
            consumers.names += 1;
            Consumer { name: consumers.names, has: Vec::new() }
        });
        let (consumer, count) = (*name, rng.u32(1..5));
        match rng.u8(..10) {
            0..4 => Job::Add,
            4..8 if !has.is_empty() && rng.u8(..3) > 0 => {
                Job::Acknowledge { id: has.swap_remove(rng.usize(..has.len())) }
            }
            4..8 => Job::Take { consumer, count },
            _ => Job::TakeOver { consumer, idle_ms: rng.u32(1..2_000), count },
        }
    }

    /// Records the entries that an operation delivered to this consumer.
    pub fn heard(&mut self, job: &Job, outcome: &Outcome) {
        let (Job::Take { consumer, .. } | Job::TakeOver { consumer, .. }) = job else { return };
        if let (true, Outcome::Reply(reply)) = (*consumer == self.name, outcome) {
            let given = given(job, reply).unwrap_or_default();
            self.has.extend(given.into_iter().map(|(id, _)| id));
        }
    }
}

fn text(value: impl ToString) -> Bytes {
    Bytes::from(value.to_string())
}

fn shown((ms, sequence): Id) -> String {
    format!("{ms}-{sequence}")
}

/// Returns the requests of an operation. Some entries are long, so that the stream spans many rows.
pub fn requests(op: usize, job: &Job) -> Vec<Vec<Bytes>> {
    let call = |words: &[&str]| words.iter().map(text).collect::<Vec<Bytes>>();
    match job {
        Job::Add => {
            let element = format!("{op:08}{}", ".".repeat(op % 3 * 300));
            vec![call(&["XADD", STREAM, "*", "element", &element])]
        }
        Job::Take { consumer, count } => {
            let (consumer, count) = (consumer.to_string(), count.to_string());
            let read =
                ["XREADGROUP", "GROUP", GROUP, &consumer, "COUNT", &count, "STREAMS", STREAM];
            let read = [&read[..], &[">"]].concat();
            vec![call(&["XGROUP", "CREATE", STREAM, GROUP, "0", "MKSTREAM"]), call(&read)]
        }
        Job::Acknowledge { id } => vec![call(&["XACK", STREAM, GROUP, &shown(*id)])],
        Job::TakeOver { consumer, idle_ms, count } => {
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
fn given(job: &Job, reply: &Reply) -> Option<Vec<(Id, usize)>> {
    match (job, reply) {
        (Job::Take { .. }, Reply::Null | Reply::NullArray) => Some(Vec::new()),
        (Job::Take { .. }, Reply::Map(streams)) => match &streams[..] {
            [(_, entries)] => entries_of(entries),
            _ => None,
        },
        (Job::Take { .. }, Reply::Array(streams)) => match &streams[..] {
            [Reply::Array(stream)] => entries_of(stream.get(1)?),
            _ => None,
        },
        // The workload deletes no entries, so XAUTOCLAIM must not report any as deleted.
        (Job::TakeOver { .. }, Reply::Array(parts)) => match &parts[..] {
            [_, entries, Reply::Array(deleted)] if deleted.is_empty() => entries_of(entries),
            _ => None,
        },
        _ => None,
    }
}

/// The invocation and completion times of an operation.
#[derive(Clone, Copy, Debug)]
struct Times {
    asked_us: u64,
    heard_us: u64,
}

#[derive(Clone, Debug, Default)]
struct Entry {
    /// The entry's id, from the first reply that contained it.
    id: Option<Id>,
    refused: bool,
    /// Whether XREADGROUP has delivered the entry as new.
    taken: bool,
    given: Vec<(u32, Times)>,
    acknowledged: Option<Times>,
}

/// The state of the stream and its group, as observed by the clients.
#[derive(Default)]
pub struct Consumers {
    names: u32,
    /// The entries, by the operation that added them.
    entries: BTreeMap<usize, Entry>,
    ids: BTreeMap<Id, usize>,
    /// The completion time of each XADD, with the highest id returned up to then.
    highest: Vec<(u64, Id)>,
    /// The XACKs that returned 0 because the entry was not pending.
    vain: Vec<(Id, Times)>,
    /// The final state, which must be set before `check` is called.
    pub end: Option<End>,
}

/// The final state of the stream and its group.
#[derive(Clone, Debug, Default)]
pub struct End {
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
    pub fn ask(&mut self, op: usize, job: &Job) {
        if let Job::Add = job {
            self.entries.insert(op, Entry::default());
        }
    }

    /// Records and checks the outcome of a stream operation. Unknown outcomes are left to `check`.
    pub fn hear(
        &mut self,
        op: usize,
        job: &Job,
        outcome: &Outcome,
        (asked_us, heard_us): (u64, u64),
    ) -> Checked<()> {
        let times = Times { asked_us, heard_us };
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
        let nonsense = || violation("replies", format!("operation {op}, {job:?} got {reply:?}"));
        match job {
            Job::Add => {
                let Some(id) = id_of(reply) else { return nonsense() };
                self.know(id, op)?;
                let before = self.highest.partition_point(|(heard_us, _)| *heard_us < asked_us);
                if before.checked_sub(1).is_some_and(|before| self.highest[before].1 >= id) {
                    return violation(
                        "ids go up",
                        format!("{op} added {id:?} behind a higher one"),
                    );
                }
                let highest = self.highest.last().map_or(id, |(_, highest)| id.max(*highest));
                // Concurrent clients may report their completions out of order, but the list must
                // stay sorted.
                let latest_us = self.highest.last().map_or(0, |(heard_us, _)| *heard_us);
                self.highest.push((heard_us.max(latest_us), highest));
            }
            // The group has not been created yet.
            Job::Acknowledge { .. } | Job::TakeOver { .. } if is_without_group(reply) => {}
            Job::Acknowledge { id } => {
                let entry = self.entry(*id);
                match reply {
                    Reply::Integer(1) if entry.acknowledged.is_none() => {
                        entry.acknowledged = Some(times);
                    }
                    Reply::Integer(0) => self.vain.push((*id, times)),
                    Reply::Integer(1) => {
                        return violation("acknowledged once", format!("{id:?}, again by {op}"));
                    }
                    _ => return nonsense(),
                }
            }
            Job::Take { consumer, .. } | Job::TakeOver { consumer, .. } => {
                let Some(given) = given(job, reply) else { return nonsense() };
                for (id, element) in given {
                    self.know(id, element)?;
                    let entry = self.entry(id);
                    let is_new = matches!(job, Job::Take { .. });
                    if is_new && std::mem::replace(&mut entry.taken, true) {
                        return violation("new once", format!("{id:?} was new again for {op}"));
                    }
                    if entry.acknowledged.is_some_and(|done| done.heard_us < asked_us) {
                        let what = format!("{op} was given {id:?}, which was acknowledged");
                        return violation("acknowledged once", what);
                    }
                    entry.given.push((*consumer, times));
                }
            }
        }
        Ok(())
    }

    /// Records that operation `op` added the entry `id`, and checks that all replies agree on this.
    fn know(&mut self, id: Id, op: usize) -> Checked<()> {
        let known = self.entries.get_mut(&op).map(|entry| *entry.id.get_or_insert(id));
        if known != Some(id) || *self.ids.entry(id).or_insert(op) != op {
            let what = format!("{id:?} has element {op}, which was added as {known:?}");
            return violation("stream", what);
        }
        Ok(())
    }

    fn entry(&mut self, id: Id) -> &mut Entry {
        let op = self.ids.get(&id).expect("who names an entry was given it");
        self.entries.get_mut(op).expect("it is known")
    }

    /// Checks all operations against the final state. `unanswered` holds the operations with an
    /// unknown outcome.
    pub fn check(&mut self, unanswered: &[&Job]) -> Checked<()> {
        let end = self.end.take().expect("it was read");
        let End { entries, last, pending, counts } = end;
        for (id, op) in &entries {
            self.know(*id, *op)?;
            if self.entry(*id).refused {
                return violation("refused is not applied", format!("{op} was refused: {id:?}"));
            }
        }
        let there: BTreeMap<Id, usize> = entries.into_iter().collect();
        let mut owners: BTreeMap<Id, &str> = BTreeMap::new();
        let mut left = counts;
        for (id, consumer) in &pending {
            let counted = left.get_mut(consumer).is_some_and(|left| {
                *left = left.wrapping_sub(1);
                *left < u64::MAX
            });
            if !counted || owners.insert(*id, consumer).is_some() || !there.contains_key(id) {
                return violation("one consumer", format!("{id:?} waits for {consumer}"));
            }
        }
        if let Some((consumer, left)) = left.iter().find(|(_, left)| **left > 0) {
            let what = format!("{consumer} has {left} entries more than wait for it");
            return violation("one consumer", what);
        }
        let maybe_acknowledged = |id: Id| {
            unanswered
                .iter()
                .any(|job| matches!(job, Job::Acknowledge { id: other } if other == &id))
        };
        for (op, entry) in &self.entries {
            let Some(id) = entry.id else { continue };
            let owner = owners.get(&id).copied();
            if !there.contains_key(&id) {
                return violation("nothing lost", format!("entry {id:?} of {op} is gone"));
            }
            let is_given = !entry.given.is_empty() || owner.is_some();
            if is_given && id > last {
                return violation("new once", format!("{id:?} would be given out again"));
            }
            if entry.acknowledged.is_some() && owner.is_some() {
                return violation("acknowledged once", format!("{id:?} waits for {owner:?}"));
            }
            let is_done = entry.acknowledged.is_some() || maybe_acknowledged(id);
            if id <= last && !is_done && owner.is_none() {
                let what = format!("{id:?} waits for nobody: {entry:?}");
                return violation("nothing lost", what);
            }
            if let Some(owner) = owner.filter(|owner| !may_have(entry, owner, unanswered)) {
                let what = format!("{id:?} waits for {owner}, and was given to {:?}", entry.given);
                return violation("one consumer", what);
            }
        }
        let vain = self.vain.iter().find(|(id, times)| {
            let done = self.entries[&self.ids[id]].acknowledged;
            done.is_none_or(|done| done.asked_us > times.heard_us) && !maybe_acknowledged(*id)
        });
        match vain {
            None => Ok(()),
            Some((id, times)) => {
                let what =
                    format!("{id:?} could not be acknowledged at {times:?}, by nobody before");
                violation("nothing lost", what)
            }
        }
    }
}

pub fn is_without_group(reply: &Reply) -> bool {
    matches!(reply, Reply::Error(text) if text.starts_with("NOGROUP"))
}

/// Returns whether `owner` can own the entry: no other consumer definitely received it later, or
/// `owner` has a read or claim with an unknown outcome.
fn may_have(entry: &Entry, owner: &str, unanswered: &[&Job]) -> bool {
    let is_owner = |consumer: &u32| consumer.to_string() == owner;
    let is_last = |(consumer, times): &(u32, Times)| {
        let since =
            |(other, later): &(u32, Times)| other != consumer && later.asked_us > times.heard_us;
        is_owner(consumer) && !entry.given.iter().any(since)
    };
    let may_take = |job: &&Job| match job {
        Job::Take { consumer, .. } | Job::TakeOver { consumer, .. } => is_owner(consumer),
        Job::Add | Job::Acknowledge { .. } => false,
    };
    entry.given.iter().any(is_last) || unanswered.iter().any(may_take)
}

#[test]
fn an_entry_is_acknowledged_or_waits_for_one_consumer() {
    const ID: Id = (7, 0);
    let bulk = |text: &str| Reply::bulk(text.to_owned());
    let entries = || {
        let fields = Reply::Array(vec![bulk("element"), bulk("00000000")]);
        Reply::Array(vec![Reply::Array(vec![bulk("7-0"), fields])])
    };
    let take = |consumer| {
        let stream = Reply::Array(vec![bulk(STREAM), entries()]);
        (Job::Take { consumer, count: 1 }, Reply::Array(vec![stream]))
    };
    let take_over = |consumer| {
        let parts = vec![bulk("0-0"), entries(), Reply::Array(Vec::new())];
        (Job::TakeOver { consumer, idle_ms: 1, count: 1 }, Reply::Array(parts))
    };
    let done = |reply| (Job::Acknowledge { id: ID }, Reply::Integer(reply));
    // Adds one entry and runs `jobs` in sequence. `last` and `owner` give the final state, and
    // `unanswered` the operations with an unknown outcome.
    let run = |jobs: &[(Job, Reply)], last: Id, owner: Option<u32>, unanswered: &[&Job]| {
        let mut consumers = Consumers::default();
        consumers.ask(0, &Job::Add);
        consumers.hear(0, &Job::Add, &Outcome::Reply(bulk("7-0")), (1, 2))?;
        for (op, (job, reply)) in (1..).zip(jobs) {
            let times = (10 * op as u64, 10 * op as u64 + 5);
            consumers.hear(op, job, &Outcome::Reply(reply.clone()), times)?;
        }
        let owner = owner.map(|owner| owner.to_string());
        consumers.end = Some(End {
            entries: vec![(ID, 0)],
            last,
            pending: owner.iter().map(|owner| (ID, owner.clone())).collect(),
            counts: owner.into_iter().map(|owner| (owner, 1)).collect(),
        });
        consumers.check(unanswered)
    };
    assert!(run(&[], (0, 0), None, &[]).is_ok());
    assert!(run(&[], ID, None, &[]).is_err(), "nobody was given it");
    assert!(run(&[take(1)], ID, Some(1), &[]).is_ok());
    assert!(run(&[take(1)], (0, 0), Some(1), &[]).is_err(), "it would be new again");
    assert!(run(&[take(1)], ID, None, &[]).is_err(), "lost");
    assert!(run(&[take(1), take(2)], ID, Some(2), &[]).is_err(), "new twice");
    assert!(run(&[take(1), take_over(2)], ID, Some(2), &[]).is_ok());
    assert!(run(&[take(1), take_over(2)], ID, Some(1), &[]).is_err(), "another has it");
    assert!(run(&[take(1), done(1), done(0)], ID, None, &[]).is_ok());
    assert!(run(&[take(1), done(1)], ID, Some(1), &[]).is_err(), "it came back");
    assert!(run(&[take(1), done(1), done(1)], ID, None, &[]).is_err(), "twice");
    assert!(run(&[take(1), done(1), take_over(2)], ID, None, &[]).is_err(), "given out again");
    assert!(run(&[take(1), done(0)], ID, Some(1), &[]).is_err(), "it did not wait");
    assert!(run(&[take(1)], ID, None, &[&done(1).0]).is_ok(), "perhaps it was acknowledged");
    assert!(run(&[], ID, Some(3), &[&take(3).0]).is_ok(), "perhaps 3 was given it");
    assert!(run(&[take(1)], ID, Some(3), &[&take_over(3).0]).is_ok(), "perhaps 3 took it over");
}
