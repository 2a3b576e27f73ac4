//! Which cluster a node's directory belongs to: a small file in it, which is there before the node opens
//! anything else. The state says the same (`keyspace::ClusterRecord`), and more surely: a lost
//! file is written again.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::bail;
use serde::{Deserialize, Serialize};

use super::ServerOptions;
use crate::keyspace::{ClusterRecord, Identity};
use crate::node::startup::CLUSTER_FILE;
use crate::store::{RealFile, SmallFile};

const HEADING: &str =
    "# The cluster that this directory belongs to. Written by the node; not to be changed.\n";

#[derive(Serialize, Deserialize)]
struct Written {
    identity: String,
    /// By seat.
    members: Vec<String>,
}

/// What the directory of a node says.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterIdentity {
    /// Which cluster.
    pub identity: Identity,
    /// The nodes' names, by seat.
    pub members: Vec<String>,
}

impl From<&ClusterRecord> for ClusterIdentity {
    fn from(record: &ClusterRecord) -> ClusterIdentity {
        ClusterIdentity { identity: record.identity, members: record.members.clone() }
    }
}

fn path(directory: &Path) -> PathBuf {
    directory.join(CLUSTER_FILE)
}

impl ClusterIdentity {
    /// `None`: the directory belongs to no cluster yet, or to one of cluster version 0.
    pub fn read(directory: &Path) -> anyhow::Result<Option<ClusterIdentity>> {
        let path = path(directory);
        let Some(bytes) = RealFile::new(&path).read()? else { return Ok(None) };
        let written = std::str::from_utf8(&bytes).ok().and_then(|text| toml::from_str(text).ok());
        let stored = written.and_then(|Written { identity, members }| {
            let identity = Identity(u128::from_str_radix(&identity, 16).ok()?);
            Some(ClusterIdentity { identity, members })
        });
        if stored.is_none() {
            tracing::warn!("{} is damaged; it is written again from the state", path.display());
        }
        Ok(stored)
    }

    /// Writes it down, durably.
    pub fn write(&self, directory: &Path) -> std::io::Result<()> {
        RealFile::new(path(directory)).replace(&self.encode())
    }

    /// The contents of the file.
    pub fn encode(&self) -> Vec<u8> {
        let ClusterIdentity { identity, members } = self.clone();
        let written = Written { identity: identity.to_string(), members };
        let text = toml::to_string(&written).expect("strings are plain data");
        format!("{HEADING}{text}").into_bytes()
    }

    /// The options with the nodes in the order of the cluster's seats, whatever their order in the config.
    ///
    /// # Errors
    /// The config names other nodes than belong to the cluster.
    pub fn arrange(&self, mut options: ServerOptions) -> anyhow::Result<ServerOptions> {
        let Some(membership) = options.membership.reordered(&self.members) else {
            let (mut listed, mut known) = (options.membership.names(), self.members.clone());
            listed.sort_unstable();
            known.sort_unstable();
            bail!(
                "{} belongs to a cluster of the nodes {}, but the config lists {}; the nodes of a cluster \
                 are not changed by its config: write the same ones in it (their addresses and order may \
                 change), or choose another directory for a new cluster",
                options.node().dir.display(),
                known.join(", "),
                listed.join(", "),
            );
        };
        options.membership = Arc::new(membership);
        Ok(options)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::Config;
    use crate::paxos::NodeId;

    fn options(names: &[&str], own: &str) -> ServerOptions {
        let mut text = "[cluster]\nid = \"c\"\n".to_string();
        for (port, name) in (1..).zip(names) {
            text += &format!(
                "[[node]]\nname = \"{name}\"\nclient = \"h:{port}\"\npeer = \"i:{port}\"\ndir = \"{name}\"\n"
            );
        }
        let config = Config::parse(Path::new("c.toml"), &text).expect("a right config");
        ServerOptions::for_node(config, own, Path::new("c.toml")).expect("the node is listed")
    }

    #[test]
    fn seats_are_the_clusters_and_not_the_configs() {
        let directory = tempfile::tempdir().expect("a directory");
        assert_eq!(ClusterIdentity::read(directory.path()).expect("readable"), None);
        let members = ["a", "b", "c"].map(String::from).to_vec();
        let stored = ClusterIdentity { identity: Identity(7), members };
        stored.write(directory.path()).expect("written");
        let read = ClusterIdentity::read(directory.path()).expect("readable");
        assert_eq!(read.as_ref(), Some(&stored));

        let arranged = stored.arrange(options(&["c", "a", "b"], "c")).expect("the same nodes");
        assert_eq!(arranged.membership.names(), ["a", "b", "c"]);
        assert_eq!(arranged.membership.own_id(), NodeId(2));
        assert_eq!(arranged.node().client, "h:1", "each keeps its address");

        let error = stored.arrange(options(&["a", "b"], "a")).expect_err("c is missing");
        let told = error.to_string();
        assert!(told.contains("nodes a, b, c,") && told.contains("lists a, b;"), "{told}");

        std::fs::write(path(directory.path()), "identity = 3").expect("written");
        assert_eq!(ClusterIdentity::read(directory.path()).expect("readable"), None, "damaged");
    }
}
