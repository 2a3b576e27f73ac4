//! Starts the proxy that a node's `proxy` key asks for, and connects it to the members.

use std::collections::HashMap;
use std::io;
use std::sync::Arc;

use anyhow::Context;
use parking_lot::Mutex;
use tokio::runtime::Handle;
use tokio::sync::{Semaphore, watch};

use super::{Host, addresses};
use crate::config::{ClientCertificates, ClientTlsMode, PROXY_TIMEOUT_DEFAULT};
use crate::directory::ServerOptions;
use crate::keyspace::V4;
use crate::net::tasks;
use crate::net::{AnyStream, ClientTls, ClientTlsOptions};
use crate::node::PeerOutbox;
use crate::paxos::{Membership, NodeId};
use crate::proxy::{self, ClientSideTls, Dialed, Dialing, Listener, Options, OwnNode, Proxy};
use crate::server::connection::node_links::NodeLinks;
use crate::server::tls;

/// The most handshakes for clients that are in progress with one member. They take the same slots as those
/// of the peers, and a little of that member's consensus thread.
const HANDSHAKES_MAX: usize = 8;
/// The name for which another node's certificate for clients is requested. Any name in it is accepted.
const ANY_NODE: &str = "node";

/// The node as its proxy sees it.
struct ThisNode {
    links: NodeLinks,
    members: watch::Receiver<Arc<Membership>>,
    peers: Arc<PeerOutbox>,
    others: Mutex<HashMap<NodeId, Other>>,
}

#[derive(Clone)]
struct Other {
    /// The highest cluster version that it supports, as of its last connection. The proxy goes on for a moment
    /// after the node has closed those connections.
    version: Option<u16>,
    handshakes: Arc<Semaphore>,
}

/// Starts the node's proxy, if it has one. Its clients need TLS and certificates exactly if those of the
/// client port do.
pub(super) async fn start(
    options: &ServerOptions,
    host: &Host,
    links: NodeLinks,
    peers: Arc<PeerOutbox>,
    mut members: watch::Receiver<Arc<Membership>>,
) -> anyhow::Result<Option<Proxy>> {
    let (node, settings) = (options.node(), &options.config.tls);
    let Some(address) = &node.proxy else { return Ok(None) };
    let client_tls = match settings.clients {
        ClientTlsMode::Off => None,
        mode => Some(ClientSideTls {
            endpoint: tls::client_endpoint(settings, node, node.advertised())?,
            is_required: mode == ClientTlsMode::Require,
        }),
    };
    let this_node = ThisNode { links, members: members.clone(), peers, others: Mutex::default() };
    let nodes = names(&members.borrow_and_update());
    let options = Options {
        nodes,
        own_node: Some(Arc::new(this_node)),
        node_tls: tls_for_old_members(options)?,
        login: None,
        client_tls,
        timeout: node.proxy_timeout.unwrap_or(PROXY_TIMEOUT_DEFAULT),
        // A client takes two descriptors while the master is of a release before 0.8.0.
        clients_max: super::open_files::proxy_clients_allowed(host.limits.clients_max),
        memory_bytes: proxy::MEMORY_DEFAULT
            .min(crate::directory::open::memory_bytes(options) as usize / 8),
        threads: 0,
    };
    let socket = addresses::listen_for_clients(address, host.limits.clients_max).await?;
    let proxy = Proxy::start(options, vec![Listener::Tcp(socket)], None)
        .context("cannot start the proxy")?;
    let set_nodes = proxy.node_setter();
    tasks::spawn(async move {
        while members.changed().await.is_ok() {
            let nodes = names(&members.borrow_and_update());
            set_nodes(nodes);
        }
    });
    tracing::info!(address, "the proxy is ready for clients");
    Ok(Some(proxy))
}

/// Returns the names of the members with data.
fn names(membership: &Membership) -> Vec<String> {
    membership.iter().filter(|(_, it)| !it.is_witness()).map(|(_, it)| it.name.clone()).collect()
}

/// Returns the TLS for the client ports of members that still run release 0.3.0.
fn tls_for_old_members(options: &ServerOptions) -> anyhow::Result<Option<ClientTls>> {
    let settings = &options.config.tls;
    // In the mode `accept`, other nodes may not have been restarted with TLS yet.
    let tls = (settings.clients == ClientTlsMode::Require).then(|| {
        let own = (settings.client_certificates == ClientCertificates::Required)
            .then_some(&options.node().tls.for_clients);
        let (cert, key) = own.map(|files| (files.cert.clone(), files.key.clone())).unzip();
        ClientTls::load(&ClientTlsOptions {
            ca: settings.ca.clone(),
            cert,
            key,
            ..ClientTlsOptions::default()
        })
    });
    tls.transpose().context("the proxy cannot use TLS with the nodes")
}

impl ThisNode {
    async fn connect(&self, name: &str, thread: Option<usize>) -> io::Result<Dialed> {
        let membership = self.members.borrow().clone();
        let found = membership.iter().find(|(_, member)| member.name == name);
        let (id, member) = found.ok_or_else(|| io::Error::other("it is no longer a member"))?;
        if id == membership.own_id() {
            return Ok(Dialed::Link(AnyStream::Memory(self.links.connect(thread.unwrap_or(0))?)));
        }
        let unknown = || io::Error::other("this node has no connection to its peer port");
        let peers = self.peers.get().ok_or_else(unknown)?;
        let Other { version, handshakes } = self.note_version(id, peers.versions().of(id));
        if version.ok_or_else(unknown)? < V4 {
            return Ok(Dialed::ClientPort(member.client_address.clone()));
        }
        // A probe must not wait behind the clients.
        let _turn = if thread.is_some() { handshakes.acquire().await.ok() } else { None };
        let stream = self.links.secure(peers.dial_for_proxy(id).await?, ANY_NODE).await?;
        Ok(Dialed::Link(AnyStream::Socket(stream)))
    }

    fn note_version(&self, id: NodeId, version: Option<u16>) -> Other {
        let new = || Other { version, handshakes: Arc::new(Semaphore::new(HANDSHAKES_MAX)) };
        let mut others = self.others.lock();
        let other = others.entry(id).or_insert_with(new);
        other.version = version.or(other.version);
        other.clone()
    }
}

impl OwnNode for ThisNode {
    fn threads(&self) -> Vec<Handle> {
        self.links.threads().to_vec()
    }

    fn dial<'a>(&'a self, name: &'a str, thread: Option<usize>) -> Dialing<'a> {
        Box::pin(self.connect(name, thread))
    }
}
