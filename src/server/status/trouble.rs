//! Why a node or its cluster cannot do its part, in one sentence: the same in `arakoon status`, INFO, the
//! log and errors.

use std::time::Duration;

use crate::node::{Refusal, Role, Status, answer_within_us};
use crate::paxos::{Membership, NodeId};

/// Whether the node has not led or followed anybody for longer than an election takes: what it has may
/// be of another cluster, or very old.
pub(in crate::server) fn is_leaderless(status: &Status, now_us: u64, lease_us: u64) -> bool {
    status.role != Role::Joining
        && (status.followed_until_us == 0
            || now_us > status.followed_until_us + answer_within_us(lease_us))
}

/// `None`: updates can be acknowledged, as far as this node knows.
pub(in crate::server) fn trouble(
    status: &Status,
    now_us: u64,
    lease: Duration,
    membership: &Membership,
    reaches: impl Fn(NodeId) -> bool,
    refusals: impl Fn(NodeId) -> Option<String>,
) -> Option<String> {
    let nodes = || membership.ids();
    let names = |nodes: Vec<NodeId>| {
        let names: Vec<&str> = nodes.iter().map(|node| membership.name(*node)).collect();
        names.join(", ")
    };
    let refusal = || nodes().find_map(&refusals);
    if status.role == Role::Joining {
        let waits = || match names(status.founding_lacks.clone()).as_str() {
            "" => "waits until the other nodes have joined the new cluster".to_owned(),
            missing => format!("waits for {missing}: a new cluster begins once all its nodes run"),
        };
        return Some(refusal().unwrap_or_else(waits));
    }
    if let Some(index) = status.conflict {
        return Some(format!(
            "HISTORY CONFLICT: the master's log contradicts what was committed here at entry {index}, so \
             acknowledged writes may be lost; stop this node, keep its directory, and start it with an empty one"
        ));
    }
    if let Some(Refusal::NoReplicas(reason)) = &status.updates_refused {
        return Some(format!("updates cannot be acknowledged: {reason}"));
    }
    let lease_us = lease.as_micros() as u64;
    is_leaderless(status, now_us, lease_us).then(|| {
        let silent: Vec<NodeId> = nodes().filter(|node| !reaches(*node)).collect();
        let reason = refusal().unwrap_or_else(|| match silent.is_empty() {
            true => "no node was elected".to_owned(),
            false => format!("{} cannot be reached", names(silent)),
        });
        format!("follows no master: {reason}")
    })
}
