//! The released traits and methods of a node that carry a [`NodeMessage`].

use std::path::PathBuf;
use std::sync::Arc;

use super::{Input, NodeMessage};
use crate::command::users::Seed;
use crate::disk::Disk;
use crate::keyspace::EventClasses;
use crate::node::apply::ClusterListener;
use crate::node::environment::{ApplyJob, ReadPurpose, SnapshotJob};
use crate::node::runtime::{Fatal, MembersListener, SyncListener};
use crate::node::startup::OpenedNode;
use crate::node::timings::Timings;
use crate::node::{
    self, Driver, EventListener, Eviction, Inbox, Node, PeerMessage, PeerOutbox, Status,
};
use crate::paxos::{Index, NodeId, Save};
use crate::peers::Profile;

/// Implements an internal trait with a program's implementation of the released one. It drops the
/// messages that [`NodeMessage`] lacks, as a node of an older release does.
struct Adapter<T>(T);

/// The disk, network and store as the consensus loop uses them. No method blocks.
pub trait Environment {
    fn save(&mut self, saves: Vec<Save>);
    fn send(&mut self, to: NodeId, message: NodeMessage);
    fn read(&mut self, purpose: ReadPurpose);
    fn apply(&mut self, job: ApplyJob);
    fn snapshot(&mut self, job: SnapshotJob);
    fn compact_log(&mut self, below: Index);
    fn publish(&mut self, status: &Arc<Status>);
    fn close_clients(&mut self);
    fn report_no_users(&mut self);
    fn is_memory_full(&self) -> bool;
    fn admits_writes(&self) -> bool;
    fn stalls_writes(&self) -> bool {
        self.is_memory_full()
    }
    fn is_disk_tight(&self) -> bool {
        false
    }
    fn disk_needed_bytes(&self) -> u64 {
        0
    }
    fn note_peer_connected(&mut self) {}
    fn store_makes_progress(&mut self) -> bool {
        false
    }
    fn apply_thread_has_computed(&mut self) -> bool {
        false
    }
    fn note_writes_proposed(&self);
    fn time_proposal(&self, _index: Index, _arrived_us: u64) {}
    fn peer_version(&self, node: NodeId) -> Option<u16>;
    fn peer_has_ended(&self, node: NodeId) -> bool;
    fn peer_profile(&self, node: NodeId) -> Option<Arc<Profile>>;
    fn mark_log(&mut self, cluster_version: u16);
    fn wall_ms(&self) -> u64;
    fn was_paused(&mut self) -> bool;
}

impl node::Environment for Adapter<&mut dyn Environment> {
    fn send(&mut self, to: NodeId, message: PeerMessage) {
        if let Ok(message) = message.try_into() {
            self.0.send(to, message);
        }
    }
    fn save(&mut self, saves: Vec<Save>) {
        self.0.save(saves)
    }
    fn read(&mut self, purpose: ReadPurpose) {
        self.0.read(purpose)
    }
    fn apply(&mut self, job: ApplyJob) {
        self.0.apply(job)
    }
    fn snapshot(&mut self, job: SnapshotJob) {
        self.0.snapshot(job)
    }
    fn compact_log(&mut self, below: Index) {
        self.0.compact_log(below)
    }
    fn publish(&mut self, status: &Arc<Status>) {
        self.0.publish(status)
    }
    fn close_clients(&mut self) {
        self.0.close_clients()
    }
    fn report_no_users(&mut self) {
        self.0.report_no_users()
    }
    fn is_memory_full(&self) -> bool {
        self.0.is_memory_full()
    }
    fn admits_writes(&self) -> bool {
        self.0.admits_writes()
    }
    fn stalls_writes(&self) -> bool {
        self.0.stalls_writes()
    }
    fn is_disk_tight(&self) -> bool {
        self.0.is_disk_tight()
    }
    fn disk_needed_bytes(&self) -> u64 {
        self.0.disk_needed_bytes()
    }
    fn note_peer_connected(&mut self) {
        self.0.note_peer_connected()
    }
    fn store_makes_progress(&mut self) -> bool {
        self.0.store_makes_progress()
    }
    fn apply_thread_has_computed(&mut self) -> bool {
        self.0.apply_thread_has_computed()
    }
    fn note_writes_proposed(&self) {
        self.0.note_writes_proposed()
    }
    fn time_proposal(&self, index: Index, arrived_us: u64) {
        self.0.time_proposal(index, arrived_us)
    }
    fn peer_version(&self, node: NodeId) -> Option<u16> {
        self.0.peer_version(node)
    }
    fn peer_has_ended(&self, node: NodeId) -> bool {
        self.0.peer_has_ended(node)
    }
    fn peer_profile(&self, node: NodeId) -> Option<Arc<Profile>> {
        self.0.peer_profile(node)
    }
    fn mark_log(&mut self, cluster_version: u16) {
        self.0.mark_log(cluster_version)
    }
    fn wall_ms(&self) -> u64 {
        self.0.wall_ms()
    }
    fn was_paused(&mut self) -> bool {
        self.0.was_paused()
    }
}

/// Sends messages to other nodes.
pub trait Outbox: Send {
    fn send(&self, to: NodeId, message: &NodeMessage);
    fn peer_version(&self, node: NodeId) -> Option<u16>;
    fn peer_has_ended(&self, node: NodeId) -> bool;
    fn peer_profile(&self, node: NodeId) -> Option<Arc<Profile>>;
}

impl node::Outbox for Adapter<Box<dyn Outbox>> {
    fn send(&self, to: NodeId, message: &PeerMessage) {
        if let Ok(message) = message.clone().try_into() {
            self.0.send(to, &message);
        }
    }
    fn peer_version(&self, node: NodeId) -> Option<u16> {
        self.0.peer_version(node)
    }
    fn peer_has_ended(&self, node: NodeId) -> bool {
        self.0.peer_has_ended(node)
    }
    fn peer_profile(&self, node: NodeId) -> Option<Arc<Profile>> {
        self.0.peer_profile(node)
    }
}

impl Outbox for Arc<PeerOutbox> {
    fn send(&self, to: NodeId, message: &NodeMessage) {
        node::Outbox::send(self, to, &message.clone().into());
    }
    fn peer_version(&self, node: NodeId) -> Option<u16> {
        node::Outbox::peer_version(self, node)
    }
    fn peer_has_ended(&self, node: NodeId) -> bool {
        node::Outbox::peer_has_ended(self, node)
    }
    fn peer_profile(&self, node: NodeId) -> Option<Arc<Profile>> {
        node::Outbox::peer_profile(self, node)
    }
}

/// The dependencies and settings that a node needs besides its recovered state.
pub struct NodeDependencies {
    pub directory: PathBuf,
    pub disk: Arc<dyn Disk>,
    pub outbox: Box<dyn Outbox>,
    pub close_clients: Arc<dyn Fn() + Send + Sync>,
    pub cluster_known: ClusterListener,
    pub master_changed: Arc<dyn Fn(Option<NodeId>) + Send + Sync>,
    pub members_changed: MembersListener,
    pub on_log_sync: SyncListener,
    pub log_keep_bytes: u64,
    pub disk_reserve_bytes: u64,
    pub on_node_event: EventListener,
    pub default_event_classes: EventClasses,
    pub user_seed: Arc<Seed>,
    pub last_users_change: Index,
    pub fatal: Fatal,
}

impl Node {
    pub fn start(
        opened: OpenedNode,
        dependencies: NodeDependencies,
        runtime: &tokio::runtime::Handle,
    ) -> std::io::Result<Node> {
        let dependencies = node::NodeDependencies {
            directory: dependencies.directory,
            disk: dependencies.disk,
            outbox: Box::new(Adapter(dependencies.outbox)),
            close_clients: dependencies.close_clients,
            cluster_known: dependencies.cluster_known,
            master_changed: dependencies.master_changed,
            members_changed: dependencies.members_changed,
            on_log_sync: dependencies.on_log_sync,
            log_keep_bytes: dependencies.log_keep_bytes,
            disk_reserve_bytes: dependencies.disk_reserve_bytes,
            on_node_event: dependencies.on_node_event,
            default_event_classes: dependencies.default_event_classes,
            user_seed: dependencies.user_seed,
            last_users_change: dependencies.last_users_change,
            fatal: dependencies.fatal,
        };
        Node::spawn(opened, dependencies, runtime)
    }
}

impl Driver {
    pub fn step(
        &mut self,
        now_us: u64,
        inputs: impl IntoIterator<Item = Input>,
        environment: &mut dyn Environment,
    ) {
        self.advance(now_us, inputs.into_iter().map(Into::into), &mut Adapter(environment));
    }
}

impl Inbox {
    pub fn push(&self, input: Input) {
        self.enqueue(input.into());
    }

    pub fn push_quietly(&self, input: Input) {
        self.enqueue_quietly(input.into());
    }

    pub fn take(&self, into: &mut Vec<Input>) {
        let mut inputs = Vec::new();
        self.dequeue_all(&mut inputs);
        into.extend(inputs.into_iter().filter_map(|input| Input::try_from(input).ok()));
    }
}

impl Eviction {
    pub fn take_report(&self, master: NodeId) -> Option<NodeMessage> {
        node::take_use_report(self, master)?.try_into().ok()
    }
}

impl Timings {
    pub fn note_message(&self, from: NodeId, message: &NodeMessage) {
        self.note_received(from, &message.clone().into());
    }
}
