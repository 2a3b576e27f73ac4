//! The connections between nodes, and events in the order of true time.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::ops::Range;

use arakoon::paxos::{Incarnation, Message};

/// What happens at some time.
pub enum Event {
    Deliver {
        from: usize,
        life: Incarnation,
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
    /// The process ends and starts again at once.
    End {
        node: usize,
        process: u32,
    },
    /// A head that a node fetches is there, if its source is.
    Head {
        node: usize,
        process: u32,
    },
    Propose,
    Fault,
    /// The next step of the course strikes.
    Step,
}

impl Event {
    /// The node that it happens to, and the process that it is meant for, if for one.
    pub fn target(&self) -> Option<(usize, Option<u32>)> {
        match self {
            Event::Deliver { to, .. } => Some((*to, None)),
            Event::Tick { node, process }
            | Event::Synced { node, process }
            | Event::Start { node, process }
            | Event::End { node, process }
            | Event::Head { node, process } => Some((*node, Some(*process))),
            Event::Propose | Event::Fault | Event::Step => None,
        }
    }
}

/// Events by time; those of one time in the order in which they were added.
#[derive(Default)]
pub struct Queue {
    /// Time, order, and the place in `events`, which is not moved about with them.
    order: BinaryHeap<Reverse<(u64, u64, usize)>>,
    events: Vec<Option<Event>>,
    free: Vec<usize>,
    added: u64,
}

impl Queue {
    pub fn add(&mut self, at_us: u64, event: Event) {
        let place = self.free.pop().unwrap_or_else(|| {
            self.events.push(None);
            self.events.len() - 1
        });
        self.events[place] = Some(event);
        self.added += 1;
        self.order.push(Reverse((at_us, self.added, place)));
    }

    pub fn take(&mut self) -> Option<(u64, Event)> {
        let Reverse((at_us, _, place)) = self.order.pop()?;
        self.free.push(place);
        self.events[place].take().map(|event| (at_us, event))
    }
}

/// Two connections lead from each node to each other one: heartbeats have their own.
pub const CHANNELS: usize = 2;
/// All but heartbeats.
pub const ENTRIES: Range<usize> = 0..1;

pub fn channel(message: &Message) -> usize {
    usize::from(matches!(message, Message::Heartbeat { .. } | Message::HeartbeatReply { .. }))
}

/// What a connection does that is cut.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cut {
    Loses,
    /// What was sent arrives once it is whole again.
    Holds,
}

#[derive(Clone, Copy)]
struct Link {
    cut: Cut,
    cut_until_us: u64,
    /// When the last message arrives that keeps its place in the line.
    last_us: u64,
}

pub struct Links {
    seats: usize,
    links: Vec<Link>,
}

impl Links {
    pub fn new(seats: usize) -> Links {
        let link = Link { cut: Cut::Loses, cut_until_us: 0, last_us: 0 };
        Links { seats, links: vec![link; seats * seats * CHANNELS] }
    }

    fn link(&mut self, from: usize, to: usize, channel: usize) -> &mut Link {
        &mut self.links[(from * self.seats + to) * CHANNELS + channel]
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

    /// When a message arrives that is sent now and takes so long; `None`: never.
    pub fn arrives_us(
        &mut self,
        (from, to, channel): (usize, usize, usize),
        now_us: u64,
        delay_us: u64,
    ) -> Option<u64> {
        let link = self.link(from, to, channel);
        if link.cut_until_us > now_us && link.cut == Cut::Loses {
            return None;
        }
        link.last_us = link.last_us.max(now_us.max(link.cut_until_us) + delay_us);
        Some(link.last_us)
    }

    pub fn heal(&mut self) {
        self.links.iter_mut().for_each(|link| link.cut_until_us = 0);
    }
}
