//! The released methods that take the types of [`arakoon_replication::frozen`], which only convert
//! and forward, and the released types that the server no longer uses.

pub mod phases;

use arakoon_replication::frozen::{Config, NodeMessage, ServerOptions, Settings, with_settings};

use crate::config::NodeConfig;
use crate::directory;
use crate::node::Handle;
use crate::node::runtime::Fatal;
use crate::paxos::NodeId;
use crate::server::node_backend::{NodeBackend, NodeServices};
use crate::server::pubsub::broker::Broker;
use crate::server::startup::mode::Mode;
use crate::server::startup::{Host, LoadOutcome, Server, Starting, load};
use crate::server::tls::NodeTls;

impl Server {
    /// Like [`Server::load_with_settings`], with the default settings.
    pub fn load<'a>(options: &'a ServerOptions, host: &'a Host) -> Starting<'a, LoadOutcome> {
        Server::load_with_settings(options, Settings::default(), host)
    }

    /// Locks the data directory and recovers the node's state. Clients get LOADING meanwhile.
    pub fn load_with_settings<'a>(
        options: &'a ServerOptions,
        settings: Settings,
        host: &'a Host,
    ) -> Starting<'a, LoadOutcome> {
        let config = with_settings(&options.config, settings);
        let options = directory::ServerOptions { config, ..options.into() };
        Box::pin(async move { load(&options, Mode::Configured, host).await })
    }
}

impl NodeBackend {
    /// Creates the backend of a running node.
    pub fn new(
        handle: Handle,
        options: &ServerOptions,
        clients_max: usize,
        fatal: Fatal,
        services: NodeServices,
    ) -> NodeBackend {
        NodeBackend::for_node(handle, &options.into(), clients_max, fatal, services)
    }
}

impl NodeTls {
    /// Loads and checks the files of `node`, and starts to follow their changes.
    pub fn start(config: &Config, node: &NodeConfig) -> anyhow::Result<NodeTls> {
        NodeTls::start_at(&config.into(), node, node.advertised())
    }
}

impl Broker {
    /// Handles a message or an acknowledgement from another node.
    pub fn receive(&self, from: NodeId, message: NodeMessage) {
        self.handle_message(from, message.into());
    }
}
