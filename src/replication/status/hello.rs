//! The reply to HELLO, and how the server presents its version and addresses to Redis clients.

use resp::{Protocol, Reply};

use super::modules;
use crate::status::{NodeInfo, NodeRole};

/// The first request of a tool that must work during an incident. The node replies OK, after its error if it
/// is at `maxclients`, and then answers the tool even during CLIENT PAUSE. It grants no right.
pub const TOOL_GREETING: [&str; 2] = ["AK.PROXY", "TOOL"];

/// The Redis version whose commands and replies this server implements. Clients use it to decide
/// what they may send.
pub const REDIS_VERSION: &str = "7.4.1";

/// The settings that decide what the `sentinel` port lists.
#[derive(Clone, Debug, Default)]
pub struct SentinelPort {
    /// The address on which this node listens as a Sentinel.
    pub own: String,
    /// The ids of the other nodes that listen as a Sentinel, each with that address.
    pub others: Vec<(String, String)>,
    /// Whether replicas serve reads. Some libraries read from every replica that a Sentinel lists.
    pub lists_replicas: bool,
}

/// Splits an address from the config into host and port, and removes the brackets of an IPv6
/// address.
pub fn host_and_port(address: &str) -> (&str, &str) {
    let (host, port) = address.rsplit_once(':').unwrap_or((address, "0"));
    (host.trim_start_matches('[').trim_end_matches(']'), port)
}

/// Returns the reply to HELLO.
pub fn hello(node: &NodeInfo, client: u64, protocol: Protocol) -> Reply {
    hello_as(REDIS_VERSION, node, client, protocol)
}

/// Like [`hello`], for a node that reports this `version`.
pub fn hello_as(version: &str, node: &NodeInfo, client: u64, protocol: Protocol) -> Reply {
    let protocol = if protocol == Protocol::Resp3 { 3 } else { 2 };
    let role = if node.role == NodeRole::Master { "master" } else { "replica" };
    let pairs = [
        ("server", Reply::bulk("redis")),
        ("version", Reply::bulk(version.to_owned())),
        ("proto", Reply::Integer(protocol)),
        ("id", Reply::Integer(client as i64)),
        ("mode", Reply::bulk("standalone")),
        ("role", Reply::bulk(role)),
        ("modules", modules::list()),
    ];
    Reply::Map(pairs.map(|(name, value)| (Reply::bulk(name), value)).to_vec())
}
