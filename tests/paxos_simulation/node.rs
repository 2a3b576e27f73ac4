//! One node: its machine's clocks and disk, and the process on it.

use std::collections::VecDeque;

use arakoon::node::clock::Reading;
use arakoon::paxos::{Incarnation, Index, NodeId, Replica, Save};

use crate::disk::{Disk, Head};

/// The clocks of a machine, as functions of true time.
pub struct Clocks {
    offset_us: i64,
    /// How much faster than true time its oscillator runs.
    drift_ppm: i64,
    /// How much faster than the oscillator a time daemon has the steered clocks run.
    slew_ppm: i64,
    suspended_us: i64,
}

impl Clocks {
    pub fn new(offset_us: i64, drift_ppm: i64, slew_ppm: i64) -> Clocks {
        Clocks { offset_us, drift_ppm, slew_ppm, suspended_us: 0 }
    }

    /// What the node takes for the time at this moment.
    pub fn now_us(&self, true_us: u64) -> u64 {
        let ran_us = true_us as i64 - self.suspended_us;
        let raw_us = self.offset_us + ran_us + ran_us * self.drift_ppm / 1_000_000;
        let monotonic_us = raw_us + ran_us * self.slew_ppm / 1_000_000;
        Reading { raw_us, monotonic_us, boot_us: monotonic_us + self.suspended_us }.elapsed_us()
    }

    /// The machine was suspended for so long, and its boot clock alone knows.
    pub fn suspended(&mut self, us: u64) {
        self.suspended_us += us as i64;
    }
}

pub struct Node {
    pub clocks: Clocks,
    pub disk: Disk,
    pub life: Incarnation,
    /// A life of this seat that the cluster knows: the next one is above it.
    pub above: Option<Incarnation>,
    /// `None`: the process does not run.
    pub replica: Option<Replica>,
    /// Counts processes, so that what was meant for an earlier one is recognized.
    pub process: u32,
    /// Handed out by the replica, not on disk yet, each with the time when it will be.
    pub unsynced: VecDeque<(u64, Save)>,
    pub synced_us: u64,
    pub stalled_until_us: u64,
    pub disk_held_until_us: u64,
    /// Until then it has much to apply, and does not stand for election.
    pub catches_up_until_us: u64,
    /// Whom it fetches a head from.
    pub head_source: Option<NodeId>,
    /// A head that is here and that the log has not taken yet.
    pub head: Option<Head>,
    /// The first entry of its reign.
    pub establish: Option<Index>,
    /// Its chosen entries are checked up to here.
    pub checked: Index,
}

impl Node {
    pub fn new(clocks: Clocks, disk: Disk) -> Node {
        Node {
            clocks,
            disk,
            life: Incarnation(1),
            above: None,
            replica: None,
            process: 0,
            unsynced: VecDeque::new(),
            synced_us: 0,
            stalled_until_us: 0,
            disk_held_until_us: 0,
            catches_up_until_us: 0,
            head_source: None,
            head: None,
            establish: None,
            checked: Index(0),
        }
    }

    /// The process ends. Of what it had handed to the disk the first `kept` records are there.
    pub fn end(&mut self, kept: usize) {
        let unsynced = std::mem::take(&mut self.unsynced);
        unsynced.into_iter().take(kept).for_each(|(_, save)| self.disk.apply(save));
        self.replica = None;
        self.process += 1;
        self.stalled_until_us = 0;
        self.head_source = None;
        self.head = None;
        self.establish = None;
    }

    /// Whether it may answer reads and updates now, by its own clock.
    pub fn serves(&self, true_us: u64) -> bool {
        let (Some(replica), Some(establish)) = (&self.replica, self.establish) else {
            return false;
        };
        replica.chosen() >= establish && self.clocks.now_us(true_us) < replica.lease_until_us()
    }
}
