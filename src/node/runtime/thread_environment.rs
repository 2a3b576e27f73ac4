//! The driver's world in a real node: its disk, the other nodes, and the threads that work for it.

use std::cell::Cell;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use super::flush::update_delay;
use super::outbox::Outbox;
use super::shared::{Common, ReadJob, StoreJob};
use crate::node::clock;
use crate::node::clock::{DisruptionMarker, Standstill};
use crate::node::environment::{ApplyJob, Environment, HeadJob, ReadPurpose};
use crate::node::event::{News, OnNews};
use crate::node::handle::Handle;
use crate::node::message::{HeadName, NodeMessage};
use crate::node::status::Status;
use crate::paxos::{Index, NodeId, Save};
use crate::store::Undrained;

/// How often the driver looks whether the machine stood still, at most.
const LOOK_EVERY_US: u64 = 1_000;
/// A store whose memory is full counts as stalled when its engine has taken nothing for so long.
const STORE_STALLED_US: u64 = 10_000_000;

/// The driver's world.
pub(super) struct World {
    pub(super) common: Common,
    pub(super) handle: Handle,
    pub(super) on_news: OnNews,
    /// As last told: how far all logs are on their disks, added up; the newest head, and how many have failed.
    pub(super) told: (u64, (Option<HeadName>, u64)),
    pub(super) outbox: Arc<parking_lot::Mutex<Box<dyn Outbox>>>,
    pub(super) close_clients: Arc<dyn Fn() + Send + Sync>,
    /// As last told to `master_changed`.
    pub(super) master: Option<NodeId>,
    pub(super) standstill: Standstill,
    pub(super) disruptions: DisruptionMarker,
    pub(super) looks_again_at_us: u64,
    /// When an entry with updates was last proposed.
    pub(super) proposed_at_us: Cell<u64>,
    /// The store's backlog when it was last seen to change, and when that was.
    pub(super) backlog: (Undrained, u64),
    pub(super) master_changed: Arc<dyn Fn(Option<NodeId>) + Send + Sync>,
}

impl Environment for World {
    fn save(&mut self, saves: Vec<Save>) {
        self.common.saving.save(saves);
    }

    fn send(&mut self, to: NodeId, message: NodeMessage) {
        self.outbox.lock().send(to, &message);
    }

    fn read(&mut self, purpose: ReadPurpose) {
        self.common.read_jobs.push(ReadJob::Log(purpose));
    }

    fn apply(&mut self, job: ApplyJob) {
        self.common.store_jobs.push(StoreJob::Apply(job));
    }

    fn head(&mut self, job: HeadJob) {
        match job {
            HeadJob::Serve { to, partial, offset_bytes } => {
                self.common.read_jobs.push(ReadJob::Serve { to, partial, offset_bytes });
            }
            HeadJob::Release(node) => self.common.read_jobs.push(ReadJob::Release(node)),
            HeadJob::Write(position) => self.common.store_jobs.push(StoreJob::Freeze(position)),
            HeadJob::Keep(chunk) => self.common.read_jobs.push(ReadJob::Keep(chunk)),
            HeadJob::Install(name) => self.common.store_jobs.push(StoreJob::Install(name)),
        }
    }

    fn collapse_log(&mut self, below: Index) {
        self.common.saving.collapse(below);
    }

    fn publish(&mut self, status: &Arc<Status>) {
        // Nothing of this step is applied yet.
        self.common.log_durable.store(status.durable.0, Ordering::SeqCst);
        self.handle.publish(status);
        let synced = status.followers.iter().map(|follower| follower.matched.0).sum::<u64>();
        let synced = synced.wrapping_add(status.durable.0);
        let head = (status.head, self.common.heads.failures());
        let (synced_before, head_before) = std::mem::replace(&mut self.told, (synced, head));
        if synced != synced_before {
            (self.on_news)(News::Synced);
        }
        if head != head_before {
            (self.on_news)(News::HeadEnded);
        }
        if status.master != self.master {
            self.master = status.master;
            (self.master_changed)(status.master);
        }
    }

    fn close_clients(&mut self) {
        (self.close_clients)();
    }

    fn over_bound(&self) -> bool {
        self.common.store.undrained().is_full()
    }

    fn admits_updates(&self) -> bool {
        let undrained = self.common.store.undrained();
        let delay_us = update_delay(&undrained).as_micros() as u64;
        let is_early = || clock::boot_us() < self.proposed_at_us.get() + delay_us;
        !undrained.is_full() && (delay_us == 0 || !is_early())
    }

    fn store_advances(&mut self) -> bool {
        let (undrained, now_us) = (self.common.store.undrained(), clock::boot_us());
        if undrained != self.backlog.0 {
            self.backlog = (undrained, now_us);
        }
        !undrained.is_full() || now_us < self.backlog.1 + STORE_STALLED_US
    }

    fn updates_proposed(&self) {
        self.proposed_at_us.set(clock::boot_us());
    }

    fn peer_version(&self, node: NodeId) -> Option<u16> {
        self.outbox.lock().peer_version(node)
    }

    fn mark_log(&mut self, cluster_version: u16) {
        self.common.saving.mark(cluster_version);
    }

    fn wall_ms(&self) -> u64 {
        clock::wall_ms()
    }

    fn stood_still(&mut self) -> bool {
        let (boot_us, wall_us) = clock::boot_and_wall_us();
        if boot_us < self.looks_again_at_us {
            return false;
        }
        self.looks_again_at_us = boot_us + LOOK_EVERY_US;
        // Both, so that neither tells of the same standstill later.
        self.standstill.look(boot_us, wall_us) | self.disruptions.has_changed()
    }
}
