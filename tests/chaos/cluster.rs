//! All nodes of a run, their network, and what they say of themselves.

use std::path::Path;

use anyhow::Context;
use test_support::{ClusterConfig, NodeConfig};

use crate::monitor::Monitor;
use crate::network::{self, Network};
use crate::node::Node;

/// The lease of the cluster, in ms: the default.
pub const LEASE_MS: u64 = 500;

/// Small sizes, so that every few seconds segments fill, heads are made and logs are cut off, and a
/// node that was down has to be sent a head.
const SETTINGS: &str = "\
lease = \"500ms\"
log_segment = \"128KiB\"
log_keep = \"64KiB\"
head_every = \"64KiB\"
disk_reserve = \"32MiB\"
";
/// [`SETTINGS`], the reserve: with less than this free, a master refuses updates.
pub const DISK_RESERVE_BYTES: u64 = 32 << 20;

/// A cluster of real processes; they end with it.
pub struct Cluster {
    pub nodes: Vec<Node>,
    pub network: Network,
    pub monitor: Monitor,
}

impl Cluster {
    /// Nothing runs yet.
    pub fn make(
        count: usize,
        directory: &Path,
        rng: &mut fastrand::Rng,
    ) -> anyhow::Result<Cluster> {
        let network = Network::make(count).context("the network")?;
        let file = directory.join("cluster.toml");
        let nodes = (0..count).map(|seat| Node::new(seat, directory, &file, rng));
        let nodes = nodes.collect::<anyhow::Result<Vec<Node>>>()?;
        let node_config = |(seat, node): (usize, &Node)| NodeConfig {
            dir: node.data(),
            settings: "cache = \"4MiB\"".to_owned(),
            ..NodeConfig::new(seat, network::client_address(seat), network::peer_address(seat))
        };
        let config = ClusterConfig {
            id: "chaos".to_owned(),
            settings: SETTINGS.to_owned(),
            nodes: nodes.iter().enumerate().map(node_config).collect(),
        };
        config.write(&file)?;
        let monitor = Monitor::start((0..count).map(network::client_address).collect());
        Ok(Cluster { nodes, network, monitor })
    }

    /// Starts a node that does not run; says how its clock drifts.
    pub fn start(&mut self, seat: usize, rng: &mut fastrand::Rng) -> anyhow::Result<i64> {
        self.nodes[seat].start(rng)
    }

    /// What is wrong with a process, its log lines or what it says.
    pub fn poll(&mut self) -> Result<(), String> {
        for node in &mut self.nodes {
            node.poll()?;
        }
        self.monitor.complaint().map_or(Ok(()), Err)
    }

    /// Looks for log lines that must not be there.
    pub fn read_logs(&mut self) -> Result<(), String> {
        self.nodes.iter_mut().try_for_each(Node::read_log)
    }
}
