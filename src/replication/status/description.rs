//! The reply to `AK.MEMBER DESCRIBE`, from which `arakoon init --from` writes the config of a cluster.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};

/// How a node is set up, as far as that is not stored with its data. It holds no secret.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Description {
    /// The keys of `[cluster]` that differ from their defaults, with their values in TOML. `id` is left out.
    pub cluster: BTreeMap<String, String>,
    /// Likewise for the keys of `[[node]]` that are neither names nor addresses.
    pub node: BTreeMap<String, String>,
    /// The node's own settings that differ from their defaults, as CONFIG GET shows them.
    pub settings: BTreeMap<String, String>,
    /// The data directory, without symbolic links.
    pub dir: PathBuf,
    /// How clients reach the node.
    pub ports: Ports,
    /// The users that need no password.
    pub open_users: Vec<String>,
    /// The file that ACL LOAD reads.
    pub users_file: Option<PathBuf>,
    /// The commands that `rename-command` has removed, unless the rules of all users deny them too.
    pub disabled_commands: Vec<String>,
    /// The users whose rules do not.
    pub undenied_users: Vec<String>,
}

/// The sockets on which a node listens. All paths are absolute.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Ports {
    /// The addresses for Redis clients, including that of the node's own proxy.
    pub clients: Vec<SocketAddr>,
    /// Whether any of them accepts clients without TLS.
    pub accepts_plain: bool,
    /// The certificate and the key, if any of them accepts TLS.
    pub key_pair: Option<(PathBuf, PathBuf)>,
    /// The authority of clients' certificates, if every client must present one.
    pub client_ca: Option<PathBuf>,
    /// Whether a certificate logs its client in.
    pub has_certificate_logins: bool,
    /// The Unix socket.
    pub unix: Option<PathBuf>,
    /// The address for other nodes.
    pub peer: String,
    /// The address of probes and metrics.
    pub http: Option<String>,
    /// The address for Sentinel clients.
    pub sentinel: Option<String>,
}
