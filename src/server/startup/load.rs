//! The first phase of startup: the node locks its data directory, binds its addresses and recovers
//! its state.

use std::fs::File;
use std::net::TcpListener;
use std::sync::Arc;

use anyhow::Context;
use tokio::task::spawn_blocking;

use super::users_marker::UsersMarker;
use super::{CLIENT_SHUTDOWN_TIMEOUT, ClusterIdentity, Host, ServerOptions};
use super::{addresses, data_directory, open};
use crate::command::users::{Seed, has_manager};
use crate::config::AuthConfig;
use crate::disk::RealDisk;
use crate::keyspace::Identity;
use crate::node::startup::{OpenedNode, StartError, finish_switch};
use crate::paxos::Incarnation;
use crate::server::connection::listener::ClientListener;
use crate::server::connection::loading::{Loading, LoadingHandler};
use crate::server::status::exposure::UnauthenticatedPorts;
use crate::server::threads::io_threads::{self, IoThreads};
use crate::server::tls::NodeTls;
use crate::server::users::read_seed;

/// The result of [`super::Server::load`].
pub enum LoadOutcome {
    /// The node can be started.
    Ready(Box<LoadedNode>),
    /// A shutdown was requested during loading. The progress made in rebuilding the store has been
    /// saved.
    Stopped,
    /// The recovered state orders the members differently than the config. The `cluster` file now
    /// has that order, and the node must restart to use it.
    MemberOrderChanged,
}

/// A node whose state has been recovered, but which is not running yet.
pub struct LoadedNode {
    /// The options, with the nodes in the order of their member ids.
    pub(super) options: ServerOptions,
    pub(super) opened: OpenedNode,
    /// The cluster that the data belongs to, if that is known.
    pub(super) identity: Option<Identity>,
    pub(super) clients: TcpListener,
    pub(super) tls: NodeTls,
    /// The ports that neither loopback nor TLS protects.
    pub(super) exposed: UnauthenticatedPorts,
    /// The users of the config.
    pub(super) user_seed: Arc<Seed>,
    pub(super) users_marker: UsersMarker,
    pub(super) threads: Arc<IoThreads>,
    pub(super) lock: File,
}

pub(super) async fn load(options: &ServerOptions, host: &Host) -> anyhow::Result<LoadOutcome> {
    let tls = NodeTls::start(&options.config, options.node())?;
    let user_seed = Arc::new(read_user_seed(&options.config.auth)?);
    let directory = &options.node().dir;
    data_directory::create(&RealDisk, directory)?;
    let lock = data_directory::lock(directory)?;
    finish_switch(&RealDisk, directory)?;
    let stored = ClusterIdentity::read(directory)?;
    let users_marker = UsersMarker::read(directory)?;
    let options = open::in_member_order(options, stored.as_ref())?;
    let node = options.node();

    // Check now that the peer address can be bound, so that a failure is reported before recovery,
    // which can take a long time.
    let peer = match options.standalone {
        true => None,
        false => Some(addresses::listen(&node.peer, "the other nodes").await?.local_addr()?),
    };
    let clients = addresses::listen_for_clients(&node.client, host.limits.clients_max).await?;
    let exposed = UnauthenticatedPorts::by_config(&options.config.tls, clients.local_addr()?, peer);
    let count = node.io_threads.map_or_else(io_threads::default_count, usize::from);
    let threads = Arc::new(IoThreads::start(count).context("cannot start the I/O threads")?);
    let has_users = users_marker.at_start.is_some() || !user_seed.users().is_empty();
    let opened = open_while_loading(&options, host, &clients, &tls, &threads, has_users).await;
    let opened = match opened {
        Err(error) if matches!(error.downcast_ref(), Some(StartError::Stopped)) => {
            return Ok(LoadOutcome::Stopped);
        }
        opened => opened?,
    };

    let recovered = opened.cluster.as_ref().map(ClusterIdentity::from);
    if let Some(recovered) = recovered.filter(|recovered| stored.as_ref() != Some(recovered)) {
        // The file named `cluster`, which records the cluster's identity and members, was lost or
        // was never written.
        recovered.write(directory).context("cannot write the file `cluster`")?;
        if recovered.members != options.membership.names() {
            return Ok(LoadOutcome::MemberOrderChanged);
        }
    }
    tracing::info!(
        node = node.name,
        cluster = options.config.cluster.id,
        dir = %node.dir.display(),
        incarnation = %opened.start.settings.incarnation,
        last = %opened.start.recovered.last,
        applied = %opened.start.applied.index,
        "node starting"
    );
    let applied = opened.start.applied.cluster.map(|(identity, _)| identity);
    let identity = applied.or(stored.map(|stored| stored.identity));
    let loaded = LoadedNode {
        options,
        opened,
        identity,
        clients,
        tls,
        exposed,
        user_seed,
        users_marker,
        threads,
        lock,
    };
    Ok(LoadOutcome::Ready(Box::new(loaded)))
}

/// Reads the secrets that the `[auth]` table names.
fn read_user_seed(auth: &AuthConfig) -> anyhow::Result<Seed> {
    let seed = read_seed(auth).map_err(|why| anyhow::anyhow!("[auth]: {why}"))?;
    if !has_manager(seed.joined_with(&Arc::default()).iter().map(|user| &**user)) {
        tracing::warn!(
            "no user in [auth] can log in and run ACL SETUSER. [auth] seeds the users only once, so without such a \
             user only ACL LOAD or `arakoon recover --reset-users` can change them"
        );
    }
    Ok(seed)
}

/// Recovers the node's state, and replies LOADING to clients until that is done.
async fn open_while_loading(
    options: &ServerOptions,
    host: &Host,
    clients: &TcpListener,
    tls: &NodeTls,
    threads: &Arc<IoThreads>,
    has_users: bool,
) -> anyhow::Result<OpenedNode> {
    let clients = clients.try_clone().context("cannot listen for clients")?;
    let loading = Loading::new(&options.config.cluster, &options.membership, tls.clone());
    let loading = Arc::new(loading.with_users(has_users));
    let listener = ClientListener::start(
        clients,
        host.limits,
        tls.clients.clone(),
        threads.clone(),
        move |_, _| LoadingHandler::new(loading.clone()),
    );
    let listener = listener.context("cannot listen for clients")?;
    let (options, early_stop) = (options.clone(), host.early_stop.clone());
    // Open the data directory on another thread, because this one must stay free to receive
    // signals.
    let opened = spawn_blocking(move || open::open(&options, Incarnation(0), &early_stop));
    let opened = opened.await.context("cannot open the data directory")??;
    listener.shutdown(CLIENT_SHUTDOWN_TIMEOUT).await;
    Ok(opened)
}
