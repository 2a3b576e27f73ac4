//! SENTINEL: each node answers as a Redis Sentinel would that watches this cluster, under the
//! cluster's id and under the name `mymaster`.
//!
//! Without a master the last one is named, and shown as down. Nothing here can be configured: who is in
//! the cluster stands in the config file.

use resp::Reply;

use crate::command::glob;
use crate::command::parse::{integer, shown};
use crate::server::NodeInfo;
use crate::server::discovery::topology::{Member, Topology, node_id};

/// The name that Sentinel clients use when nobody tells them another.
const USUAL_NAME: &str = "mymaster";

pub(in crate::server) const HELP: &[&str] = &[
    "SENTINEL <subcommand> [<arg> [value] [opt] ...]. Subcommands are:",
    "CKQUORUM <master-name>",
    "    Say whether a majority of the nodes can be reached from here.",
    "FAILOVER <master-name>",
    "    Hand the mastership over, in order and without loss.",
    "GET-MASTER-ADDR-BY-NAME <master-name>",
    "    Answer host and port of the master, or of the last one.",
    "IS-MASTER-DOWN-BY-ADDR <ip> <port> <current-epoch> <runid>",
    "    Say whether the master at that place is lost.",
    "MASTER <master-name>",
    "    Describe the master.",
    "MASTERS",
    "    Describe the master under each of its names.",
    "MYID",
    "    Answer this node's id.",
    "REPLICAS <master-name>",
    "    Describe the replicas.",
    "RESET <pattern>",
    "    Answer how many names match; there is nothing to reset.",
    "SENTINELS <master-name>",
    "    Describe the other nodes.",
    "HELP",
    "    Print this help.",
];

/// The names under which the master is known.
pub fn names(cluster_id: &str) -> impl Iterator<Item = &str> {
    let usual = (cluster_id != USUAL_NAME).then_some(USUAL_NAME);
    std::iter::once(cluster_id).chain(usual)
}

/// Refuses a name that is not the master's.
pub(in crate::server) fn check_name(node: &NodeInfo, name: &[u8]) -> Result<(), Reply> {
    match names(&node.cluster_id).any(|known| known.as_bytes() == name) {
        true => Ok(()),
        false => Err(Reply::error("ERR No such master with that name")),
    }
}

/// SENTINEL GET-MASTER-ADDR-BY-NAME. Nil would say that there is no such name: a client gives up, while
/// a master that does not answer has it ask again.
pub(in crate::server) fn master_address(node: &NodeInfo, name: &[u8]) -> Reply {
    if check_name(node, name).is_err() {
        return Reply::NullArray;
    }
    let topology = Topology::of(node);
    let master = named_master(&topology);
    Reply::Array(vec![text(master.host), text(&master.port.to_string())])
}

/// The master or the last one. Before the first is known it is one that all nodes agree on, as
/// Sentinels start with the one that they are configured with.
fn named_master<'a, 'b>(topology: &'b Topology<'a>) -> &'b Member<'a> {
    let first = || topology.members.iter().min_by(|a, b| a.id.cmp(&b.id));
    topology.shown_master().or_else(first).expect("the node that answers is a member")
}

/// SENTINEL MASTERS
pub(in crate::server) fn masters(node: &NodeInfo) -> Reply {
    Reply::Array(names(&node.cluster_id).map(|name| describe_master(node, name)).collect())
}

/// SENTINEL MASTER
pub(in crate::server) fn master(node: &NodeInfo, name: &[u8]) -> Reply {
    match check_name(node, name) {
        Ok(()) => describe_master(node, &String::from_utf8_lossy(name)),
        Err(unknown) => unknown,
    }
}

fn describe_master(node: &NodeInfo, name: &str) -> Reply {
    let topology = Topology::of(node);
    let flags = match topology.master {
        // Its process has ended, most likely: some libraries would wait for it for ever.
        Some(_) if node.master_disconnected => "master,disconnected",
        Some(_) => "master",
        None => "s_down,o_down,master,disconnected",
    };
    let others = topology.members.len() - 1;
    let master = named_master(&topology);
    let silent_ms = master.silent_ms;
    let mut fields = common_fields(node, name.to_owned(), master, flags);
    fields.extend([
        ("info-refresh", silent_ms.to_string()),
        ("role-reported", "master".to_owned()),
        ("config-epoch", node.epoch.to_string()),
        ("num-slaves", others.to_string()),
        ("num-other-sentinels", others.to_string()),
        ("quorum", majority(&topology).to_string()),
        ("failover-timeout", (2 * node.lease_ms).to_string()),
        ("parallel-syncs", others.to_string()),
    ]);
    map(fields)
}

/// SENTINEL REPLICAS and SLAVES
pub(in crate::server) fn replicas(node: &NodeInfo, name: &[u8]) -> Reply {
    if let Err(unknown) = check_name(node, name) {
        return unknown;
    }
    let topology = Topology::of(node);
    let master = named_master(&topology);
    let describe = |member: &Member| {
        let flags = if member.reachable { "slave" } else { "s_down,slave,disconnected" };
        let link = if topology.master.is_some() && member.reachable { "ok" } else { "err" };
        let mut fields = common_fields(node, member.place(), member, flags);
        fields.extend([
            ("info-refresh", member.silent_ms.to_string()),
            ("role-reported", "slave".to_owned()),
            ("master-link-status", link.to_owned()),
            ("master-host", master.host.to_owned()),
            ("master-port", master.port.to_string()),
            // Fixed: any replica may become master as well as another.
            ("slave-priority", "100".to_owned()),
            ("slave-repl-offset", member.offset.to_string()),
            ("replica-announced", "1".to_owned()),
        ]);
        map(fields)
    };
    Reply::Array(topology.replicas().map(describe).collect())
}

/// SENTINEL SENTINELS: every node is one; the one that answers is left out, as Redis does.
pub(in crate::server) fn sentinels(node: &NodeInfo, name: &[u8]) -> Reply {
    if let Err(unknown) = check_name(node, name) {
        return unknown;
    }
    let topology = Topology::of(node);
    let describe = |member: &Member| {
        let flags = if member.reachable { "sentinel" } else { "s_down,sentinel,disconnected" };
        let mut fields = common_fields(node, member.id.clone(), member, flags);
        fields.extend([
            ("last-hello-message", member.silent_ms.to_string()),
            // Fixed: nobody votes as a Sentinel does.
            ("voted-leader", "?".to_owned()),
            ("voted-leader-epoch", "0".to_owned()),
        ]);
        map(fields)
    };
    let others = topology.members.iter().filter(|member| !member.own);
    Reply::Array(others.map(describe).collect())
}

type Fields = Vec<(&'static str, String)>;

/// What a description begins with, whatever it describes.
fn common_fields(node: &NodeInfo, name: String, member: &Member, flags: &str) -> Fields {
    let silent_ms = member.silent_ms.to_string();
    vec![
        ("name", name),
        ("ip", member.host.to_owned()),
        ("port", member.port.to_string()),
        ("runid", member.id.clone()),
        ("flags", flags.to_owned()),
        // Fixed: nodes hear of each other all the time, and nothing of it waits on a link.
        ("link-pending-commands", "0".to_owned()),
        ("link-refcount", "1".to_owned()),
        ("last-ping-sent", "0".to_owned()),
        ("last-ok-ping-reply", silent_ms.clone()),
        ("last-ping-reply", silent_ms),
        ("down-after-milliseconds", node.lease_ms.to_string()),
    ]
}

/// SENTINEL CKQUORUM
pub(in crate::server) fn check_quorum(node: &NodeInfo, name: &[u8]) -> Reply {
    if let Err(unknown) = check_name(node, name) {
        return unknown;
    }
    let topology = Topology::of(node);
    let usable = topology.members.iter().filter(|member| member.reachable).count();
    match usable >= majority(&topology) {
        true => Reply::Simple(
            format!(
                "OK {usable} usable Sentinels. Quorum and failover authorization can be reached"
            )
            .into(),
        ),
        false => Reply::error(format!(
            "NOQUORUM {usable} usable Sentinels. Not enough available Sentinels to reach the \
             majority and authorize a failover"
        )),
    }
}

/// SENTINEL IS-MASTER-DOWN-BY-ADDR, with its four arguments. No vote is given: the nodes elect a
/// master in their own way.
pub(in crate::server) fn is_master_down(node: &NodeInfo, args: &[bytes::Bytes]) -> Reply {
    let (Some(port), Some(_)) = (integer(&args[1]), integer(&args[2])) else {
        return crate::command::parse::NOT_AN_INTEGER;
    };
    let topology = Topology::of(node);
    let down = topology.master.is_none()
        && topology.shown_master().is_some_and(|master| {
            master.host.as_bytes() == args[0] && i64::from(master.port) == port
        });
    Reply::Array(vec![Reply::Integer(i64::from(down)), text("*"), Reply::Integer(0)])
}

/// SENTINEL MYID
pub(in crate::server) fn my_id(node: &NodeInfo) -> Reply {
    Reply::bulk(node_id(&node.cluster_id, &node.name))
}

/// SENTINEL RESET
pub(in crate::server) fn reset(node: &NodeInfo, pattern: &[u8]) -> Reply {
    let matching = names(&node.cluster_id).filter(|name| glob::matches_name(pattern, name)).count();
    Reply::Integer(matching as i64)
}

/// Sentinel's error when there is nobody to hand over to.
pub(in crate::server) fn no_good_replica(reason: &str) -> Reply {
    Reply::error(format!(
        "NOGOODSLAVE No suitable replica to promote: {}",
        shown(reason.as_bytes())
    ))
}

pub(in crate::server) fn majority(topology: &Topology) -> usize {
    topology.members.len() / 2 + 1
}

fn text(text: &str) -> Reply {
    Reply::bulk(text.to_owned())
}

fn map(fields: Fields) -> Reply {
    let pair = |(name, value)| (Reply::bulk(name), Reply::bulk(value));
    Reply::Map(fields.into_iter().map(pair).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::server::PeerInfo;

    #[test]
    fn before_the_first_master_all_nodes_name_the_same_one() {
        let named = |own: &str, other: &str| {
            let peer = PeerInfo {
                name: other.to_owned(),
                address: format!("{other}:1"),
                ..PeerInfo::default()
            };
            let node = NodeInfo {
                cluster_id: "demo".to_owned(),
                name: own.to_owned(),
                address: format!("{own}:1"),
                peers: vec![peer],
                ..NodeInfo::default()
            };
            master_address(&node, b"mymaster")
        };
        assert_eq!(named("a", "b"), named("b", "a"));
        assert!(matches!(named("a", "b"), Reply::Array(_)));
    }
}
