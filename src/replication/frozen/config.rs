//! The released forms of the config. Programs build them field by field, so they gain no field.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::path::Path;
use std::time::Duration;

use crate::config::{
    self, Allowed, AuthConfig, ConfigError, NodeConfig, OnZoneLoss, OutputLimits, ReplicaReads,
    TlsConfig,
};
use crate::keyspace::EventClasses;
use crate::paxos::{Member, Membership};

/// A validated config. It has at least one node, and all names and addresses are distinct.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Config {
    /// The settings that apply to all nodes.
    pub cluster: ClusterConfig,
    /// The nodes in the order of the file. This need not be the order of their member ids; use a
    /// [`Membership`] to look up an id.
    pub nodes: Vec<NodeConfig>,
    /// The users with which the cluster is seeded.
    pub auth: AuthConfig,
    /// How clients and nodes use TLS.
    pub tls: TlsConfig,
}

/// The `[cluster]` table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterConfig {
    /// The cluster's name. Connections from nodes with a different cluster name are refused.
    pub id: String,
    /// How long followers promise not to elect another leader. This determines how long the cluster
    /// is unavailable after its master fails.
    pub lease: Duration,
    /// How many bytes the log grows between snapshots (`snapshot_every`).
    pub snapshot_every_bytes: u64,
    /// The size of one preallocated log file.
    pub log_segment_bytes: u64,
    /// How many bytes of log are kept after a snapshot has made them unnecessary, so that lagging
    /// nodes can catch up from the log. A node that lags further receives a snapshot.
    pub log_keep_bytes: u64,
    /// The free disk space below which a master refuses writes.
    pub disk_reserve_bytes: u64,
    /// How long all nodes must have supported a higher cluster version before the cluster upgrades
    /// automatically. `None` disables automatic upgrades.
    pub upgrade_after: Option<Duration>,
    /// Which clients may use DEBUG.
    pub debug_command: Allowed,
    /// Whether nodes present themselves as a Redis Cluster. Cluster-aware clients then use only
    /// database 0.
    pub redis_cluster: bool,
    /// The keyspace notifications that are enabled until CONFIG SET changes them.
    pub events: EventClasses,
    /// The limits on a client's pending output, until CONFIG SET changes them on a node.
    pub output_limits: OutputLimits,
    /// Whether replicas serve the reads of clients that have not sent READONLY.
    pub replica_reads: ReplicaReads,
    /// What happens to writes when all nodes of a zone are lost.
    pub on_zone_loss: OnZoneLoss,
    /// The zone to which the master returns whenever it can.
    pub preferred_zone: Option<String>,
    /// How many backups with `--follow` should be saving, or 0 if that is not known.
    pub expected_backups: u8,
}

/// The values of the keys that [`Config`] cannot hold. The default stands for a
/// file without these keys.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Settings {
    /// The table `[cluster.settings]`, with names and values as CONFIG SET takes them. The server
    /// validates them.
    #[doc(hidden)]
    pub parameters: BTreeMap<String, String>,
    /// The names of the nodes whose engine is `sled-rows`.
    sled_rows_nodes: BTreeSet<String>,
}

/// Everything that a config file says.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConfigFile {
    /// The cluster, its nodes, its users and its use of TLS.
    pub config: Config,
    settings: Settings,
}

impl From<config::Config> for ConfigFile {
    fn from(internal: config::Config) -> Self {
        let config::Config { cluster, nodes, auth, tls, sled_rows_nodes } = internal;
        let settings = Settings { parameters: cluster.parameters, sled_rows_nodes };
        let cluster = ClusterConfig {
            id: cluster.id,
            lease: cluster.lease,
            snapshot_every_bytes: cluster.snapshot_every_bytes,
            log_segment_bytes: cluster.log_segment_bytes,
            log_keep_bytes: cluster.log_keep_bytes,
            disk_reserve_bytes: cluster.disk_reserve_bytes,
            upgrade_after: cluster.upgrade_after,
            debug_command: cluster.debug_command,
            redis_cluster: cluster.redis_cluster,
            events: cluster.events,
            output_limits: cluster.output_limits,
            replica_reads: cluster.replica_reads,
            on_zone_loss: cluster.on_zone_loss,
            preferred_zone: cluster.preferred_zone,
            expected_backups: cluster.expected_backups,
        };
        ConfigFile { config: Config { cluster, nodes, auth, tls }, settings }
    }
}

impl From<config::Config> for Config {
    fn from(internal: config::Config) -> Self {
        ConfigFile::from(internal).config
    }
}

impl From<&Config> for config::Config {
    fn from(released: &Config) -> Self {
        with_settings(released, Settings::default())
    }
}

/// Returns the internal config that consists of these two parts.
pub fn with_settings(released: &Config, settings: Settings) -> config::Config {
    let Settings { parameters, sled_rows_nodes } = settings;
    let Config { cluster, nodes, auth, tls } = released.clone();
    let cluster = config::ClusterConfig {
        id: cluster.id,
        lease: cluster.lease,
        snapshot_every_bytes: cluster.snapshot_every_bytes,
        log_segment_bytes: cluster.log_segment_bytes,
        log_keep_bytes: cluster.log_keep_bytes,
        disk_reserve_bytes: cluster.disk_reserve_bytes,
        upgrade_after: cluster.upgrade_after,
        debug_command: cluster.debug_command,
        redis_cluster: cluster.redis_cluster,
        events: cluster.events,
        output_limits: cluster.output_limits,
        replica_reads: cluster.replica_reads,
        on_zone_loss: cluster.on_zone_loss,
        preferred_zone: cluster.preferred_zone,
        expected_backups: cluster.expected_backups,
        parameters,
    };
    config::Config { cluster, nodes, auth, tls, sled_rows_nodes }
}

impl ConfigFile {
    /// Reads and validates a config file. Relative directories are resolved against the file's
    /// directory.
    pub fn load(file: &Path) -> Result<ConfigFile, ConfigError> {
        config::Config::load(file).map(Into::into)
    }

    /// Parses and validates the text of a config file. `file` appears in errors and is the base for
    /// relative directories.
    pub fn parse(file: &Path, text: &str) -> Result<ConfigFile, ConfigError> {
        config::Config::parse(file, text).map(Into::into)
    }

    /// Returns the settings of the node `name`, or the defaults if the file has no such node.
    pub fn settings(&self, name: &str) -> Settings {
        self.config.node(name).map(|_| self.settings.clone()).unwrap_or_default()
    }

    /// Drops the settings, with a warning if the file has any.
    fn into_config(self, file: &Path) -> Config {
        if self.settings != Settings::default() {
            tracing::warn!(
                file = %file.display(),
                "this program ignores some keys of the config file; to apply them, it must call ConfigFile::load and \
                 Server::load_with_settings"
            );
        }
        self.config
    }
}

impl Config {
    /// Like [`ConfigFile::load`], but drops the [`Settings`], and logs a warning if the file has any.
    pub fn load(file: &Path) -> Result<Config, ConfigError> {
        Ok(ConfigFile::load(file)?.into_config(file))
    }

    /// Like [`ConfigFile::parse`], but drops the [`Settings`], and logs a warning if the text has any.
    pub fn parse(file: &Path, text: &str) -> Result<Config, ConfigError> {
        Ok(ConfigFile::parse(file, text)?.into_config(file))
    }

    /// Returns the config of a single node that runs without a config file.
    pub fn single(bind: IpAddr, port: u16, dir: &Path) -> Config {
        config::Config::single(bind, port, dir).into()
    }

    /// Returns the settings of the node with this name.
    pub fn node(&self, name: &str) -> Option<&NodeConfig> {
        self.nodes.iter().find(|node| node.name == name)
    }

    /// Returns how many configured nodes, including `node`, have the same host in their peer
    /// address as `node`.
    pub fn nodes_on_machine(&self, node: &NodeConfig) -> usize {
        config::Config::from(self).nodes_on_machine(node)
    }

    /// Returns the membership as seen by the node `name`, or `None` if the config has no such node.
    /// The members are numbered in the order of the file; [`Membership::reordered`] applies the
    /// order that a cluster has stored.
    pub fn membership(&self, name: &str) -> Option<Membership> {
        config::Config::from(self).membership(name)
    }

    /// Returns the nodes as members, in the order of the file.
    pub fn members(&self) -> Vec<Member> {
        config::Config::from(self).members()
    }

    /// Returns warnings about settings that are valid but probably unintended, to be logged at
    /// startup.
    pub fn warnings(&self) -> Vec<String> {
        config::Config::from(self).warnings()
    }

    /// Returns the keys of `[cluster]` and the modes of `[tls]`, with their values as text. A key that
    /// is not set has the value `none`.
    pub fn shared_settings(&self) -> Vec<(String, String)> {
        let mut keys = config::Config::from(self).shared_settings();
        keys.retain(|(key, _)| key != "settings");
        keys
    }
}
