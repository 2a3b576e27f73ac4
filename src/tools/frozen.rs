//! The released [`Cluster`], which holds a released config, and the methods that take either. They
//! only convert and forward.

use std::path::Path;
use std::time::Duration;

use arakoon_replication::frozen::Config;

use crate::admin::members::listing::Listed;
use crate::admin::members::setup::Setup;
use crate::admin::status::ClusterStatus;
use crate::client::{self, ClientOptions, Connector, Contact, Master, Origin, ServerUrl};

/// Some addresses of a cluster, and how to connect to them.
#[derive(Clone, Debug)]
pub struct Cluster {
    /// The credentials and TLS settings for all nodes.
    pub connector: Connector,
    /// The servers in the order in which they are tried. It is never empty.
    pub servers: Vec<ServerUrl>,
    /// The config, if that has named the cluster.
    pub config: Option<Config>,
    /// What has named the cluster.
    pub origin: Origin,
}

impl From<client::Cluster> for Cluster {
    fn from(client::Cluster { connector, servers, config, origin }: client::Cluster) -> Self {
        Self { connector, servers, config: config.map(Into::into), origin }
    }
}

impl From<&Cluster> for client::Cluster {
    fn from(released: &Cluster) -> Self {
        let Cluster { connector, servers, config, origin } = released.clone();
        Self { connector, servers, config: config.as_ref().map(Into::into), origin }
    }
}

impl Cluster {
    /// Finds the cluster from the values of `--connect` and `--config`. It contacts no node.
    pub fn find(
        connect: &[String],
        config: Option<&Path>,
        client: &ClientOptions,
    ) -> anyhow::Result<Cluster> {
        client::Cluster::find(connect, config, client).map(Into::into)
    }

    /// Returns the cluster of the servers in `lists`, which are separated by commas. The first server
    /// gives the credentials and the scheme for all.
    pub fn of_servers(
        lists: &[impl AsRef<str>],
        client: &ClientOptions,
        origin: Origin,
    ) -> anyhow::Result<Cluster> {
        client::Cluster::of_servers(lists, client, origin).map(Into::into)
    }

    /// Returns the `host:port` of each server.
    pub fn addresses(&self) -> Vec<String> {
        client::Cluster::from(self).addresses()
    }

    /// Says on stderr which servers are used, unless the command line shows that.
    pub fn announce(&self) {
        client::Cluster::from(self).announce();
    }

    /// Returns the first node that answers within `timeout` and has data. Unless the command line
    /// names the cluster, it says on stderr which one that is.
    pub fn contact(&self, timeout: Duration) -> anyhow::Result<Contact> {
        client::Cluster::from(self).contact(timeout)
    }

    /// Like [`Cluster::contact`], for a tool that changes the cluster. It always says which cluster
    /// that is. At the default address it accepts only that of `dev`, because every node that listens
    /// on all addresses of this machine answers there too.
    pub fn contact_to_change(&self, timeout: Duration) -> anyhow::Result<Contact> {
        client::Cluster::from(self).contact_to_change(timeout)
    }
}

impl Master {
    /// Asks any node of `cluster` for the members.
    pub fn connect(cluster: &Cluster) -> anyhow::Result<Master> {
        client::Cluster::from(cluster).master()
    }

    /// Like [`Master::connect`], for a tool that changes the cluster; see [`Cluster::contact_to_change`].
    pub fn connect_to_change(cluster: &Cluster) -> anyhow::Result<Master> {
        client::Cluster::from(cluster).master_to_change()
    }
}

impl ClientOptions {
    /// Returns the connector for the nodes of `config`. The config supplies the settings that the
    /// options and the environment leave open.
    pub fn for_config(&self, config: &Config) -> anyhow::Result<Connector> {
        self.for_nodes_of(&config.into())
    }
}

impl ClusterStatus {
    /// Queries the nodes of the cluster's config, or else the members that its first node lists.
    pub fn of(cluster: &Cluster) -> anyhow::Result<ClusterStatus> {
        client::Cluster::from(cluster).status()
    }
}

impl Setup {
    /// Completes the settings that the operator has given for `new`. The rest is copied from the node that has
    /// listed `members`, or else one in `config`.
    pub fn completed(self, new: &Listed, members: &[Listed], config: Option<&Config>) -> Setup {
        self.completed_from(new, members, config.map(Into::into).as_ref())
    }
}
