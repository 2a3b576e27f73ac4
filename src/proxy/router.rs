//! Finds the master and follows member changes.
//!
//! A master that is paused or cut off closes no connection. So one task for each node asks that node whether
//! it is the master, and the others are asked often as soon as the master is late.
//!
//! A node names the members only to a connection that is logged in. If a cluster has users, the router
//! therefore repeats a client's login for that one question.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use bytes::{Bytes, BytesMut};
use parking_lot::Mutex;
use resp::{Reply, ReplyDecoder};
use tokio::io::AsyncReadExt;
use tokio::sync::Notify;
use tokio::task::{JoinHandle, spawn_blocking};
use tokio::time::{sleep, timeout};

use super::Options;
use super::clients::Clients;
use super::metrics::Counters;
use super::protocol::{Message, Probe};
use super::relay::{Login, Route};
use crate::net::{ClientTls, Stream};

/// The pause between two probes of the master.
const MASTER_INTERVAL: Duration = Duration::from_millis(100);
/// The other nodes are searched for a master once the current one has not answered for this long.
const MASTER_LATE_AFTER: Duration = Duration::from_millis(250);
/// The pause between two probes of another node while the master answers.
const REPLICA_INTERVAL: Duration = Duration::from_secs(2);
/// The pause between two probes during a search. It is also the shortest pause of all.
const SEARCH_INTERVAL: Duration = Duration::from_millis(10);
/// A search that has lasted this long, and a node that does not answer, get the master's interval.
const FAST_SEARCH_FOR: Duration = Duration::from_secs(10);
/// How long a connection may take to open, and a node other than the master to answer.
const NODE_TIMEOUT: Duration = Duration::from_secs(2);
/// A cluster that was restored or recovered has a new identity. It is accepted once no node with the old
/// one has answered for this long.
const NEW_IDENTITY_AFTER: Duration = Duration::from_secs(10);
/// How long a starting proxy waits for all seeds before it chooses a cluster.
const SEEDS_TIMEOUT: Duration = Duration::from_millis(500);
/// The problems with the nodes are logged once a search has lasted this long.
const REPORT_AFTER: Duration = Duration::from_secs(2);
/// The idle time after which keepalive probes check a connection to a node.
const KEEPALIVE: Duration = Duration::from_secs(10);
/// How often the TLS files are read.
const TLS_FILES_INTERVAL: Duration = Duration::from_millis(500);
/// Unusable TLS files are logged once they have failed this many times in a row.
const TLS_FAILURES_REPORTED: u64 = 5;

/// A proxy's knowledge of its cluster.
pub struct Router {
    seeds: Vec<String>,
    /// The login from the options, which is used again whenever that of a client has failed.
    own_login: Option<Login>,
    tls: Option<Mutex<ClientTls>>,
    timeout: Duration,
    started: Instant,
    state: Mutex<State>,
    /// The fields of [`Route`]. `master` is 0 without a master; it is written last and read first.
    master: AtomicU64,
    since: AtomicU64,
    changed_at_us: AtomicU64,
    /// Makes all nodes be asked at once.
    suspicion: Notify,
    members_changed: Notify,
    clients: Arc<Clients>,
    counters: Arc<Counters>,
}

struct State {
    /// The address of the latest master, and the number of masters so far.
    master: (String, u64),
    /// When that node last said that it is the master.
    confirmed_at: Instant,
    /// The hashes of the cluster's name and identity, and when a node last had them.
    cluster: Option<(u64, u64, Instant)>,
    /// The addresses of the members, and the hash of the list that they were last taken from.
    members: (BTreeSet<String>, Option<u64>),
    /// The hash of the cluster's name that each seed has reported, until a cluster is chosen. It is `None`
    /// for a seed that has failed.
    seed_names: BTreeMap<String, Option<u64>>,
    login: Option<Login>,
    /// Whether asking for the members with `login` has failed.
    is_login_used: bool,
    /// The latest problem with each node that has been logged.
    problems: BTreeMap<String, String>,
}

/// A connection for probes.
struct Link {
    stream: Stream,
    received: BytesMut,
    decoder: ReplyDecoder,
}

impl Router {
    pub fn new(
        options: &Options,
        started: Instant,
        clients: Arc<Clients>,
        counters: Arc<Counters>,
    ) -> Router {
        let state = State {
            master: Default::default(),
            confirmed_at: started,
            cluster: None,
            members: Default::default(),
            seed_names: BTreeMap::new(),
            login: options.login.clone().map(Login::Accepted),
            is_login_used: false,
            problems: BTreeMap::new(),
        };
        let (master, since, changed_at_us, suspicion, members_changed) = Default::default();
        Router {
            seeds: options.nodes.clone(),
            own_login: options.login.clone().map(Login::Accepted),
            tls: options.node_tls.clone().map(Mutex::new),
            timeout: options.timeout,
            started,
            state: Mutex::new(state),
            master,
            since,
            changed_at_us,
            suspicion,
            members_changed,
            clients,
            counters,
        }
    }

    pub fn route(&self) -> Route {
        Route {
            master: Some(self.master.load(Ordering::Acquire)).filter(|number| *number > 0),
            since: self.since.load(Ordering::Acquire),
            changed_at_us: self.changed_at_us.load(Ordering::Acquire),
        }
    }

    /// Opens a connection to the latest master.
    pub async fn connect_to_master(self: Arc<Self>) -> io::Result<Stream> {
        let address = self.state.lock().master.0.clone();
        self.connect(&address).await
    }

    /// Reports that a connection to the master has ended.
    pub fn suspect_master(&self) {
        self.suspicion.notify_waiters();
    }

    /// Provides a login with which the router may ask for the members.
    pub fn offer(&self, login: Login) {
        let mut state = self.state.lock();
        let has_better =
            matches!((&state.login, &login), (Some(Login::Accepted(_)), Login::Untried(_)));
        if state.is_login_used || !has_better {
            (state.login, state.is_login_used) = (Some(login), false);
        }
    }

    /// Keeps one task running for each known node. It never returns.
    pub async fn run(self: Arc<Self>) {
        let mut tasks: BTreeMap<String, JoinHandle<()>> = BTreeMap::new();
        loop {
            let wanted: BTreeSet<String> = {
                let state = self.state.lock();
                // The master may have been found under an address that the members do not list.
                let master = Some(&state.master.0).filter(|it| !it.is_empty());
                state.members.0.iter().chain(&self.seeds).chain(master).cloned().collect()
            };
            tasks
                .extract_if(.., |address, _| !wanted.contains(address))
                .for_each(|(_, task)| task.abort());
            for address in wanted {
                tasks
                    .entry(address.clone())
                    .or_insert_with(|| tokio::spawn(self.clone().watch(address)));
            }
            self.members_changed.notified().await;
        }
    }

    /// Keeps the certificates for new connections equal to their files. It returns only without TLS.
    pub async fn follow_tls_files(self: Arc<Self>) {
        let Some(tls) = &self.tls else { return };
        let mut failures = 0_u64;
        loop {
            sleep(TLS_FILES_INTERVAL).await;
            let current = tls.lock().clone();
            let Ok(reloaded) = spawn_blocking(move || current.reload()).await else { return };
            failures = if reloaded.is_ok() { 0 } else { failures + 1 };
            match reloaded {
                Ok(Some(reloaded)) => {
                    *tls.lock() = reloaded;
                    tracing::info!("the proxy has reloaded the TLS files for the nodes");
                }
                // A certificate and its key cannot be replaced at the same moment.
                Err(error) if failures == TLS_FAILURES_REPORTED => tracing::error!(
                    "the proxy cannot reload the TLS files for the nodes, so the previous ones stay in use: {error}"
                ),
                Ok(None) | Err(_) => (),
            }
        }
    }

    async fn connect(&self, address: &str) -> io::Result<Stream> {
        let opening = async {
            let stream = Stream::connect(address).await?;
            stream.detect_silence(KEEPALIVE)?;
            match self.tls.as_ref().map(|tls| tls.lock().clone()) {
                Some(tls) => stream.start_tls(&tls, address).await,
                None => Ok(stream),
            }
        };
        timeout(NODE_TIMEOUT.max(self.timeout / 2), opening).await?
    }

    /// Asks the node at `address` for its state, again and again.
    async fn watch(self: Arc<Self>, address: String) {
        let mut link = None;
        loop {
            let had_link = link.is_some();
            let mut probed = self.probe(&address, &mut link, None).await;
            // A node closes a connection that does not log in, and that of every client when it steps down.
            if had_link && probed.as_ref().is_err_and(crate::net::is_closed) {
                probed = self.probe(&address, &mut link, None).await;
            }
            let (asked_at, has_answered) = (Instant::now(), probed.is_ok());
            if let Some(login) = self.report(&address, probed) {
                match self.probe(&address, &mut None, Some(&login)).await {
                    Ok(probe) if !probe.addresses.is_empty() => {
                        self.state.lock().is_login_used = false;
                        self.report(&address, Ok(probe));
                    }
                    _ => tracing::debug!("{address} has not named the members"),
                }
            }
            sleep(SEARCH_INTERVAL).await;
            while let Some(pause) = self.pause(&address, asked_at, has_answered) {
                if timeout(pause, self.suspicion.notified()).await.is_ok() {
                    break;
                }
            }
        }
    }

    /// Returns how long a node that was asked at `asked_at` can be left alone for now.
    fn pause(&self, address: &str, asked_at: Instant, has_answered: bool) -> Option<Duration> {
        let (state, has_master) = (self.state.lock(), self.route().master.is_some());
        let late_at = state.confirmed_at + MASTER_LATE_AFTER;
        let next = match () {
            () if has_master && state.master.0 == address => asked_at + MASTER_INTERVAL,
            () if has_master && Instant::now() < late_at => {
                late_at.min(asked_at + REPLICA_INTERVAL)
            }
            () if has_answered && state.confirmed_at.elapsed() < FAST_SEARCH_FOR => return None,
            () => asked_at + MASTER_INTERVAL,
        };
        next.checked_duration_since(Instant::now())
    }

    /// Sends one probe, after `login` if there is one. A link that has failed is dropped.
    async fn probe(
        &self,
        address: &str,
        link: &mut Option<Link>,
        login: Option<&Bytes>,
    ) -> io::Result<Probe> {
        // An overloaded master is slow, but its requests must wait instead of failing.
        let is_master = self.route().master.is_some() && self.state.lock().master.0 == address;
        let longest = if is_master { self.timeout } else { NODE_TIMEOUT };
        let asking = async {
            let mut open = match link.take() {
                Some(open) => open,
                None => Link::new(self.connect(address).await?),
            };
            let mut request = BytesMut::from(login.map_or(&[][..], |login| login));
            Message::Probe.encode(&mut request);
            open.stream.send(&request).await?;
            if login.is_some() {
                open.receive().await?;
            }
            let probe = decode_probe(open.receive().await?)?;
            *link = Some(open);
            Ok(probe)
        };
        let silent = |_| {
            io::Error::new(
                io::ErrorKind::TimedOut,
                format!("it does not answer within {longest:?}"),
            )
        };
        timeout(longest, asking).await.map_err(silent)?
    }

    /// Takes note of a probe's result. Returns the login with which the node should be asked for the members.
    fn report(&self, address: &str, probed: io::Result<Probe>) -> Option<Bytes> {
        let (state, route) = (&mut *self.state.lock(), self.route());
        let probed = self.check_seeds(state, address, probed);
        let identity = |state: &State| state.cluster.map(|(_, identity, _)| identity);
        let known = identity(state);
        let probed = probed.and_then(|probe| state.check_cluster(&probe).map(|()| probe));
        if known.is_some() && identity(state) != known {
            // Watched versions, log indexes and rounds mean something else in the new cluster.
            self.clients.close_all();
        }
        let is_current = route.master.is_some() && state.master.0 == address;
        match &probed {
            // A new master has applied more than the old one, so a late reply of that cannot displace it.
            Ok(probe)
                if probe.is_master
                    && (is_current
                        || route.master.is_none()
                        || probe.applied_index > route.since) =>
            {
                self.since.store(probe.applied_index, Ordering::Release);
                state.confirmed_at = Instant::now();
                if !is_current {
                    self.use_master(state, address);
                }
            }
            // A master at `maxclients` still serves the clients that it has.
            Err(error) if is_current && error.kind() == io::ErrorKind::ResourceBusy => {
                state.log_problem(address, &probed);
            }
            _ if is_current => {
                tracing::info!(address, "the proxy has lost the master");
                self.publish(0, state.confirmed_at);
                self.suspicion.notify_waiters();
            }
            _ if route.master.is_none() && state.confirmed_at.elapsed() >= REPORT_AFTER => {
                state.log_problem(address, &probed);
            }
            Err(error) if error.kind() == io::ErrorKind::InvalidInput => {
                state.log_problem(address, &probed);
            }
            _ => (),
        }
        let probe = probed.ok().filter(|it| {
            (it.is_master || route.master.is_none()) && state.members.1 != Some(it.members)
        })?;
        if probe.addresses.is_empty() {
            if state.is_login_used && self.own_login.is_some() && state.login != self.own_login {
                (state.login, state.is_login_used) = (self.own_login.clone(), false);
            }
            let login = state.login.as_ref().filter(|_| !state.is_login_used)?;
            state.is_login_used = true;
            return Some(login.request().clone());
        }
        // Another node may have an outdated list.
        if probe.is_master {
            state.members.0.clear();
        }
        state.members.0.extend(probe.addresses);
        state.members.1 = Some(probe.members);
        self.members_changed.notify_one();
        None
    }

    /// Keeps the proxy from choosing one of several clusters by chance.
    fn check_seeds(
        &self,
        state: &mut State,
        address: &str,
        probed: io::Result<Probe>,
    ) -> io::Result<Probe> {
        if state.cluster.is_some() {
            return probed;
        }
        if self.seeds.iter().any(|seed| seed == address) {
            state.seed_names.insert(address.to_owned(), probed.as_ref().ok().map(|it| it.name));
        }
        let probe = probed?;
        if state.seed_names.values().flatten().any(|name| *name != probe.name) {
            let text = "--connect names nodes of several clusters; correct it";
            return Err(io::Error::new(io::ErrorKind::InvalidInput, text));
        }
        let is_silent = |seed| !state.seed_names.contains_key(seed);
        match self.started.elapsed() < SEEDS_TIMEOUT && self.seeds.iter().any(is_silent) {
            true => Err(io::Error::other("other nodes have not answered yet")),
            false => Ok(probe),
        }
    }

    fn use_master(&self, state: &mut State, address: &str) {
        if state.master.0 != address {
            self.counters.master_changes.add((state.master.1 > 0).into());
            state.master = (address.to_owned(), state.master.1 + 1);
        }
        tracing::info!(address, "the proxy has found the master");
        state.problems.clear();
        // The list of this master replaces whatever other nodes have said.
        state.members.1 = None;
        self.publish(state.master.1, state.confirmed_at);
    }

    fn publish(&self, master: u64, changed_at: Instant) {
        self.changed_at_us.store((changed_at - self.started).as_micros() as u64, Ordering::Release);
        self.master.store(master, Ordering::Release);
        self.counters.has_master.set((master > 0).into());
        self.clients.wake_all();
    }
}

impl State {
    /// Fails unless the node belongs to the cluster that the proxy first found a master of.
    fn check_cluster(&mut self, probe: &Probe) -> io::Result<()> {
        let other = |text| Err(io::Error::other(text));
        match (self.cluster, probe.identity) {
            (Some((name, ..)), _) if name != probe.name => {
                return Err(io::Error::new(
                    io::ErrorKind::InvalidInput,
                    "it belongs to another cluster; correct --connect, or restart the proxy to use that cluster",
                ));
            }
            (Some((_, known, seen_at)), identity) if identity != Some(known) => {
                if seen_at.elapsed() < NEW_IDENTITY_AFTER || !probe.is_master {
                    return other(
                        "it belongs to another cluster of the same name, or has not joined yet",
                    );
                }
                tracing::warn!(
                    "the cluster has been restored, recovered or recreated; the proxy closes its clients, and uses the new one"
                );
            }
            (None, _) if !probe.is_master => return Ok(()),
            _ => (),
        }
        self.cluster = probe.identity.map(|identity| (probe.name, identity, Instant::now()));
        Ok(())
    }

    fn log_problem(&mut self, address: &str, probed: &io::Result<Probe>) {
        let problem = match probed {
            Ok(probe) if probe.addresses.is_empty() && self.members.0.is_empty() => {
                "it is not the master, and names the other nodes only after a login; `arakoon proxy` then needs all nodes in --connect".to_owned()
            }
            Ok(_) => "it is not the master".to_owned(),
            Err(error) => error.to_string(),
        };
        if self.problems.insert(address.to_owned(), problem.clone()).as_ref() != Some(&problem) {
            tracing::warn!("the proxy cannot use {address}: {problem}");
        }
    }
}

impl Link {
    fn new(stream: Stream) -> Link {
        Link { stream, received: BytesMut::new(), decoder: ReplyDecoder::new(1 << 20, 1 << 10) }
    }

    async fn receive(&mut self) -> io::Result<Reply> {
        loop {
            if let Some(reply) =
                self.decoder.decode(&mut self.received).map_err(io::Error::other)?
            {
                return Ok(reply);
            }
            if self.stream.read_buf(&mut self.received).await? == 0 {
                return Err(io::Error::new(
                    io::ErrorKind::UnexpectedEof,
                    "it has closed the connection",
                ));
            }
        }
    }
}

fn decode_probe(reply: Reply) -> io::Result<Probe> {
    let problem = match reply {
        Reply::Bulk(bytes) if let Ok(probe) = postcard::from_bytes(&bytes) => return Ok(probe),
        // Redis has no error code for this refusal.
        Reply::Error(text) if text.starts_with("ERR max number of clients") => {
            let text = "it takes no more clients; raise its maxclients";
            return Err(io::Error::new(io::ErrorKind::ResourceBusy, text));
        }
        Reply::Error(text) if !text.starts_with("ERR unknown command") => {
            format!("it replies {}", text.replace(char::is_control, " "))
        }
        _ => "it is not the client port of Arakoon 0.3.0 or later; upgrade all nodes".to_owned(),
    };
    Err(io::Error::other(problem))
}
