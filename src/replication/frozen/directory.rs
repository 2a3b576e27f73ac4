//! The released options of a node, and the methods that take them or their config.

use std::path::Path;
use std::sync::Arc;

use super::Config;
use crate::config::{EngineKind, NodeConfig};
use crate::directory::memory_plan::MemoryPlan;
use crate::directory::{self, ClusterIdentity};
use crate::paxos::Membership;

/// The options that select which node to run, and how.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ServerOptions {
    /// The configuration of the whole cluster.
    pub config: Config,
    /// The members of the cluster, and which of them this node is.
    pub membership: Arc<Membership>,
    /// The node runs without a config file, and listens for peers only once it has some.
    pub standalone: bool,
    /// Lets the cluster skip commands that panic on a majority of its nodes, so that it can
    /// continue.
    pub skip_failed_commands: bool,
}

impl From<directory::ServerOptions> for ServerOptions {
    fn from(internal: directory::ServerOptions) -> Self {
        let directory::ServerOptions { config, membership, standalone, skip_failed_commands } =
            internal;
        Self { config: config.into(), membership, standalone, skip_failed_commands }
    }
}

impl From<&ServerOptions> for directory::ServerOptions {
    fn from(released: &ServerOptions) -> Self {
        let ServerOptions { ref config, membership, standalone, skip_failed_commands } =
            released.clone();
        Self { config: config.into(), membership, standalone, skip_failed_commands }
    }
}

impl ServerOptions {
    /// Returns the options for the node `name` of a config that was read from `file`.
    pub fn for_node(config: Config, name: &str, file: &Path) -> anyhow::Result<ServerOptions> {
        directory::ServerOptions::for_node((&config).into(), name, file).map(Into::into)
    }

    /// Returns the options for the only node of a config from [`Config::single`].
    pub fn standalone(config: Config) -> ServerOptions {
        directory::ServerOptions::standalone((&config).into()).into()
    }

    /// Returns this node's part of the configuration.
    pub fn node(&self) -> &NodeConfig {
        self.config.node(&self.membership.own().name).expect("the config lists this node")
    }
}

impl ClusterIdentity {
    pub fn arrange(&self, options: ServerOptions) -> anyhow::Result<ServerOptions> {
        self.order_members((&options).into()).map(Into::into)
    }
}

impl MemoryPlan {
    pub fn divide(total_bytes: u64, cache_bytes: Option<u64>, _: EngineKind) -> MemoryPlan {
        MemoryPlan::for_bytes(total_bytes, cache_bytes)
    }

    pub fn of(config: &Config, node: &NodeConfig) -> MemoryPlan {
        MemoryPlan::for_node(&config.into(), node)
    }
}
