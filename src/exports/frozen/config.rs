//! The released functions of a node that take a released config.

#![allow(missing_docs, reason = "the internal items describe those that the documentation hides")]

use std::sync::Arc;

use anyhow::Result;
use arakoon_replication::status::disagreements;
use arakoon_replication::{config, directory};

use crate::config::Config;
use crate::directory::{ClusterIdentity, ServerOptions};
use crate::disk::Disk;
use crate::node::disaster_recovery::NewCluster;
use crate::node::startup::{EarlyStop, OpenedNode};
use crate::paxos::{Incarnation, Member};
use crate::peers::Profile;

pub fn joined_config(config: &Config, member: &Member) -> String {
    config::joined_config(&config.into(), member)
}

pub fn in_member_order(
    options: &ServerOptions,
    stored: Option<&ClusterIdentity>,
) -> Result<ServerOptions> {
    directory::open::in_member_order(&options.into(), stored).map(Into::into)
}

pub fn memory_bytes(options: &ServerOptions) -> u64 {
    directory::open::memory_bytes(&options.into())
}

pub fn new_cluster(options: &ServerOptions) -> NewCluster {
    directory::open::new_cluster(&options.into())
}

pub fn open(options: &ServerOptions, above: Incarnation, stop: &EarlyStop) -> Result<OpenedNode> {
    directory::open::open(&options.into(), above, stop)
}

pub fn open_offline(options: &ServerOptions, disk: &Arc<dyn Disk>) -> Result<OpenedNode> {
    directory::open::open_offline(&options.into(), disk)
}

/// Prepares the data directory for a restart by recording an incarnation number higher than
/// `above`. An incarnation number identifies one lifetime of the node's data.
///
/// A node restarts in two cases:
/// - The cluster knows a higher incarnation number for the node, because the node's clock was set
///   back.
/// - The cluster gives the node another member id or role than its config does.
pub fn prepare_restart(options: &ServerOptions, above: Incarnation) -> Result<()> {
    directory::open::prepare_restart(&options.into(), above)
}

pub fn profile_of(config: &Config) -> Profile {
    Profile { settings: config.shared_settings(), ..disagreements::profile_of(&config.into()) }
}
