//! A client of the proxy publishes numbers in every way, and other clients of the proxy subscribe to them.
//!
//! A subscriber must get every acknowledged number from its subscription on, once and in order, and no
//! refused one. It must hear once of each key that expires. Its connection may end, but not after a gap.

use std::collections::BTreeSet;

use bytes::Bytes;
use fastrand::Rng;
use resp::Reply;

use super::{Checked, violation};

/// The name of the check.
pub const CHECK: &str = "subscribers";
/// The requests with which the publisher begins. Each must get `OK`.
pub const SET_UP: [&str; 2] = ["SELECT 11", "CONFIG SET notify-keyspace-events E$x"];
/// The requests with which a subscriber begins.
pub const SUBSCRIBE: [&str; 3] = [
    "SUBSCRIBE numbers __keyevent@11__:set __keyevent@11__:expired",
    "PSUBSCRIBE number:*",
    "SSUBSCRIBE numbers",
];

/// Splits commands at their spaces.
pub fn requests(lines: &[impl AsRef<str>]) -> Vec<Vec<Bytes>> {
    let words = |line: &str| line.split(' ').map(|word| word.to_owned().into()).collect();
    lines.iter().map(|line| words(line.as_ref())).collect()
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Fate {
    Unknown,
    Acknowledged,
    Refused,
}

#[derive(Default)]
pub struct Publisher {
    /// The fate of each number.
    fates: Vec<Fate>,
    /// The numbers that are the names of keys which expire.
    keys: BTreeSet<usize>,
    /// The numbers in flight, each with the position of the reply that tells its fate.
    in_flight: Vec<(usize, usize)>,
}

impl Publisher {
    /// Returns the next pipeline, whose replies must be passed to [`Publisher::settle`].
    pub fn next_pipeline(&mut self, rng: &mut Rng) -> Vec<String> {
        let mut lines = Vec::new();
        for _ in 0..rng.u8(1..4) {
            let (number, form) = (self.fates.len(), rng.u8(..7));
            let publish = format!("PUBLISH numbers {number}");
            let commands = match form {
                0 => publish,
                1 => format!("PUBLISH number:{number} {number}"),
                2 => format!("S{publish}"),
                3 => format!("MULTI;INCR count;{publish};EXEC"),
                4 => format!("MULTI;{publish};AK.ASSERT none PRESENT;EXEC"),
                5 => format!("EVAL return(redis.call('publish','numbers',ARGV[1])) 0 {number}"),
                _ => {
                    self.keys.insert(number);
                    format!("SET {number} x PX {}", rng.u32(1..300))
                }
            };
            lines.extend(commands.split(';').map(str::to_owned));
            self.fates.push(Fate::Unknown);
            self.in_flight.push((number, lines.len() - 1));
        }
        lines
    }

    pub fn settle(&mut self, replies: &[Reply]) {
        for (number, position) in self.in_flight.drain(..) {
            self.fates[number] = match replies.get(position) {
                None => Fate::Unknown,
                Some(Reply::Error(text)) if text.starts_with("UNCERTAIN") => Fate::Unknown,
                Some(Reply::Error(_)) => Fate::Refused,
                Some(_) => Fate::Acknowledged,
            };
        }
    }
}

/// What one connection has received.
pub struct Subscriber {
    /// The numbers below this one were settled before the subscription was sent.
    earliest: usize,
    /// The first number that was sent after the last subscription had been confirmed.
    due_from: Option<usize>,
    numbers: BTreeSet<usize>,
    expired: BTreeSet<usize>,
}

impl Subscriber {
    /// Creates the record of a connection that is about to send [`SUBSCRIBE`].
    pub fn new(publisher: &Publisher) -> Subscriber {
        let earliest = publisher.fates.len() - publisher.in_flight.len();
        Subscriber { earliest, due_from: None, numbers: BTreeSet::new(), expired: BTreeSet::new() }
    }

    /// Takes a message or a confirmation, and returns whether it was a message.
    pub fn hear(&mut self, parts: &[Reply], publisher: &Publisher) -> Checked<bool> {
        if parts.first() == Some(&Reply::bulk("ssubscribe")) {
            self.due_from = Some(publisher.fates.len());
        }
        let [.., Reply::Bulk(channel), Reply::Bulk(text)] = parts else { return Ok(false) };
        let number: usize = String::from_utf8_lossy(text).parse().expect("a number");
        let is_right = match channel.ends_with(b":expired") {
            true => self.expired.insert(number),
            false => {
                let is_next = number >= self.earliest && self.numbers.last() < Some(&number);
                is_next && self.numbers.insert(number)
            }
        };
        let (earliest, last) = (self.earliest, self.numbers.last());
        match is_right {
            true => Ok(true),
            false => violation(CHECK, format!("got {parts:?} after {last:?}, from {earliest} on")),
        }
    }

    /// Checks what has arrived. Returns what must still arrive if the connection stays open.
    pub fn check(&self, publisher: &Publisher) -> Checked<Option<String>> {
        let mut received = self.numbers.iter().chain(&self.expired);
        if let Some(number) = received.find(|it| publisher.fates[**it] == Fate::Refused) {
            return violation(CHECK, format!("got {number}, which was refused or rolled back"));
        }
        let Some(due_from) = self.due_from else { return Ok(Some("its confirmation".to_owned())) };
        let is_due = |it: &usize| *it >= due_from && publisher.fates[*it] == Fate::Acknowledged;
        let missing =
            (0..publisher.fates.len()).filter(is_due).find(|it| !self.numbers.contains(it));
        if let Some(number) = missing {
            return match self.numbers.last().filter(|last| **last > number) {
                Some(last) => violation(CHECK, format!("got {last}, but not {number}")),
                None => Ok(Some(format!("the number {number}"))),
            };
        }
        let unheard = publisher.keys.difference(&self.expired).copied().find(is_due);
        Ok(unheard.map(|key| format!("the expiry of the key {key}")))
    }
}
