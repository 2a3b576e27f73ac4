//! A real node: a thread for the driver, and one for each kind of work that may
//! block.
//!
//! | thread | does | is told by | tells the driver |
//! |---|---|---|---|
//! | driver | [`Driver::step`] and the connections to the other nodes; never work for clients (`server/io_threads.rs`) | its inbox | |
//! | log | appends, syncs, drops (`node/saving.rs`) | its jobs | `Saved`, `Collapsed` |
//! | apply | writes to the store, answers clients (`node/applying.rs`) | `StoreJob` | `Applied`, `HeadInstalled` |
//! | read | reads the log for catch-up, serves and keeps parts of heads | `ReadJob` | `Read`, `HeadChunkKept` |
//! | head | writes heads, at its own pace (`node/chores.rs`) | `Frozen` | `HeadWritten`, `HeadFailed` |
//! | drain | moves layers to the engine (`node/drain/`) | the clock | |
//! | housekeeping | prepares log segments, watches the disk | the clock | `DiskNearlyFull` |
//! | engine watch | looks whether the store's engine is well (`node/engine_watch.rs`) | the clock | |
//!
//! A failing disk ends the process at once ([`Fatal`]); nothing is retried.

use std::cell::Cell;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use tokio::runtime::Handle as Runtime;
use tokio::task::JoinHandle as Task;
use tokio::time::MissedTickBehavior;

use super::applier::{ClusterKnown, Frozen};
use super::applying::{self, StoreJob};
use super::chores::{self, DiskPlace};
use super::disk_watch::DiskWatch;
use super::driver::Driver;
use super::engine_watch::EngineWatch;
use super::environment::{Input, OnNews, ReadPurpose};
use super::handle::Handle;
use super::head_plan::HeadSize;
use super::heads::HeadDirectory;
use super::inbox::Inbox;
use super::mailbox::Mailbox;
use super::message::{HeadName, NodeMessage};
use super::recovery::OpenedNode;
use super::refusal::Refusal;
use super::saving::Saving;
use super::standstill::{DisruptionMarker, Standstill};
use super::world::World;
use super::{clock, drain};
use crate::disk::Disk;
use crate::keyspace::EventClasses;
use crate::paxos::{Incarnation, NodeId};
use crate::store::Store;
use crate::transaction_log::{LogError, Reader};

/// Bytes of entries that one read of the log returns, roughly.
const READ_BYTES: usize = 1 << 20;

/// What takes longer is told at the level `debug`, under [`SLOW_TARGET`].
const SLOW: Duration = Duration::from_millis(50);
/// `--log arakoon::slow=debug` tells what clients waited for: the disk, the store, or the machine.
const SLOW_TARGET: &str = "arakoon::slow";

/// Does a piece of work, and tells if it was slow.
pub(super) fn timed<T>(what: &'static str, work: impl FnOnce() -> T) -> T {
    let began = Instant::now();
    let result = work();
    let took = began.elapsed();
    if took >= SLOW {
        tracing::debug!(target: SLOW_TARGET, ms = took.as_millis() as u64, "{what}");
    }
    result
}

/// Sends messages to other nodes; the real one is `peers::Peers`.
pub trait Outbox: Send {
    /// Sends, perhaps in vain; never waits.
    fn send(&self, to: NodeId, message: &NodeMessage);
    /// See [`super::Environment::peer_version`].
    fn peer_version(&self, node: NodeId) -> Option<u16>;
}

/// Called with what makes it impossible to go on; ends the process.
pub type Fatal = Arc<dyn Fn(&str) + Send + Sync>;

/// What a node needs besides what it recovered.
pub struct Surroundings {
    /// The node's directory.
    pub directory: PathBuf,
    /// The files.
    pub disk: Arc<dyn Disk>,
    /// The other nodes.
    pub outbox: Box<dyn Outbox>,
    /// Closes clients that are not in READONLY mode.
    pub close_clients: Arc<dyn Fn() + Send + Sync>,
    /// Told which cluster this is, when an entry or a head says so.
    pub cluster_known: ClusterKnown,
    /// Told of every change of the master that this node knows of, and of its loss.
    pub master_changed: Arc<dyn Fn(Option<NodeId>) + Send + Sync>,
    /// Bytes of log kept below what could be dropped.
    pub log_keep_bytes: u64,
    /// Bytes that must stay free on the disk, beside what memory still has to bring to it; below
    /// that updates are refused.
    pub disk_reserve_bytes: u64,
    /// Told what sessions may wait for.
    pub on_news: OnNews,
    /// Which events subscribers are told of until the cluster says otherwise.
    pub events_at_first: EventClasses,
    /// Ends the process.
    pub fatal: Fatal,
}

pub(super) enum ReadJob {
    Log(ReadPurpose),
    Serve { to: NodeId, partial: Option<HeadName>, offset_bytes: u64 },
    Release(NodeId),
    Keep(super::message::HeadChunk),
    HeadWritten(HeadName, HeadSize),
}

/// How the driver ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ended {
    /// As asked.
    Stopped,
    /// The cluster knows a later life of this seat.
    Outlived(Incarnation),
}

/// What all threads share.
#[derive(Clone)]
pub(super) struct Common {
    pub(super) inbox: Arc<Inbox>,
    pub(super) saving: Arc<Saving>,
    pub(super) store_jobs: Arc<Mailbox<StoreJob>>,
    pub(super) read_jobs: Arc<Mailbox<ReadJob>>,
    pub(super) frozen: Arc<Mailbox<Frozen>>,
    pub(super) stopping: Arc<AtomicBool>,
    /// The driver goes on only when more is applied.
    pub(super) applied_is_awaited: Arc<AtomicBool>,
    /// This node's log is on disk up to here, and says what the replica says; what the store may drain.
    /// Written by the driver before it hands out what is to be applied: when the log is to lose its end,
    /// this falls before what comes in its place can be applied.
    pub(super) log_durable: Arc<AtomicU64>,
    pub(super) store: Store,
    pub(super) heads: HeadDirectory,
    pub(super) disk_watch: DiskWatch,
    pub(super) fatal: Fatal,
}

/// A node that runs.
pub struct Node {
    handle: Handle,
    common: Common,
    driver: Task<Ended>,
    workers: Vec<JoinHandle<()>>,
    engine_watch: EngineWatch,
}

impl Node {
    /// Starts the threads, and the driver on that runtime, which must be of one thread.
    ///
    /// # Errors
    /// The operating system has no thread for us.
    pub fn start(
        opened: OpenedNode,
        surroundings: Surroundings,
        runtime: &Runtime,
    ) -> std::io::Result<Node> {
        let OpenedNode { log, heads, store, mut applier, start, .. } = opened;
        applier.tell_cluster(surroundings.cluster_known.clone());
        applier.tell_news(surroundings.on_news.clone());
        applier
            .tell_events(surroundings.events_at_first, log.last())
            .map_err(std::io::Error::other)?;
        let (reader, drained_log, preparer) = (log.reader(), log.reader(), log.preparer());
        let counts = applier.counts();
        let (inbox, fatal) = (Arc::<Inbox>::default(), surroundings.fatal);
        let log_durable = Arc::new(AtomicU64::new(start.recovered.last.0));
        let keep_bytes = surroundings.log_keep_bytes;
        let saving = Saving::new(log, inbox.clone(), fatal.clone(), keep_bytes);
        let common = Common {
            inbox,
            saving: Arc::new(saving),
            store_jobs: Arc::default(),
            read_jobs: Arc::default(),
            frozen: Arc::default(),
            stopping: Arc::default(),
            applied_is_awaited: Arc::new(AtomicBool::new(true)),
            log_durable,
            store: store.clone(),
            heads,
            disk_watch: DiskWatch::default(),
            fatal,
        };
        let handle =
            Handle::new(common.inbox.clone(), store, Arc::new(clock::boot_us)).with_counts(counts);
        let shared_outbox = Arc::new(parking_lot::Mutex::new(surroundings.outbox));
        let mut workers = Vec::new();
        let mut spawn = |name: &str, work: Box<dyn FnOnce() + Send>| {
            thread::Builder::new().name(name.to_string()).spawn(work).map(|it| workers.push(it))
        };
        let shared = common.clone();
        spawn("log", Box::new(move || shared.saving.run(&shared.store)))?;
        let shared = common.clone();
        spawn("apply", Box::new(move || applying::run(applier, &shared)))?;
        let (shared, outbox) = (common.clone(), shared_outbox.clone());
        spawn("read", Box::new(move || run_read(&reader, &shared, &outbox)))?;
        let shared = common.clone();
        spawn("head", Box::new(move || chores::run_head(&shared)))?;
        let shared = common.clone();
        let head_every_bytes = start.head_every_bytes;
        let Surroundings { directory, disk, disk_reserve_bytes: reserve_bytes, .. } = surroundings;
        let place = DiskPlace { disk, directory, reserve_bytes };
        let drained_place = place.clone();
        spawn(
            "drain",
            Box::new(move || {
                drain::run(&drained_log, head_every_bytes, &drained_place, &shared);
            }),
        )?;
        let shared = common.clone();
        spawn(
            "housekeeping",
            Box::new(move || chores::run_housekeeping(&preparer, &place, &shared)),
        )?;
        let engine_watch = EngineWatch::start(common.store.clone(), common.fatal.clone())?;
        let mut world = World {
            common: common.clone(),
            handle: handle.clone(),
            on_news: surroundings.on_news,
            told: Default::default(),
            outbox: shared_outbox,
            close_clients: surroundings.close_clients,
            master: None,
            standstill: Standstill::new(start.settings.lease_us),
            disruptions: DisruptionMarker::of_machine(),
            looks_again_at_us: 0,
            proposed_at_us: Cell::default(),
            backlog: Default::default(),
            master_changed: surroundings.master_changed,
        };
        let driver = runtime.spawn(async move { run_driver(Driver::new(start), &mut world).await });
        Ok(Node { handle, common, driver, workers, engine_watch })
    }

    /// For the connections of clients.
    pub fn handle(&self) -> &Handle {
        &self.handle
    }

    /// Where messages from other nodes go.
    pub fn inbox(&self) -> Arc<Inbox> {
        self.common.inbox.clone()
    }

    /// Hands over what is led; then the driver ends.
    pub fn stop(&self) {
        self.common.inbox.push(Input::Stop);
    }

    /// Waits for the driver's end. To be asked until it has answered, and not again.
    pub async fn ended(&mut self) -> Ended {
        (&mut self.driver).await.expect("a panic ends the process")
    }

    /// Stops the threads and closes the store. To be called when the driver has ended.
    pub fn close(self) {
        self.common.stopping.store(true, Ordering::SeqCst);
        // What was handed out is still done: the log first, since the store may not pass it.
        self.common.saving.close();
        self.common.store_jobs.close();
        self.common.read_jobs.close();
        self.common.frozen.close();
        for worker in self.workers {
            worker.join().expect("a panic ends the process");
        }
        // The log's thread has done all that it was told, so all that is applied is in the log.
        let durable = self.common.saving.last().0;
        if let Err(error) = self.common.store.close(durable) {
            tracing::warn!(%error, "the store was not closed cleanly; it is checked at the start");
        }
        self.engine_watch.end();
    }
}

async fn run_driver(driver: Driver, world: &mut World) -> Ended {
    let mut inputs = Vec::new();
    let ended = drive(driver, &mut inputs, world).await;
    // What came after the last step was not proposed; what still comes finds the inbox closed.
    world.common.inbox.close();
    inputs.clear();
    world.common.inbox.take(&mut inputs);
    for input in inputs {
        if let Input::Submission(submission) = input {
            (submission.respond)(Err(Refusal::TryAgain("the master hands over")));
        }
    }
    ended
}

async fn drive(mut driver: Driver, inputs: &mut Vec<Input>, world: &mut World) -> Ended {
    let mut tick = tokio::time::interval(Duration::from_micros(driver.tick_every_us()));
    tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut soon = tokio::time::interval(Duration::from_micros(driver.tick_soon_us()));
    soon.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let inbox = world.common.inbox.clone();
    loop {
        driver.step(clock::boot_us(), inputs.drain(..), world);
        world.common.applied_is_awaited.store(driver.awaits_applied(), Ordering::SeqCst);
        if let Some(above) = driver.outlived() {
            return Ended::Outlived(above);
        }
        if driver.stopped() {
            return Ended::Stopped;
        }
        // The connections to the other nodes share this thread.
        tokio::task::yield_now().await;
        tokio::select! {
            biased;
            () = inbox.wait() => {}
            _ = tick.tick() => {}
            _ = soon.tick(), if driver.is_waiting() => {}
        }
        inbox.take(inputs);
    }
}

fn run_read(reader: &Reader, common: &Common, outbox: &parking_lot::Mutex<Box<dyn Outbox>>) {
    let mut jobs = Vec::new();
    while common.read_jobs.take(&mut jobs) {
        for job in jobs.drain(..) {
            if let Err(error) = read(job, reader, common, outbox) {
                return (common.fatal)(&error);
            }
        }
    }
}

fn read(
    job: ReadJob,
    reader: &Reader,
    common: &Common,
    outbox: &parking_lot::Mutex<Box<dyn Outbox>>,
) -> Result<(), String> {
    match job {
        ReadJob::Log(purpose) => {
            let (from, to) = purpose.range();
            let entries = match reader.read(from, to, READ_BYTES) {
                Ok(entries) => entries,
                // Dropped meanwhile; the replica asks again or sends a head.
                Err(LogError::Gone { .. }) => Vec::new(),
                Err(error) => return Err(format!("the transaction log cannot be read: {error}")),
            };
            common.inbox.push(Input::Read(purpose, entries));
        }
        ReadJob::Serve { to, partial, offset_bytes } => {
            match common.heads.serve(to, partial, offset_bytes) {
                Ok(Some(chunk)) => outbox.lock().send(to, &NodeMessage::HeadChunk(chunk)),
                Ok(None) => {}
                Err(damaged) => common.inbox.push(Input::HeadDamaged(damaged.0)),
            }
        }
        ReadJob::Release(node) => common.heads.release(node),
        ReadJob::Keep(chunk) => {
            let kept_bytes = common.heads.keep(&chunk).map_err(|error| error.to_string())?;
            let (name, size_bytes) = (chunk.name, chunk.size_bytes);
            common.inbox.push(Input::HeadChunkKept { name, kept_bytes, size_bytes });
        }
        ReadJob::HeadWritten(name, size) => {
            common.inbox.push(Input::HeadWritten { name, size });
        }
    }
    Ok(())
}
