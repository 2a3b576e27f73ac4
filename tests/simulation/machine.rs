//! One machine: what stays when its process dies (disk, engine, clocks), the process, and what the
//! driver asks of it.

use std::cell::Cell;
use std::collections::VecDeque;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use arakoon::disk::{Disk, SimulatedDisk};
use arakoon::keyspace::CLUSTER_VERSION;
use arakoon::node::clock::Reading;
use arakoon::node::environment::{ApplyJob, HeadJob, ReadPurpose};
use arakoon::node::heads::HeadDirectory;
use arakoon::node::recovery::{self, NodeSettings, OpenedNode, StartError};
use arakoon::node::standstill::Standstill;
use arakoon::node::{
    Applier, Driver, EarlyStop, Environment, Frozen, HeadName, Input, NodeMessage, Status,
    VersionSettings,
};
use arakoon::paxos::{
    Ballot, DurableState, Incarnation, Index, Member, Membership, NodeId, Position, Save, SaveId,
    Settings,
};
use arakoon::store::{EngineChoice, MemoryEngine, MemoryFile, Store, StoreOptions, StorePlace};
use arakoon::transaction_log::{Options, TransactionLog};

use crate::connections::Sessions;
use crate::plan::Plan;
use crate::world::Event;

/// Wall time at the start of every run, in milliseconds since the epoch.
const WALL_START_MS: u64 = 1_700_000_000_000;

/// Where the simulated nodes live.
pub fn directory() -> PathBuf {
    PathBuf::from("/node")
}

/// A machine's clocks since it was booted, as functions of true time.
#[derive(Clone, Copy, Debug)]
pub struct BootClock {
    booted_at_us: u64,
    start_us: u64,
    /// How much faster than true time the oscillator runs, in parts per million,
    ppm: i64,
    /// and how much faster than that a time daemon has the steered clocks run.
    slew_ppm: i64,
    /// The machine stood still for so long, not counting the last time,
    stood_still_us: u64,
    /// which began and ended then.
    still_us: (u64, u64),
}

impl BootClock {
    pub fn new(booted_at_us: u64, start_us: u64, ppm: i64, slew_ppm: i64) -> BootClock {
        let (stood_still_us, still_us) = (0, (booted_at_us, booted_at_us));
        BootClock { booted_at_us, start_us, ppm, slew_ppm, stood_still_us, still_us }
    }

    /// The same machine, booted again.
    pub fn booted(self, booted_at_us: u64, start_us: u64) -> BootClock {
        BootClock::new(booted_at_us, start_us, self.ppm, self.slew_ppm)
    }

    /// The machine stands still from now on, and its clocks with it, until then.
    pub fn stand_still(&mut self, now_us: u64, until_us: u64) {
        self.go_on(now_us);
        self.stood_still_us += self.still_us.1 - self.still_us.0;
        self.still_us = (now_us, until_us);
    }

    /// If it still stands still, it does no longer.
    pub fn go_on(&mut self, now_us: u64) {
        self.still_us.1 = self.still_us.1.min(now_us).max(self.still_us.0);
    }

    /// What the node takes for the time at this true time.
    pub fn now_us(&self, true_us: u64) -> u64 {
        let (from_us, until_us) = self.still_us;
        let still_us = self.stood_still_us + true_us.clamp(from_us, until_us) - from_us;
        let passed_us = (true_us - self.booted_at_us - still_us) as i64;
        let raw_us = self.start_us as i64 + passed_us + passed_us * self.ppm / 1_000_000;
        let monotonic_us = raw_us + passed_us * self.slew_ppm / 1_000_000;
        Reading { raw_us, monotonic_us, boot_us: monotonic_us }.elapsed_us()
    }
}

/// What a machine keeps.
pub struct Machine {
    pub node: usize,
    pub disk: SimulatedDisk,
    pub engine: MemoryEngine,
    pub journal: MemoryFile,
    pub trust: MemoryFile,
    pub clock: BootClock,
    pub boots: u64,
    pub wall_offset_ms: i64,
    pub process: Option<Process>,
    /// Counts processes, so that events of an earlier one are recognized.
    pub life: u64,
    pub paused_until_us: u64,
    /// Its clocks stood still, too, and its node has not looked at them since.
    pub lacks_time: bool,
    /// What came to it meanwhile, with the places it came in.
    pub held: Vec<(u64, Event)>,
    pub stalled_until_us: u64,
    pub slow_until_us: u64,
    /// Where its store spills layers.
    spill_directory: Option<PathBuf>,
    pub paused_lately_us: u64,
    /// The chosen and applied indexes, and when they last advanced or nothing was unchosen, by the node's clock.
    pub progress: ((arakoon::paxos::Index, arakoon::paxos::Index), u64),
    pub above: Incarnation,
    /// The state that a power cut would leave.
    pub durable: DurableState,
    pub damaged: bool,
    /// It has lost its heads, and perhaps cannot start without them.
    pub headless: bool,
    /// The highest cluster version that its program supports.
    pub version: u16,
}

/// A save that is in the page cache only.
pub struct PendingSave {
    pub id: SaveId,
    pub truncate_from: Option<Index>,
    pub entries: Vec<Position>,
    pub state: Option<DurableState>,
}

/// Work of the thread that applies.
pub enum ApplyWork {
    Job(ApplyJob),
    Install(HeadName),
    Freeze(Position),
}

/// Work of the thread that writes and reads heads.
pub enum HeadWork {
    Write(Box<Frozen>),
    Job(HeadJob),
}

/// A running node.
pub struct Process {
    pub driver: Driver,
    pub log: TransactionLog,
    pub heads: HeadDirectory,
    pub store: Store,
    pub applier: Applier,
    pub incarnation: Incarnation,
    pub inbox: VecDeque<Input>,
    pub woken: bool,
    /// Until then no more updates are admitted, as if the engine were behind.
    pub held_until_us: u64,
    /// Saves that are not in the log yet, as they wait for the log's thread: a kill takes them.
    pub queued: Vec<Save>,
    /// Those in the log that are not synced: a power cut takes them.
    pub saves: VecDeque<PendingSave>,
    pub syncing: bool,
    pub applying: VecDeque<ApplyWork>,
    pub heading: VecDeque<HeadWork>,
    pub head_busy: bool,
    pub status: Arc<Status>,
    pub standstill: Standstill,
    /// The last ballot that it won.
    pub led: Ballot,
    pub sessions: Sessions,
    /// Why it must stop.
    pub failed: Option<String>,
}

impl Machine {
    pub fn new(node: usize, plan: &Plan, rng: &mut fastrand::Rng) -> Machine {
        let ppm = match plan.clock_ppm_max {
            0 => 0,
            max => rng.i64(-max..=max),
        };
        let slew_ppm = rng.i64(-1..=1) * plan.slew_ppm;
        Machine {
            node,
            disk: SimulatedDisk::new(rng.u64(..)),
            engine: MemoryEngine::new(),
            journal: MemoryFile::new(),
            trust: MemoryFile::new(),
            clock: BootClock::new(0, rng.u64(1_000_000..1_000_000_000_000), ppm, slew_ppm),
            boots: 1,
            wall_offset_ms: rng.i64(-2_000..2_000),
            process: None,
            life: 0,
            paused_until_us: 0,
            lacks_time: false,
            held: Vec::new(),
            stalled_until_us: 0,
            slow_until_us: 0,
            spill_directory: None,
            paused_lately_us: 0,
            progress: Default::default(),
            above: Incarnation(0),
            durable: DurableState::default(),
            damaged: false,
            headless: false,
            version: CLUSTER_VERSION,
        }
    }

    /// Real files, of which nothing is left when the process ends.
    pub fn spill_to(&mut self, directory: &Path) {
        self.spill_directory = Some(directory.join(format!("n{}", self.node + 1)));
    }

    pub fn wall_ms(&self, true_us: u64) -> u64 {
        (WALL_START_MS + true_us / 1000).saturating_add_signed(self.wall_offset_ms)
    }

    /// Forgets everything, as a new machine.
    pub fn wipe(&mut self) {
        self.disk.delete_directory(Path::new("/"));
        self.engine = MemoryEngine::new();
        self.journal.set(None);
        self.trust.set(None);
        self.durable = DurableState::default();
        self.above = Incarnation(0);
        self.damaged = false;
        self.headless = false;
    }

    /// Opens what is there.
    pub fn open(
        &mut self,
        plan: &Plan,
        fresh: Incarnation,
        seed: u64,
        now_us: u64,
    ) -> Result<OpenedNode, StartError> {
        let ingests = plan.ingests && (self.node as u64 + plan.seed) % 2 == 1;
        self.engine.set_ingests(ingests.then_some(60_000));
        let place = StorePlace {
            engine: EngineChoice::Memory(self.engine.clone()),
            journal: Box::new(self.journal.clone()),
            trust: Box::new(self.trust.clone()),
            boot_id: format!("boot-{}", self.boots),
            boot_clock_ms: || 0,
        };
        let disk: Arc<dyn Disk> = Arc::new(self.disk.clone());
        let mut settings = node_settings(plan, self.node);
        settings.versions.highest = self.version;
        settings.store.spill_directory.clone_from(&self.spill_directory);
        let now_us = self.clock.now_us(now_us);
        recovery::open(&disk, &directory(), place, settings, fresh, self.above, seed, now_us)
    }

    /// Starts a process on what is there.
    pub fn start(
        &mut self,
        plan: &Plan,
        fresh: Incarnation,
        seed: u64,
        now_us: u64,
    ) -> Result<(), StartError> {
        let opened = self.open(plan, fresh, seed, now_us)?;
        let OpenedNode { log, heads, store, mut applier, start, .. } = opened;
        // Opening a log makes all that it holds durable.
        self.durable = log.state().clone();
        let incarnation = start.settings.incarnation;
        let driver = Driver::new(start);
        let status = driver.status().clone();
        let sessions = Sessions::new(self.node, plan.seats, store.clone(), applier.counts(), seed);
        let shared = sessions.shared();
        applier.tell_news(Arc::new(move |news| shared.tell(news)));
        self.process = Some(Process {
            driver,
            log,
            heads,
            store,
            applier,
            incarnation,
            inbox: VecDeque::new(),
            woken: false,
            held_until_us: 0,
            queued: Vec::new(),
            saves: VecDeque::new(),
            syncing: false,
            applying: VecDeque::new(),
            heading: VecDeque::new(),
            head_busy: false,
            status,
            standstill: Standstill::new(plan.lease_us),
            led: Ballot::ZERO,
            sessions,
            failed: None,
        });
        Ok(())
    }
}

fn node_settings(plan: &Plan, node: usize) -> NodeSettings {
    let member = |id: usize| Member {
        name: format!("n{}", id + 1),
        zone: plan.zones.get(id).cloned(),
        client_address: client_address(id),
        peer_address: String::new(),
    };
    let members = (0..plan.seats).map(member).collect();
    let membership = Membership::new("simulated".to_owned(), members, NodeId(node as u8));
    let mut paxos = Settings::for_membership(&membership, plan.lease_us);
    paxos.chunk_bytes_max = plan.chunk_bytes;
    paxos.window_bytes_max = plan.window_bytes;
    paxos.window_messages_max = plan.window_messages;
    paxos.cache_bytes_max = plan.cache_bytes;
    NodeSettings {
        membership: Arc::new(membership),
        paxos,

        store: StoreOptions {
            layer_bytes: plan.layer_bytes,
            layers_bytes_max: plan.layers_bytes_max,
            spill_directory: None,
            cache_bytes: if plan.seed.is_multiple_of(2) { 64 << 10 } else { 0 },
            drain_batch_rows: 7,
            ingest_rows_min: 5,
        },
        log: Options { segment_bytes: plan.segment_bytes, first_segment_bytes: 16 << 10 },
        head_every_bytes: plan.head_every_bytes,
        versions: VersionSettings {
            highest: CLUSTER_VERSION,
            raise_after_us: Some(plan.raise_after_us),
        },
        early_stop: EarlyStop::default(),
    }
}

/// What MOVED names.
pub fn client_address(node: usize) -> String {
    format!("10.0.0.{}:4000", node + 1)
}

/// The node of a client's address.
pub fn node_of_address(address: &str) -> Option<usize> {
    let number = address.strip_prefix("10.0.0.")?.strip_suffix(":4000")?;
    number.parse::<usize>().ok()?.checked_sub(1)
}

/// What the driver asked for in one step.
pub enum Effect {
    Save(Vec<Save>),
    Send(NodeId, NodeMessage),
    Read(ReadPurpose),
    Apply(ApplyJob),
    Head(HeadJob),
    Collapse(Index),
    MarkLog(u16),
    Publish(Arc<Status>),
    CloseClients,
}

/// Takes down what the driver asks for, in order.
pub struct Collector {
    pub wall_ms: u64,
    pub stood_still: bool,
    pub over_bound: bool,
    /// Updates come at a pace: after an entry of them the next has to wait.
    pub keeps_pace: bool,
    /// Until it is its time.
    pub held: Cell<bool>,
    /// One was proposed.
    pub proposed: Cell<bool>,
    /// By seat.
    pub peer_versions: Vec<Option<u16>>,
    pub effects: Vec<Effect>,
}

impl Environment for Collector {
    fn over_bound(&self) -> bool {
        self.over_bound
    }
    fn admits_updates(&self) -> bool {
        !self.over_bound && !self.held.get()
    }
    fn updates_proposed(&self) {
        self.proposed.set(true);
        self.held.set(self.keeps_pace);
    }
    fn save(&mut self, saves: Vec<Save>) {
        self.effects.push(Effect::Save(saves));
    }
    fn send(&mut self, to: NodeId, message: NodeMessage) {
        self.effects.push(Effect::Send(to, message));
    }
    fn read(&mut self, purpose: ReadPurpose) {
        self.effects.push(Effect::Read(purpose));
    }
    fn apply(&mut self, job: ApplyJob) {
        self.effects.push(Effect::Apply(job));
    }
    fn head(&mut self, job: HeadJob) {
        self.effects.push(Effect::Head(job));
    }
    fn collapse_log(&mut self, below: Index) {
        self.effects.push(Effect::Collapse(below));
    }
    fn publish(&mut self, status: &Arc<Status>) {
        self.effects.push(Effect::Publish(status.clone()));
    }
    fn close_clients(&mut self) {
        self.effects.push(Effect::CloseClients);
    }
    fn wall_ms(&self) -> u64 {
        self.wall_ms
    }
    fn stood_still(&mut self) -> bool {
        std::mem::take(&mut self.stood_still)
    }
    fn peer_version(&self, node: NodeId) -> Option<u16> {
        self.peer_versions[usize::from(node.0)]
    }
    fn mark_log(&mut self, cluster_version: u16) {
        self.effects.push(Effect::MarkLog(cluster_version));
    }
}
