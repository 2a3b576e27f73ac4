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

mod apply_thread;
mod disk_watch;
mod engine_watch;
mod flush;
mod housekeeping;
mod job_queue;
mod log_thread;
mod outbox;
mod read_thread;
mod report;
mod shared;
mod snapshot_thread;
mod thread_environment;

use std::cell::Cell;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use tokio::runtime::Handle as Runtime;
use tokio::task::JoinHandle as Task;
use tokio::time::MissedTickBehavior;

use self::disk_watch::{DiskPlace, DiskWatch};
use self::engine_watch::EngineWatch;
use self::log_thread::Saving;
use self::shared::Common;
use self::thread_environment::World;
use crate::disk::Disk;
use crate::keyspace::EventClasses;
use crate::node::apply::ClusterKnown;
use crate::node::clock;
use crate::node::clock::{DisruptionMarker, Standstill};
use crate::node::driver::Driver;
use crate::node::environment::Input;
use crate::node::event::OnNews;
use crate::node::handle::Handle;
use crate::node::inbox::Inbox;
use crate::node::refusal::Refusal;
use crate::node::startup::OpenedNode;
use crate::paxos::{Incarnation, NodeId};

pub use self::outbox::{Outbox, PeerOutbox};
pub use self::report::Fatal;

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

/// How the driver ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ended {
    /// As asked.
    Stopped,
    /// The cluster knows a later life of this seat.
    Outlived(Incarnation),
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
        spawn("apply", Box::new(move || apply_thread::run(applier, &shared)))?;
        let (shared, outbox) = (common.clone(), shared_outbox.clone());
        spawn("read", Box::new(move || read_thread::run(&reader, &shared, &outbox)))?;
        let shared = common.clone();
        spawn("head", Box::new(move || snapshot_thread::run(&shared)))?;
        let shared = common.clone();
        let head_every_bytes = start.head_every_bytes;
        let Surroundings { directory, disk, disk_reserve_bytes: reserve_bytes, .. } = surroundings;
        let place = DiskPlace { disk, directory, reserve_bytes };
        let drained_place = place.clone();
        spawn(
            "drain",
            Box::new(move || {
                flush::run(&drained_log, head_every_bytes, &drained_place, &shared);
            }),
        )?;
        let shared = common.clone();
        spawn("housekeeping", Box::new(move || housekeeping::run(&preparer, &place, &shared)))?;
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
