//! What a course is made of: steps that strike one after the other, each as soon as what makes it
//! dangerous is there.

use std::ops::Range;

use arakoon::paxos::{Index, NodeId};

use crate::cluster::Cluster;
use crate::network::{CHANNELS, Cut, ENTRIES, Event};

/// What a step waits for.
#[derive(Clone, Copy, Debug)]
pub enum When {
    /// So many milliseconds have passed since the step before.
    After(u64),
    /// This node leads and has a lease.
    Serves(usize),
    /// This node hears that leader.
    Follows { node: usize, leader: usize },
    /// This node has promised that one its vote, and taken nothing from it yet.
    Promised { node: usize, to: usize },
    /// The last entry that this node knows to be chosen is of a reign of that one.
    Knows { node: usize, of: usize },
    /// This node fetches a head.
    WantsHead(usize),
    /// This node has a vote.
    Votes(usize),
}

/// What it does.
#[derive(Clone, Debug)]
pub enum Act {
    /// This node and those do not hear each other any more.
    Part(usize, Vec<usize>),
    /// They do again.
    Join(usize, Vec<usize>),
    /// They do again, but for heartbeats.
    JoinForEntries(usize, Vec<usize>),
    /// The leader hands over to this node.
    HandOverTo(usize),
    /// The leader steps down.
    Depose,
    /// This node stands for election.
    Campaign(usize),
    /// Nothing that this node writes becomes durable for so many milliseconds.
    HoldDisk(usize, u64),
    /// This node loses its disk.
    Wipe(usize),
    /// A process ends and starts again.
    End(usize),
    /// All nodes write heads, and their logs begin later.
    Heads,
}

/// Steps in their order. What one does happens at once, in the order given.
pub type Course = Vec<(When, Vec<Act>)>;

/// The longest time until a step strikes once what it waits for is there.
const DELAY_US_MAX: u64 = 2_000;

/// How far a life is in its course.
#[derive(Default)]
pub struct Progress {
    /// The step that is next.
    at: usize,
    /// What it waits for is there.
    is_due: bool,
    /// When the one before struck.
    struck_us: u64,
}

impl Cluster {
    /// Looks whether what the next step waits for is there.
    pub fn follow_course(&mut self) {
        let Some((when, _)) = self.plan.course.get(self.course.at) else { return };
        if !self.course.is_due && self.holds(*when) {
            self.course.is_due = true;
            let delay_us = self.rng.u64(..DELAY_US_MAX);
            self.queue.add(self.now_us + delay_us, Event::Step);
        }
    }

    fn holds(&self, when: When) -> bool {
        let is = |id: NodeId, node: usize| usize::from(id.0) == node;
        let replica = |node: usize| self.nodes[node].replica.as_ref();
        match when {
            When::After(ms) => self.now_us >= self.course.struck_us + ms * 1_000,
            When::Serves(node) => self.nodes[node].serves(self.now_us),
            When::Follows { node, leader } => replica(node)
                .and_then(|replica| replica.leader())
                .is_some_and(|followed| is(followed, leader)),
            When::Promised { node, to } => {
                replica(node).map(|replica| replica.state()).is_some_and(|state| {
                    state.promised > state.accepted && is(state.promised.node, to)
                })
            }
            When::Knows { node, of } => replica(node)
                .and_then(|replica| replica.position_at(replica.chosen()))
                .is_some_and(|last| last.index > Index(0) && is(last.ballot.node, of)),
            When::WantsHead(node) => self.nodes[node].head_source.is_some(),
            When::Votes(node) => self.nodes[node].disk.state.voting,
        }
    }

    /// The next step strikes.
    pub fn take_step(&mut self) {
        let (when, acts) = self.plan.course[self.course.at].clone();
        self.note(|| format!("STEP {when:?}: {acts:?}"));
        self.course = Progress { at: self.course.at + 1, is_due: false, struck_us: self.now_us };
        for act in acts {
            match act {
                Act::Part(node, others) => self.cut_until(node, &others, 0..CHANNELS, u64::MAX),
                Act::Join(node, others) => self.cut_until(node, &others, 0..CHANNELS, 0),
                Act::JoinForEntries(node, others) => self.cut_until(node, &others, ENTRIES, 0),
                Act::HandOverTo(heir) => self.with_leaders(|leader, replica| {
                    if leader != heir {
                        replica.hand_over_to(NodeId(heir as u8), "a test");
                    }
                }),
                Act::Depose => self.with_leaders(|_, replica| replica.step_down("a test")),
                Act::Campaign(node) => self.campaign(node),
                Act::HoldDisk(node, ms) => {
                    self.nodes[node].disk_held_until_us = self.now_us + ms * 1_000;
                }
                Act::Wipe(node) => self.wipe(node, 0),
                Act::End(node) => self.crash(node, 1_000),
                Act::Heads => (0..self.plan.seats).for_each(|node| self.write_head(node)),
            }
        }
    }

    /// What one of these sends to the other is lost until then.
    fn cut_until(&mut self, node: usize, others: &[usize], channels: Range<usize>, until_us: u64) {
        for other in others {
            for channel in channels.clone() {
                self.links.cut(node, *other, channel, Cut::Loses, until_us);
                self.links.cut(*other, node, channel, Cut::Loses, until_us);
            }
        }
    }
}
