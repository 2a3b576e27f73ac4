//! The file `cluster`, which records the cluster that a data directory belongs to. A node reads it
//! before opening anything else. The authoritative copy is `keyspace::ClusterRecord` in the
//! replicated state, from which the file is rewritten if it is lost.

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
struct FileContents {
    identity: String,
    /// The members' names, ordered by member id.
    members: Vec<String>,
}

/// The cluster that a data directory belongs to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterIdentity {
    /// The cluster's random identity.
    pub identity: Identity,
    /// The members' names, ordered by member id.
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
    /// Reads the data directory's `cluster` file. Returns `None` if the file is damaged or missing.
    /// It is missing if the directory belongs to no cluster yet, or if its cluster is still at
    /// cluster version 0.
    pub fn read(directory: &Path) -> anyhow::Result<Option<ClusterIdentity>> {
        let path = path(directory);
        let Some(bytes) = RealFile::new(&path).read()? else { return Ok(None) };
        let contents = std::str::from_utf8(&bytes).ok().and_then(|text| toml::from_str(text).ok());
        let stored = contents.and_then(|FileContents { identity, members }| {
            let identity = Identity(u128::from_str_radix(&identity, 16).ok()?);
            Some(ClusterIdentity { identity, members })
        });
        if stored.is_none() {
            tracing::warn!(
                "{} is damaged; it will be rewritten from the replicated state",
                path.display()
            );
        }
        Ok(stored)
    }

    /// Durably writes the data directory's `cluster` file.
    pub fn write(&self, directory: &Path) -> std::io::Result<()> {
        RealFile::new(path(directory)).replace(&self.encode())
    }

    /// Encodes this identity as the contents of the data directory's `cluster` file.
    pub fn encode(&self) -> Vec<u8> {
        let ClusterIdentity { identity, members } = self.clone();
        let contents = FileContents { identity: identity.to_string(), members };
        let text = toml::to_string(&contents).expect("strings are plain data");
        format!("{HEADING}{text}").into_bytes()
    }

    /// Returns the options with the members in the cluster's stored order, whatever their order in
    /// the config.
    ///
    /// # Errors
    /// The config lists different nodes than the cluster has.
    pub fn arrange(&self, mut options: ServerOptions) -> anyhow::Result<ServerOptions> {
        let Some(membership) = options.membership.reordered(&self.members) else {
            let (mut listed, mut known) = (options.membership.names(), self.members.clone());
            listed.sort_unstable();
            known.sort_unstable();
            bail!(
                "{} belongs to a cluster of the nodes {}, but the config lists {}; the config cannot \
                 change the members of a cluster: list the same nodes (their addresses and order may differ), or \
                 use another directory for a new cluster",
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
    fn the_stored_member_order_overrides_the_config() {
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
        let message = error.to_string();
        assert!(message.contains("nodes a, b, c,") && message.contains("lists a, b;"), "{message}");

        std::fs::write(path(directory.path()), "identity = 3").expect("written");
        assert_eq!(ClusterIdentity::read(directory.path()).expect("readable"), None, "damaged");
    }
}
