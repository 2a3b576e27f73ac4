//! The simulated connections between nodes, and the queue of events ordered by true time.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::ops::Range;

use arakoon_paxos::{Incarnation, Message};

/// A scheduled event.
pub enum Event {
    Deliver {
        from: usize,
        incarnation: Incarnation,
        to: usize,
        message: Message,
    },
    Tick {
        node: usize,
        process: u32,
    },
    Synced {
        node: usize,
        process: u32,
    },
    Start {
        node: usize,
        process: u32,
    },
    /// The process crashes and restarts immediately.
    Crash {
        node: usize,
        process: u32,
    },
    /// A snapshot transfer completes, if its source is reachable.
    Snapshot {
        node: usize,
        process: u32,
    },
    Propose,
    Fault,
    /// The operator requests a member change.
    Change,
    /// The next step of the fault sequence runs.
    Step,
}

impl Event {
    /// Returns the node that the event is for. If the event applies only to one run of that node
    /// between restarts, also returns the process number of that run.
    pub fn target(&self) -> Option<(usize, Option<u32>)> {
        match self {
            Event::Deliver { to, .. } => Some((*to, None)),
            Event::Tick { node, process }
            | Event::Synced { node, process }
            | Event::Start { node, process }
            | Event::Crash { node, process }
            | Event::Snapshot { node, process } => Some((*node, Some(*process))),
            Event::Propose | Event::Fault | Event::Change | Event::Step => None,
        }
    }
}

/// Events ordered by time. Simultaneous events keep their insertion order.
#[derive(Default)]
pub struct Queue {
    /// The time, insertion number and index in `events` of each event. The heap holds these small
    /// tuples because they are cheaper to move than events.
    order: BinaryHeap<Reverse<(u64, u64, usize)>>,
    events: Vec<Option<Event>>,
    free: Vec<usize>,
    added: u64,
}

impl Queue {
    pub fn add(&mut self, at_us: u64, event: Event) {
        let index = self.free.pop().unwrap_or_else(|| {
            self.events.push(None);
            self.events.len() - 1
        });
        self.events[index] = Some(event);
        self.added += 1;
        self.order.push(Reverse((at_us, self.added, index)));
    }

    pub fn take(&mut self) -> Option<(u64, Event)> {
        let Reverse((at_us, _, index)) = self.order.pop()?;
        self.free.push(index);
        self.events[index].take().map(|event| (at_us, event))
    }
}

/// The number of connections from each node to each other node. Heartbeats use a separate
/// connection.
pub const CHANNELS: usize = 2;
/// The channels that carry everything except heartbeats.
pub const ENTRIES: Range<usize> = 0..1;

pub fn channel(message: &Message) -> usize {
    usize::from(matches!(message, Message::Heartbeat { .. } | Message::HeartbeatReply { .. }))
}

/// What happens to messages on a cut connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cut {
    Drops,
    /// The messages arrive when the connection is restored.
    Delays,
}

#[derive(Clone, Copy)]
struct Link {
    cut: Cut,
    cut_until_us: u64,
    /// The arrival time of the latest message that was scheduled for in-order delivery.
    last_us: u64,
}

pub struct Links {
    member_count: usize,
    links: Vec<Link>,
}

impl Links {
    pub fn new(member_count: usize) -> Links {
        let link = Link { cut: Cut::Drops, cut_until_us: 0, last_us: 0 };
        Links { member_count, links: vec![link; member_count * member_count * CHANNELS] }
    }

    fn link(&mut self, from: usize, to: usize, channel: usize) -> &mut Link {
        &mut self.links[(from * self.member_count + to) * CHANNELS + channel]
    }

    pub fn cut(&mut self, from: usize, to: usize, channel: usize, cut: Cut, until_us: u64) {
        let link = self.link(from, to, channel);
        (link.cut, link.cut_until_us) = (cut, until_us);
    }

    pub fn cut_all(&mut self, from: usize, to: usize, cut: Cut, until_us: u64) {
        (0..CHANNELS).for_each(|channel| self.cut(from, to, channel, cut, until_us));
    }

    pub fn is_cut(&mut self, from: usize, to: usize, channel: usize, now_us: u64) -> bool {
        self.link(from, to, channel).cut_until_us > now_us
    }

    /// Returns whether all connections from one node to another drop their messages.
    pub fn drops_all(&mut self, from: usize, to: usize, now_us: u64) -> bool {
        (0..CHANNELS).all(|channel| {
            let link = self.link(from, to, channel);
            link.cut_until_us > now_us && link.cut == Cut::Drops
        })
    }

    /// Returns the arrival time of a message that is sent at `now_us` with a delay of `delay_us`,
    /// or `None` if the message is lost.
    pub fn arrives_us(
        &mut self,
        (from, to, channel): (usize, usize, usize),
        now_us: u64,
        delay_us: u64,
    ) -> Option<u64> {
        let link = self.link(from, to, channel);
        if link.cut_until_us > now_us && link.cut == Cut::Drops {
            return None;
        }
        link.last_us = link.last_us.max(now_us.max(link.cut_until_us) + delay_us);
        Some(link.last_us)
    }

    pub fn heal(&mut self) {
        self.links.iter_mut().for_each(|link| link.cut_until_us = 0);
    }
}
