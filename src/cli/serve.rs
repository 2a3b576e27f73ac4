//! `arakoon serve`: one node in this process.

mod addresses;
mod again;
mod belonging;
mod data_directory;
mod links;
mod memory;
mod other_signals;
mod stop_signals;
mod troubles;

use std::fs::File;
use std::path::Path;
use std::process::ExitCode;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use anyhow::{Context, bail};
use parking_lot::Mutex;
use rustix::fs::{FlockOperation, flock};
use rustix::net::listen;
use rustix::process::{Pid, Signal, getppid, set_parent_process_death_signal};
use tokio::sync::Notify;
use tokio::task::spawn_blocking;

pub use self::belonging::Belonging;
use self::links::listen_to_peers;
use self::memory::Caches;
use self::stop_signals::{EndsEarly, StopSignals, end_early};
use super::{ServeArgs, logging, open_files};
use crate::config::{Config, EngineKind, NodeConfig};
use crate::disk::{Disk, RealDisk};
use crate::keyspace::Identity;
use crate::node::recovery::{self, NodeSettings, OpenedNode, StartError};
use crate::node::runtime::Fatal;
use crate::node::{EarlyStop, Ended, Node, PeerOutbox, Surroundings, clock, disaster};
use crate::paxos::{Incarnation, NodeId, Settings};
use crate::peers::Greeting;
use crate::server::Backend;
use crate::server::Shared;
use crate::server::io_threads::{self, IoThreads};
use crate::server::limits::ConnectionLimits;
use crate::server::listener::ClientListener;
use crate::server::loading::{Loading, LoadingHandler};
use crate::server::node::NodeBackend;
use crate::server::outcomes::Outcomes;
use crate::server::registry::ClientRegistry;
use crate::server::relay;
use crate::server::session_handler::SessionHandler;
use crate::server::ticker;
use crate::store::{
    EngineChoice, RealFile, StoreOptions, StorePlace, boot_clock_ms, boot_id,
    distrust_engines_of_this_thread, engine_panic_is_caught,
};
use crate::transaction_log;

/// The exit code of a node whose disk failed.
const EXIT_STORAGE_FAILED: i32 = 3;
/// How long clients may take to get their last replies at a stop.
const CLIENTS_FINISH: Duration = Duration::from_millis(200);

/// What a node needs to start.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ServeOptions {
    /// All nodes and what holds for them.
    pub config: Config,
    /// Which of them this process is.
    pub seat: NodeId,
    /// Without a config file: no peers to listen for.
    pub alone: bool,
    /// See [`ServeArgs::skip_failed_commands`].
    pub skip_failed_commands: bool,
}

/// Checks the arguments and reads the config file. With `--exit-with-parent` it also ties this
/// process to its parent, before anything is started that would have to be stopped.
pub fn options(args: &ServeArgs) -> anyhow::Result<ServeOptions> {
    if let Some(parent) = args.exit_with_parent {
        exit_with_parent(parent)?;
    }
    let mut options = match (&args.config, &args.node) {
        (Some(file), Some(name)) => options_of(Config::load(file)?, name, file)?,
        _ => {
            let config = Config::single(args.bind, args.port, &args.dir);
            ServeOptions { config, seat: NodeId(0), alone: true, skip_failed_commands: false }
        }
    };
    options.config.cluster.redis_cluster &= !args.no_redis_cluster;
    Ok(ServeOptions { skip_failed_commands: args.skip_failed_commands, ..options })
}

/// For the node of that name in the config, which was read from `file`.
pub fn options_of(config: Config, name: &str, file: &Path) -> anyhow::Result<ServeOptions> {
    let Some(seat) = config.seat(name) else {
        let names: Vec<&str> = config.nodes.iter().map(|node| node.name.as_str()).collect();
        bail!("--node {name}: {} has the nodes {}", file.display(), names.join(", "));
    };
    Ok(ServeOptions { config, seat, alone: false, skip_failed_commands: false })
}

/// Runs a node until SIGTERM or Ctrl-C, then stops it in order.
pub fn run(options: ServeOptions) -> anyhow::Result<ExitCode> {
    for warning in options.config.warnings() {
        tracing::warn!("{warning}");
    }
    if let Some(ppm) = clock::test_drift_ppm() {
        tracing::warn!(ppm, "the boot clock drifts, as a test asks; never for real data");
    }
    end_the_process_on_panic();
    again::keep_name();
    let fatal: Fatal = Arc::new(|reason| {
        tracing::error!("{reason}");
        tracing::error!("the node stops at once; nothing is retried on a failing disk");
        logging::exit(EXIT_STORAGE_FAILED);
    });
    let mut limits = ConnectionLimits::default();
    limits.clients_max = open_files::clients_allowed(limits.clients_max);
    open_files::make_room(limits.clients_max);
    // For signals, and what is looked at now and then. Everything else is on the I/O threads.
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .context("cannot start Tokio")?;
    match runtime.block_on(serve(&options, limits, &fatal))? {
        Ended::Stopped => Ok(ExitCode::SUCCESS),
        Ended::Outlived(above) => begin_again(&options, above),
    }
}

async fn serve(
    options: &ServeOptions,
    limits: ConnectionLimits,
    fatal: &Fatal,
) -> anyhow::Result<Ended> {
    let mut stop_signals = StopSignals::new()?;
    other_signals::go_on()?;
    let (config, seat) = (&options.config, options.seat);
    let node = config.node(seat);
    data_directory::create(&RealDisk, &node.dir)?;
    let _lock = lock(&node.dir)?;
    disaster::finish_switch(&RealDisk, &node.dir)?;
    let belonging = Belonging::read(&node.dir)?;
    let options = &arranged(options, belonging.as_ref())?;
    let (config, seat) = (&options.config, options.seat);
    let node = config.node(seat);
    let early_stop = EarlyStop::default();
    let ends_early = EndsEarly::start(early_stop.clone())?;
    if !options.alone {
        // Better told now than after the data is opened, which may take long.
        drop(addresses::listen(&node.peer, "the other nodes").await?);
    }
    let clients = addresses::listen(&node.client, "clients")
        .await?
        .into_std()
        .and_then(|listener| lengthen_queue(listener, limits.clients_max))
        .with_context(|| format!("cannot listen for clients on {}", node.client))?;
    let count = node.io_threads.map_or_else(io_threads::default_count, usize::from);
    let threads = Arc::new(IoThreads::start(count).context("cannot start the I/O threads")?);
    let loading = clients.try_clone().context("cannot listen for clients")?;
    let opened = open_while_clients_hear_loading(options, loading, limits, &threads, &early_stop);
    let opened = opened.await?;
    drop(ends_early);
    if let Some(record) = &opened.cluster
        && belonging.as_ref() != Some(&Belonging::from(record))
    {
        // It was lost, or the node ended before it was written.
        Belonging::from(record).write(&node.dir).context("cannot write the file cluster")?;
        if !record.members.iter().eq(config.nodes.iter().map(|node| &node.name)) {
            drop(opened);
            return Ok(Ended::Outlived(Incarnation(0)));
        }
    }
    let incarnation = opened.start.settings.incarnation;
    tracing::info!(
        node = node.name,
        cluster = config.cluster.id,
        dir = %node.dir.display(),
        %incarnation,
        last = %opened.start.recovered.last,
        applied = %opened.start.applied.index,
        "starts"
    );
    let registry = Arc::new(OnceLock::<Arc<ClientRegistry>>::new());
    let outbox = Arc::new(PeerOutbox::default());
    if let Some(record) = &opened.cluster {
        outbox.set_cluster(record.identity, record.version);
    }
    let master_changes = Arc::new(MasterChanges::default());
    let shared = Shared::new(incarnation.0 ^ clock::boot_us());
    let shared = shared.with_clocks(clock::boot_us, clock::wall_ms).with_log(logging::unwritten);
    let shared = Arc::new(shared);
    shared.relay.start().context("cannot start the relay thread")?;
    shared.parameters.set_cluster_enabled(config.cluster.redis_cluster);
    shared.parameters.output_limits.set(config.cluster.output_limits);
    let surroundings = Surroundings {
        directory: node.dir.clone(),
        disk: Arc::new(RealDisk),
        outbox: Box::new(outbox.clone()),
        cluster_known: {
            let (links, dir, fatal) = (outbox.clone(), node.dir.clone(), fatal.clone());
            Arc::new(move |record| {
                if let Err(error) = Belonging::from(record).write(&dir) {
                    fatal(&format!(
                        "cannot write which cluster {} belongs to: {error}",
                        dir.display()
                    ));
                }
                links.set_cluster(record.identity, record.version);
            })
        },
        close_clients: {
            let registry = registry.clone();
            Arc::new(move || {
                if let Some(registry) = registry.get() {
                    registry.close_clients(|client| !client.is_readonly());
                }
            })
        },
        master_changed: {
            let changes = master_changes.clone();
            Arc::new(move |master| changes.note(master))
        },
        log_keep_bytes: config.cluster.log_keep_bytes,
        disk_reserve_bytes: config.cluster.disk_reserve_bytes,
        on_news: {
            let shared = shared.clone();
            Arc::new(move |news| shared.tell(news))
        },
        events_at_first: config.cluster.events,
        fatal: fatal.clone(),
    };
    let heads = opened.heads.clone();
    let opened_cluster = opened.start.applied.cluster;
    // The cluster counts its seats in another order than the config, as this node has just heard.
    let other_order = Arc::new(OtherOrder::default());
    let mut running = Node::start(opened, surroundings, threads.driver())
        .context("cannot start the node's threads")?;
    if !options.alone {
        let known = belonging.as_ref().map(|belonging| belonging.identity);
        let identity = opened_cluster.map(|(identity, _)| identity).or(known);
        let (dir, other_order) = (node.dir.clone(), other_order.clone());
        let on_other_order = Arc::new(move |greeting: Greeting| {
            let Some(identity) = greeting.identity.map(Identity) else { return };
            let belonging = Belonging { identity, members: greeting.members };
            match belonging.write(&dir) {
                Ok(()) => other_order.set(),
                Err(error) => tracing::error!(%error, "cannot write which cluster this is"),
            }
        });
        let others = (0..config.nodes.len() as u8).map(NodeId).filter(|node| *node != seat);
        let links = outbox.clone();
        let send = move |to, frame| links.send_to_subscribers(to, frame);
        shared.publishing.connect(others.collect(), Box::new(send));
        let (config, inbox, shared) = (config.clone(), running.inbox(), shared.clone());
        let peers =
            listen_to_peers(config, seat, incarnation, identity, inbox, shared, on_other_order);
        let peers = threads.driver().spawn(peers).await.context("cannot start peers")??;
        outbox.set(peers);
    }

    let handle = running.handle().clone();
    if options.skip_failed_commands {
        handle.skip_failed_commands();
    }
    // A read that goes on while the store is closed fails, but the disk did not.
    let closing = Arc::new(AtomicBool::new(false));
    let read_failed: Fatal = Arc::new({
        let (closing, fatal) = (closing.clone(), fatal.clone());
        move |reason| {
            if !closing.load(Ordering::SeqCst) {
                fatal(reason);
            }
        }
    });
    let backend = NodeBackend::new(handle, config.clone(), seat, limits.clients_max, read_failed);
    let links = outbox.clone();
    let backend = backend.with_heads(heads).with_links(Arc::new(move |node| links.stand(node)));
    let links = outbox.clone();
    let backend = backend.with_refusals(Arc::new(move |node| links.refusal(node)));
    let outcomes = Arc::new(Outcomes::new(threads.clients().len()));
    for (number, thread) in threads.clients().iter().enumerate() {
        let (handed, submitted, handle) =
            (outcomes.clone(), outcomes.clone(), running.handle().clone());
        thread.spawn(async move { handed.hand_out(number).await });
        thread.spawn(async move { submitted.wake_driver(number, || handle.wake_driver()).await });
    }
    let backend = Arc::new(backend.with_outcomes(outcomes));
    shared.blocked.propose_with({
        let (backend, shared) = (backend.clone(), Arc::downgrade(&shared));
        Arc::new(move |submission, respond| {
            backend.propose(submission, relay::refusals(shared.clone(), respond));
        })
    });
    master_changes.tell(backend.clone(), shared.clone());
    let listener = ClientListener::start(clients, limits, threads.clone(), {
        let (shared, backend) = (shared.clone(), backend.clone());
        move |client, thread| SessionHandler::new(shared.clone(), client, backend.clone(), thread)
    });
    let listener = listener.context("cannot listen for clients")?;
    shared.set_registry(listener.registry().clone());
    let crowds = shared.clone();
    threads.clients()[0].spawn(async move { crowds.call_crowd().await });
    tokio::spawn(ticker::run(shared, move || master_changes.tell_events()));
    assert!(registry.set(listener.registry().clone()).is_ok(), "the registry is set once");
    tracing::info!(address = node.client, "ready for clients");
    tokio::spawn(troubles::tell(backend.clone()));

    let ended = wait_for_the_end(&mut running, &backend, &mut stop_signals, &other_order).await;
    closing.store(true, Ordering::SeqCst);
    listener.shutdown(CLIENTS_FINISH).await;
    outbox.shutdown().await;
    running.close();
    match ended {
        Ended::Stopped if other_order.is_set() => Ok(Ended::Outlived(Incarnation(0))),
        ended => Ok(ended),
    }
}

/// All clients of the last master connect to the next one at the same moment. The queue of 128 that
/// the libraries ask for drops most of them, and their systems ask again after a second. The operating
/// system has a limit of its own, `somaxconn`.
fn lengthen_queue(
    listener: std::net::TcpListener,
    clients_max: usize,
) -> std::io::Result<std::net::TcpListener> {
    listen(&listener, i32::try_from(clients_max).unwrap_or(i32::MAX))?;
    Ok(listener)
}

async fn open_while_clients_hear_loading(
    options: &ServeOptions,
    clients: std::net::TcpListener,
    limits: ConnectionLimits,
    threads: &Arc<IoThreads>,
    early_stop: &EarlyStop,
) -> anyhow::Result<OpenedNode> {
    let told = Arc::new(Loading::new(&options.config, options.seat));
    let loading = ClientListener::start(clients, limits, threads.clone(), move |_, _| {
        LoadingHandler::new(told.clone())
    });
    let loading = loading.context("cannot listen for clients")?;
    let (options, early_stop) = (options.clone(), early_stop.clone());
    // On another thread, since signals are heard on this one.
    let opened = spawn_blocking(move || open(&options, Incarnation(0), &early_stop));
    let opened = opened.await.context("the data were not opened")??;
    loading.shutdown(CLIENTS_FINISH).await;
    Ok(opened)
}

/// That the cluster counts its seats in another order than this node.
#[derive(Default)]
struct OtherOrder {
    is_set: AtomicBool,
    was_set: Notify,
}

impl OtherOrder {
    fn set(&self) {
        self.is_set.store(true, Ordering::SeqCst);
        self.was_set.notify_one();
    }

    fn is_set(&self) -> bool {
        self.is_set.load(Ordering::SeqCst)
    }
}

/// Returns when the node has handed over after a signal or a client's word, or has ended by itself.
async fn wait_for_the_end(
    running: &mut Node,
    backend: &NodeBackend,
    stop_signals: &mut StopSignals,
    other_order: &OtherOrder,
) -> Ended {
    loop {
        tokio::select! {
            ended = running.ended() => return ended,
            () = stop_signals.next() => {}
            () = backend.told_to_stop() => {}
            () = other_order.was_set.notified() => {}
        }
        tracing::info!("stops: hands over what it leads");
        running.stop();
    }
}

fn open(
    options: &ServeOptions,
    above: Incarnation,
    early_stop: &EarlyStop,
) -> anyhow::Result<OpenedNode> {
    let (config, seat) = (&options.config, options.seat);
    let node = config.node(seat);
    let caches = Caches::of(node, config.nodes_on_machine(seat));
    let disk: Arc<dyn Disk> = Arc::new(RealDisk);
    let log_directory = node.dir.join("log");
    disk.create_directory(&log_directory)
        .with_context(|| format!("cannot create {}", log_directory.display()))?;
    let place = StorePlace {
        engine: match node.engine {
            EngineKind::Sled => EngineChoice::Sled {
                directory: node.dir.join("store"),
                cache_capacity_bytes: caches.engine_bytes,
                flush_every_ms: 500,
            },
            EngineKind::Fjall => EngineChoice::Fjall {
                directory: node.dir.join("store"),
                cache_capacity_bytes: caches.engine_bytes,
            },
        },
        journal: Box::new(RealFile::new(node.dir.join("store.journal"))),
        trust: Box::new(RealFile::new(log_directory.join("store.trust"))),
        boot_id: boot_id().context("cannot read the machine's boot id")?,
        boot_clock_ms,
    };
    let lease_us = config.cluster.lease.as_micros() as u64;
    let membership = Arc::new(config.membership(seat));
    let settings = NodeSettings {
        paxos: Settings::for_membership(&membership, lease_us),
        membership,
        store: StoreOptions {
            spill_directory: Some(node.dir.join("spill")),
            ..match node.engine {
                // It gets row by row anyway.
                EngineKind::Sled => {
                    StoreOptions { cache_bytes: caches.rows_bytes, ..StoreOptions::default() }
                }
                EngineKind::Fjall => StoreOptions::with_cache(caches.rows_bytes),
            }
        },
        log: transaction_log::Options::with_segment_bytes(config.cluster.log_segment_bytes),
        head_every_bytes: config.cluster.head_every_bytes,
        versions: crate::node::VersionSettings {
            highest: crate::keyspace::CLUSTER_VERSION,
            raise_after_us: config.cluster.upgrade_after.map(|after| after.as_micros() as u64),
        },
        early_stop: early_stop.clone(),
    };
    // Unique: two lives of a node never begin in the same millisecond with the same random bits.
    let mut random = fastrand::Rng::new();
    let fresh = Incarnation(clock::wall_ms() << 20 | random.u64(..1 << 20));
    let (seed, now_us) = (random.u64(..), clock::boot_us());
    match recovery::open(&disk, &node.dir, place, settings, fresh, above, seed, now_us) {
        Err(StartError::Stopped) => end_early(),
        opened => Ok(opened?),
    }
}

/// Opens the data of a node with the nodes that its cluster has, whoever is in the config now.
pub fn open_as_it_was(options: &ServeOptions) -> anyhow::Result<OpenedNode> {
    let own = options.config.node(options.seat);
    let with_members = |members: &[String]| {
        let mut options = options.clone();
        let node = |name: &String| NodeConfig { name: name.clone(), ..own.clone() };
        options.config.nodes = members.iter().map(node).collect();
        options.seat = options.config.seat(&own.name).context("the data are of another node")?;
        anyhow::Ok(options)
    };
    if let Some(belonging) = Belonging::read(&own.dir)? {
        return open(&with_members(&belonging.members)?, Incarnation(0), &EarlyStop::default());
    }
    match open(options, Incarnation(0), &EarlyStop::default()) {
        // Of cluster version 0, which knew only how many there are.
        Err(error) => match error.downcast_ref() {
            Some(StartError::OtherMembers { known, .. }) => {
                let others = (1..*known).map(|number| format!("{}.{number}", own.name));
                let members: Vec<String> =
                    std::iter::once(own.name.clone()).chain(others).collect();
                open(&with_members(&members)?, Incarnation(0), &EarlyStop::default())
            }
            _ => Err(error),
        },
        opened => opened,
    }
}

/// With the seats as the node's directory has them, if it does.
fn arranged(options: &ServeOptions, belonging: Option<&Belonging>) -> anyhow::Result<ServeOptions> {
    match belonging {
        Some(belonging) => belonging.arrange(options.clone()),
        None => Ok(options.clone()),
    }
}

/// The cluster knows a later life of this node than the one just begun (its clock stood lower): a
/// higher one is written down, and the program starts anew in place. Or it counts its seats in another
/// order than this node did.
fn begin_again(options: &ServeOptions, above: Incarnation) -> anyhow::Result<ExitCode> {
    let belonging = Belonging::read(&options.config.node(options.seat).dir)?;
    drop(open(&arranged(options, belonging.as_ref())?, above, &EarlyStop::default())?);
    Err(again::start_anew()).context("cannot start anew")
}

/// Changes of the master, on their way to whoever asked to be told. Those before anybody listens
/// come down to the last.
#[derive(Default)]
struct MasterChanges(Mutex<Listener>);

#[derive(Default)]
struct Listener {
    last: Option<NodeId>,
    to: Option<(Arc<NodeBackend>, Arc<Shared>)>,
}

impl MasterChanges {
    fn note(&self, master: Option<NodeId>) {
        let mut listener = self.0.lock();
        listener.last = master;
        if let Some((backend, shared)) = &listener.to {
            backend.master_changed(master);
            shared.publish_events(backend.events());
        }
    }

    /// Publishes what has changed without a change of the master.
    fn tell_events(&self) {
        // Held, so that events leave in the order in which they were found.
        let listener = self.0.lock();
        let Some((backend, shared)) = listener.to.clone() else { return };
        shared.publish_events(backend.events());
        // The driver takes this lock, so it is not held while another one is awaited.
        drop(listener);
        if backend.follows().is_err() {
            // No entry will come that wakes them.
            shared.blocked.call_readers();
        }
    }

    fn tell(&self, backend: Arc<NodeBackend>, shared: Arc<Shared>) {
        let mut listener = self.0.lock();
        backend.master_changed(listener.last);
        // Nobody is connected yet, so there is nobody to tell.
        backend.events();
        listener.to = Some((backend, shared));
    }
}

/// Two processes on one directory would ruin it.
pub fn lock(directory: &Path) -> anyhow::Result<File> {
    let path = directory.join("lock");
    let file = File::options().create(true).truncate(false).write(true).open(&path);
    let file = file.with_context(|| format!("cannot open {}", path.display()))?;
    match flock(&file, FlockOperation::NonBlockingLockExclusive) {
        Ok(()) => Ok(file),
        Err(_) => bail!(
            "{}: another process uses this directory; stop it first, or choose another directory",
            directory.display()
        ),
    }
}

/// A broken invariant must not leave half a node running.
fn end_the_process_on_panic() {
    std::panic::set_hook(Box::new(|panic| {
        if engine_panic_is_caught() {
            return; // It becomes an error that says more.
        }
        if crate::node::panics::panic_is_contained() {
            return logging::tell_of_panic(panic);
        }
        // First: to tell may wait for the log's reader.
        distrust_engines_of_this_thread();
        logging::tell_of_panic(panic);
        std::process::abort();
    }));
}

/// Has the kernel kill this process when the thread of the parent that started it ends.
///
/// SIGKILL, not SIGTERM: what remains of a killed `dev` must go at once, and a node bears a kill
/// at any time. The parent may have died before the request: then its pid is not ours any more.
fn exit_with_parent(parent: i32) -> anyhow::Result<()> {
    set_parent_process_death_signal(Some(Signal::KILL))
        .context("cannot ask to end with the parent process")?;
    if Pid::as_raw(getppid()) != parent {
        bail!("the process {parent} that started this node is gone already");
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::path::PathBuf;

    use super::*;

    fn args(config: Option<PathBuf>, node: Option<&str>) -> ServeArgs {
        ServeArgs {
            skip_failed_commands: false,
            config,
            node: node.map(str::to_string),
            bind: "127.0.0.1".parse().expect("an address"),
            port: 4000,
            dir: "arakoon-data".into(),
            no_redis_cluster: false,
            exit_with_parent: None,
        }
    }

    #[test]
    fn without_arguments_a_node_runs_alone() {
        let options = options(&args(None, None)).expect("defaults are right");
        assert!(options.alone);
        assert_eq!(options.config.node(options.seat).client, "127.0.0.1:4000");
    }

    #[test]
    fn a_name_that_the_file_lacks_is_refused_with_those_it_has() {
        let dir = tempfile::tempdir().expect("a directory");
        let file = dir.path().join("c.toml");
        let text = "[cluster]\nid = \"c\"\n[[node]]\nname = \"a\"\nclient = \"h:1\"\n\
                    peer = \"h:2\"\ndir = \"a\"\n";
        std::fs::write(&file, text).expect("the file is written");
        assert_eq!(
            options(&args(Some(file.clone()), Some("a"))).expect("a is there").seat,
            NodeId(0)
        );
        let error = options(&args(Some(file.clone()), Some("b"))).expect_err("no b");
        assert_eq!(error.to_string(), format!("--node b: {} has the nodes a", file.display()));
    }
}
