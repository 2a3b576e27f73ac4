//! A real node behind the sessions.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use tokio::sync::{Notify, oneshot};

use super::{Backend, NodeInfo, NodeRole, PeerInfo, Submission, Synced};
use crate::config::{ClusterConfig, NodeConfig};
use crate::disk::{Disk, RealDisk};
use crate::keyspace::{Meta, ScriptLimits};
use crate::node::heads::HeadDirectory;
use crate::node::{self, HandOverOrder, Handle, PeerOutbox, Role, Status};
use crate::paxos::{FollowerStatus, Membership, NodeId};
use crate::server::blocking::phases::Permit;
use crate::server::blocking::queues::Respond;
use crate::server::discovery::masters::Masters;
use crate::server::discovery::sentinel_events::{Event, Observer};
use crate::server::discovery::topology::node_id;
use crate::server::handover::{HandOver, HandOverRefused, Target};
use crate::server::long_reads::LongReads;
use crate::server::outcomes::Outcomes;
use crate::server::refusal::Refusal;
use crate::server::startup::ServerOptions;
use crate::server::status::process::with_process;
use crate::server::status::trouble::{is_leaderless, trouble};
use crate::store::{Rows, StoreError};

/// Disk use is summed at most this often.
const DISK_USE_EVERY: Duration = Duration::from_secs(1);

/// The parts of a running node that its backend uses besides the [`Handle`]. The simulator uses the default, which has
/// no snapshots and no reachable peers.
pub struct NodeServices {
    /// The snapshots that the node writes.
    pub heads: Option<HeadDirectory>,
    /// The connections to the other nodes.
    pub peers: Arc<PeerOutbox>,
    /// The queues that carry outcomes to the I/O threads.
    pub outcomes: Arc<Outcomes>,
}

impl Default for NodeServices {
    fn default() -> NodeServices {
        NodeServices { heads: None, peers: Arc::default(), outcomes: Arc::new(Outcomes::new(1)) }
    }
}

/// What sessions need of a running node.
pub struct NodeBackend {
    handle: Handle,
    cluster: ClusterConfig,
    own_config: NodeConfig,
    membership: Arc<Membership>,
    clients_max: usize,
    started: Instant,
    /// By the wall clock, in ms since the epoch.
    started_ms: u64,
    /// Where the data is: an absolute path.
    directory: String,
    outcomes: Arc<Outcomes>,
    disk_used: Mutex<Option<(Instant, u64)>>,
    masters: Masters,
    observer: Mutex<Observer>,
    links: Arc<PeerOutbox>,
    long_reads: LongReads,
    /// `None` in simulations.
    heads: Option<HeadDirectory>,
    stop: Notify,
    /// Ends the process.
    fatal: node::runtime::Fatal,
}

impl NodeBackend {
    /// Creates the backend of a running node.
    pub fn new(
        handle: Handle,
        options: &ServerOptions,
        clients_max: usize,
        fatal: node::runtime::Fatal,
        services: NodeServices,
    ) -> NodeBackend {
        let NodeServices { heads, peers, outcomes } = services;
        let directory = &options.node().dir;
        let directory = directory.canonicalize().unwrap_or_else(|_| directory.clone());
        NodeBackend {
            directory: directory.display().to_string(),
            started_ms: node::clock::wall_ms(),
            handle,
            cluster: options.config.cluster.clone(),
            own_config: options.node().clone(),
            membership: options.membership.clone(),
            clients_max,
            started: Instant::now(),
            outcomes,
            disk_used: Mutex::new(None),
            masters: Masters::default(),
            observer: Mutex::default(),
            links: peers,
            long_reads: LongReads::default(),
            heads,
            stop: Notify::new(),
            fatal,
        }
    }

    /// Waits until a client tells this node to stop.
    pub async fn shutdown_requested(&self) {
        self.stop.notified().await;
    }

    /// Why this node or its cluster cannot do its part, if so.
    pub fn trouble(&self) -> Option<String> {
        self.trouble_of(&*self.handle.status()?)
    }

    /// Whether the node has not led or followed since it started, and no other node refuses it.
    pub fn waits_for_others(&self) -> bool {
        let mut nodes = self.membership.ids();
        self.handle.status().is_none_or(|status| status.followed_until_us == 0)
            && nodes.all(|node| self.links.refusal(node).is_none())
    }

    fn trouble_of(&self, status: &Status) -> Option<String> {
        let reaches = |node| node == self.membership.own_id() || self.links.stand(node);
        trouble(
            status,
            self.handle.boot_us(),
            self.cluster.lease,
            &self.membership,
            reaches,
            |node| self.links.refusal(node),
        )
    }

    fn is_leaderless(&self, status: &Status) -> bool {
        let lease_us = self.cluster.lease.as_micros() as u64;
        is_leaderless(status, self.handle.boot_us(), lease_us)
    }

    /// Another master is known, or none. To be told of every change, in order.
    pub fn master_changed(&self, master: Option<NodeId>) {
        self.masters.note(master, self.handle.boot_us());
    }

    /// What a Sentinel would publish of all that has changed since the last call.
    pub fn events(&self) -> Vec<Event> {
        let Some(status) = self.handle.status() else { return Vec::new() };
        let no_successor = matches!(status.refusal, node::Refusal::ClusterDown(_));
        let lost = status.master.is_none() && no_successor;
        self.observer.lock().look(&self.nodes(Some(&status)), lost)
    }

    /// The nodes, and who of them is master.
    fn nodes(&self, status: Option<&Status>) -> NodeInfo {
        let other = status
            .and_then(|status| status.master)
            .filter(|master| *master != self.membership.own_id());
        NodeInfo {
            master_disconnected: other.is_some_and(|master| !self.links.stand(master)),
            cluster_id: self.membership.cluster_name().to_owned(),
            name: self.membership.own().name.clone(),
            address: self.advertised(self.membership.own_id()),
            master_address: status.and_then(|it| self.master(it)).map(|it| self.advertised(it)),
            last_master_address: self.masters.last().map(|it| self.advertised(it)),
            epoch: status.map_or(0, |status| status.ballot.round),
            peers: status.map_or_else(Vec::new, |status| self.peers(status)),
            ..NodeInfo::default()
        }
    }

    /// The master, if one is known at this very moment: a lease may have ended since the driver's
    /// last step.
    fn master(&self, status: &Status) -> Option<NodeId> {
        let own = status.master == Some(self.membership.own_id());
        status.master.filter(|_| !own || self.handle.boot_us() < status.serving_until_us)
    }

    /// Has the driver propose a submission of a client on that I/O thread. If `to` is dropped, the outcome is unknown.
    /// The permit is dropped with the outcome.
    pub(in crate::server) fn submit(
        &self,
        submission: Submission,
        thread: usize,
        to: oneshot::Sender<node::Outcome>,
        permit: Option<Permit>,
    ) {
        // A submission with a permit may come from another thread, and others wait for it.
        let is_urgent = permit.is_some();
        let outcomes = self.outcomes.clone();
        let respond = Box::new(move |outcome| {
            outcomes.send(thread, to, outcome);
            drop(permit);
        });
        let submission = submission.for_driver(self.handle.boot_us(), respond);
        if is_urgent {
            return self.handle.submit(submission);
        }
        self.handle.submit_quietly(submission);
        self.outcomes.note_submitted(thread);
    }

    /// Has the driver propose it. Whoever has the outcome responds, the apply thread as a rule.
    pub fn propose(&self, submission: Submission, respond: Respond) {
        let respond =
            Box::new(move |outcome: node::Outcome| respond(outcome.map_err(Refusal::from)));
        self.handle.submit(submission.for_driver(self.handle.boot_us(), respond));
    }

    /// Where this node listens for clients.
    pub(in crate::server) fn own_address(&self) -> &str {
        &self.own_config.client
    }

    fn advertised(&self, node: NodeId) -> String {
        self.membership.get(node).map_or_else(String::new, |member| member.client_address.clone())
    }

    fn disk_used_bytes(&self) -> u64 {
        let mut known = self.disk_used.lock();
        if let Some((at, bytes)) = *known
            && at.elapsed() < DISK_USE_EVERY
        {
            return bytes;
        }
        let bytes = directory_bytes(&self.own_config.dir);
        *known = Some((Instant::now(), bytes));
        bytes
    }

    fn peers(&self, status: &Status) -> Vec<PeerInfo> {
        let others = self.membership.other_ids();
        let info = |node: NodeId| {
            let seen = status.followers.iter().find(|follower| follower.node == node);
            let silent_us_max = 2 * self.cluster.lease.as_micros() as u64;
            let is_master = status.master == Some(node);
            let matched = seen.map_or(0, |follower| follower.matched.0);
            PeerInfo {
                name: self.membership.name(node).to_owned(),
                address: self.advertised(node),
                reachable: match seen {
                    Some(follower) => follower.silent_us < silent_us_max,
                    None => is_master || self.links.stand(node),
                },
                applied_index: if is_master { status.chosen.0 } else { matched },
                silent_ms: match seen {
                    Some(follower) => follower.silent_us / 1000,
                    None if is_master => status.leader_silent_us / 1000,
                    None => 0,
                },
                lag_entries: status.chosen.0.saturating_sub(matched),
            }
        };
        others.map(info).collect()
    }

    /// Further lines of INFO's own section; `arakoon status` reads them.
    fn more(&self, status: &Status, now_us: u64) -> Vec<(String, String)> {
        let keys: u64 = Meta::read(&self.handle.store().read())
            .map_or(0, |meta| meta.databases.iter().map(|database| database.keys).sum());
        let master = self.master(status).map(|node| self.advertised(node));
        let catch_up = status.catch_up.map_or("none".to_string(), |it| {
            format!("head, {} of {} bytes", it.kept_bytes, it.size_bytes)
        });
        let mismatch = status.head_mismatch.map_or(String::new(), |(index, node)| {
            format!("at index {index}, seen with {}", self.membership.name(node))
        });
        let serves = now_us < status.serving_until_us && status.updates_lack.is_empty();
        let part = match self.is_leaderless(status) {
            true => "leaderless",
            false => status.role.name(),
        };
        let identity = status.cluster.map_or(String::new(), |(identity, _)| identity.to_string());
        let mut lines = vec![
            ("part", part.to_string()),
            ("trouble", self.trouble_of(status).unwrap_or_default()),
            ("cluster_identity", identity),
            ("votes", u8::from(!matches!(status.role, Role::Joining | Role::Learner)).to_string()),
            ("quorum", u8::from(serves).to_string()),
            ("master_address", master.unwrap_or_default()),
            ("incarnation", status.incarnation.to_string()),
            ("keys", keys.to_string()),
            ("log_base_index", status.base.to_string()),
            ("head_hash", status.head.map_or(String::new(), |head| head.short_hash())),
            ("head_mismatch", mismatch),
            ("history_conflict", status.conflict.map_or(String::new(), |index| index.to_string())),
            ("log_rank", status.rank.encode()),
            ("catch_up", catch_up),
            ("queue", status.queued.to_string()),
            ("clock_off_ms", status.clock_off_ms.to_string()),
            ("layers_bytes", self.handle.store().undrained().memory_bytes.to_string()),
            ("drained_index", self.handle.store().drained().to_string()),
        ]
        .into_iter()
        .map(|(name, value)| (name.to_string(), value))
        .collect::<Vec<_>>();
        lines.extend(crate::server::versions::info_fields(status, &self.membership));
        for (id, member) in self.membership.iter() {
            let value = format!(
                "name={},client={},peer={}",
                member.name, member.client_address, member.peer_address
            );
            lines.push((format!("member{}", id.0 + 1), value));
        }
        for follower in &status.followers {
            let name = self.membership.name(follower.node);
            let value = format!(
                "matched={},votes={},silent_ms={},behind={}",
                follower.matched,
                u8::from(follower.votes),
                follower.silent_us / 1000,
                u8::from(follower.behind)
            );
            lines.push((format!("follower_{name}"), value));
        }
        lines
    }
}

impl Backend for NodeBackend {
    fn with_rows(&self, read: &mut dyn FnMut(&dyn Rows)) -> Result<u64, Refusal> {
        let view = self.handle.store().read();
        read(&view);
        Ok(view.applied())
    }

    fn with_rows_for_long(&self, read: &mut dyn FnMut(&dyn Rows)) -> Result<u64, Refusal> {
        self.long_reads.read(|| {
            let view = self.handle.store().freeze_if_ready().ok_or(Refusal::Loading)?;
            read(&view);
            Ok(view.applied())
        })
    }

    fn is_in_order(&self) -> bool {
        self.handle.store().ask_for_order()
    }

    fn put_in_order(&self) {
        self.handle.store().put_in_order();
    }

    fn lease(&self, view_index: u64) -> Result<(), Refusal> {
        self.handle.serves(view_index).map_err(Refusal::from)
    }

    fn follows(&self) -> Result<(), Refusal> {
        match self.handle.status() {
            Some(_) if self.handle.counts().is_unconfirmed() => Err(Refusal::Loading),
            Some(status) if !self.is_leaderless(&status) => Ok(()),
            _ => Err(Refusal::Loading),
        }
    }

    fn may_write(&self) -> Result<(), Refusal> {
        self.handle.may_write().map_err(Refusal::from)
    }

    fn stamp_ms(&self) -> u64 {
        self.handle.stamp_ms()
    }

    fn real_time_ms(&self) -> u64 {
        let ahead_ms = self.handle.status().map_or(0, |status| status.ahead_ms);
        self.handle.stamp_ms().saturating_add_signed(-ahead_ms)
    }

    fn synced(&self) -> Synced {
        let Some(status) = self.handle.status() else { return Synced::default() };
        let others = status.followers.iter().map(|follower| follower.matched.0).collect();
        Synced { here: status.durable.0, others }
    }

    fn info_with_process(&self) -> NodeInfo {
        with_process(self.info())
    }

    fn info(&self) -> NodeInfo {
        let now_us = self.handle.boot_us();
        let node = &self.own_config;
        let status = self.handle.status();
        let base = NodeInfo {
            lease_ms: self.cluster.lease.as_millis() as u64,
            handover: node::HandOverState::None.name(),
            master_lost_ms: self.masters.lost_us(now_us) / 1000,
            started_ms: self.started_ms,
            uptime_ms: self.started.elapsed().as_millis() as u64,
            clients_max: self.clients_max as u64,
            disk_used_bytes: self.disk_used_bytes(),
            disk_free_bytes: RealDisk.bytes_free(&node.dir).unwrap_or(0),
            directory: self.directory.clone(),
            debug_command: self.cluster.debug_command,
            events: self.handle.counts().events(),
            script_limits: ScriptLimits::read(&self.handle.store().read()).unwrap_or_default(),
            layers_bytes: self.handle.store().undrained().memory_bytes as u64,
            ..self.nodes(status.as_deref())
        };
        let Some(status) = status else {
            let more = vec![("part".to_string(), "loading".to_string())];
            return NodeInfo { more, ..base };
        };
        let head = self.heads.as_ref().and_then(HeadDirectory::newest);
        NodeInfo {
            role: match status.role {
                Role::Master => NodeRole::Master,
                Role::Leader | Role::Replica => NodeRole::Replica,
                Role::Learner | Role::Joining => NodeRole::Learner,
            },
            catching_up: status.catch_up.is_some(),
            catch_up_bytes: status.catch_up.map_or((0, 0), |it| (it.kept_bytes, it.size_bytes)),
            handover: status.handover.name(),
            ballot: status.ballot.to_string(),
            last_index: status.last.0,
            chosen_index: status.chosen.0,
            applied_index: status.applied.0,
            head_index: status.head.map_or(0, |head| head.index.0),
            head_stamp_ms: head
                .map_or(0, |head| head.stamp_ms.saturating_add_signed(-status.ahead_ms)),
            head_in_progress: self.heads.as_ref().is_some_and(HeadDirectory::is_writing),
            changes_since_head: self
                .handle
                .counts()
                .changes()
                .saturating_sub(self.heads.as_ref().map_or(0, HeadDirectory::saved_changes)),
            head_failures: self.heads.as_ref().map_or(0, HeadDirectory::failures),
            head_failed: self.heads.as_ref().is_some_and(HeadDirectory::last_failed),
            expired_keys: self.handle.counts().expired_keys(),
            updates_lack_nodes: !status.updates_lack.is_empty(),
            lease_left_ms: status.lease_until_us.saturating_sub(now_us) / 1000,
            read_only: status.updates_refused.as_ref().map(|refusal| match refusal {
                node::Refusal::Misconf(reason) => reason.to_string(),
                node::Refusal::NoReplicas(reason) => reason.clone(),
                other => format!("{other:?}"),
            }),
            more: self.more(&status, now_us),
            ..base
        }
    }

    fn write_head(&self) -> Result<(), Refusal> {
        // Also when updates are refused for want of room: it makes log droppable.
        self.handle.serves(self.handle.store().applied())?;
        self.handle.write_head();
        Ok(())
    }

    fn raise_cluster_version(&self, version: u16) -> Result<(), Refusal> {
        self.may_write()?;
        let status = self.handle.status().ok_or(Refusal::Loading)?;
        if let Some(obstacles) =
            crate::server::versions::obstacles(&status, &self.membership, version)
        {
            return Err(Refusal::TryAgain(obstacles.into()));
        }
        self.handle.raise_version(version);
        Ok(())
    }

    fn shut_down(&self) {
        self.stop.notify_one();
    }

    fn hand_over(&self, order: HandOver) -> Result<(), HandOverRefused> {
        let status = self.handle.status().ok_or(HandOverRefused::NoMaster)?;
        let leads = matches!(status.role, Role::Master | Role::Leader);
        if order.target == Target::Own {
            if leads {
                return Err(HandOverRefused::NotReplica);
            }
            if status.role != Role::Replica {
                return Err(HandOverRefused::NoReplica);
            }
            if status.master.is_none() && !order.force {
                return Err(HandOverRefused::NoMaster);
            }
            self.handle.ask_for_mastership(order.force);
            return Ok(());
        }
        if status.role != Role::Master {
            return Err(HandOverRefused::NotMaster);
        }
        if status.handover != node::HandOverState::None {
            return Err(HandOverRefused::UnderWay);
        }
        let silent_us_max = 2 * self.cluster.lease.as_micros() as u64;
        let can = |it: &&FollowerStatus| it.votes && it.silent_us < silent_us_max;
        let mut able = status.followers.iter().filter(can);
        let target = match &order.target {
            Target::Node(id) => {
                let has_id = |it: &FollowerStatus| {
                    node_id(self.membership.cluster_name(), self.membership.name(it.node)) == *id
                };
                let found = able.find(|it| has_id(it)).ok_or(HandOverRefused::NotReplica)?;
                Some(found.node)
            }
            Target::Any | Target::Own => {
                able.next().ok_or(HandOverRefused::NoReplica)?;
                None
            }
        };
        let timeout_us = order.timeout_ms.map(|ms| ms.saturating_mul(1000));
        self.handle.hand_over(HandOverOrder { target, force: order.force, timeout_us });
        Ok(())
    }

    fn abort_hand_over(&self) -> bool {
        let status = self.handle.status();
        let under_way = status.is_some_and(|it| it.handover != node::HandOverState::None);
        if under_way {
            self.handle.abort_hand_over();
        }
        under_way
    }

    fn store_failed(&self, error: StoreError) {
        // A head is replacing the store: this node is far behind and answers nobody meanwhile.
        if !matches!(error, StoreError::Replaced) {
            (self.fatal)(&format!("the store failed: {error}"));
        }
    }
}

/// Bytes of all files below a directory; what cannot be read counts nothing.
fn directory_bytes(directory: &PathBuf) -> u64 {
    let Ok(entries) = std::fs::read_dir(directory) else { return 0 };
    let bytes = |entry: std::fs::DirEntry| match entry.metadata() {
        Ok(metadata) if metadata.is_dir() => directory_bytes(&entry.path()),
        Ok(metadata) => metadata.len(),
        Err(_) => 0,
    };
    entries.flatten().map(bytes).sum()
}

impl From<node::Refusal> for Refusal {
    fn from(refusal: node::Refusal) -> Refusal {
        match refusal {
            node::Refusal::Moved { address } => Refusal::Moved { address },
            node::Refusal::ClusterDown(reason) => Refusal::ClusterDown(reason.into()),
            node::Refusal::TryAgain(reason) => Refusal::TryAgain(reason.into()),
            node::Refusal::Loading(_) => Refusal::Loading,
            node::Refusal::Misconf(reason) => Refusal::Misconf(reason.into()),
            node::Refusal::NoReplicas(reason) => Refusal::NoReplicas(reason.into()),
            node::Refusal::Uncertain => Refusal::Uncertain,
        }
    }
}
