//! The safety checks of disaster recovery, which follows the loss of a majority of the nodes. This
//! module finds the other nodes that still have their data (the *survivors*), and decides whether
//! the selected node is the right one to recover the cluster from.
//!
//! Logs are compared by *rank*: first by ballot, then by last index. A running node reports the
//! rank of its log in INFO. The directory of a stopped node is read if it is on this machine. An
//! unreachable node on another machine may also be a survivor. That is ruled out only if the known
//! survivors already form the largest possible minority.

use std::sync::Arc;

use anyhow::bail;

use crate::config::{Config, NodeConfig};
use crate::disk::{Disk, RealDisk};
use crate::node::disaster_recovery::{self, Survivor};
use crate::node::startup::StartError;
use crate::paxos::{Index, MemberRole, Rank};
use crate::server::startup::{ClusterIdentity, ServerOptions, data_directory};
use crate::server::status::{NodeInfo, NodeState};
use crate::transaction_log::{LogError, TransactionLog};

/// What is known about another node of the old cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Found {
    /// The node has a transaction log. The `Rank` (ballot and last index) says how up to date the
    /// log is.
    Log(Rank),
    /// The node has no data to recover from. The string gives the reason.
    Nothing(String),
    /// The node is on another machine and does not reply.
    Unreachable,
    /// The node has data, but its log cannot be compared with this node's. The string gives the
    /// reason.
    Unclear(String),
}

/// What disaster recovery has found out about the other nodes of the cluster that is being
/// recovered.
pub struct Others {
    own: Rank,
    /// The number of members of the old cluster.
    member_count: usize,
    nodes: Vec<(String, Found)>,
    /// The other nodes that are running with their data and have a vote.
    voters: Vec<String>,
}

/// Fails if any node reports that it is the master, because its cluster would keep running
/// alongside the recovered one.
pub fn refuse_master(config: &Config, reports: &[Option<NodeInfo>]) -> anyhow::Result<()> {
    for (node, report) in config.nodes.iter().zip(reports) {
        if report.as_ref().is_some_and(NodeInfo::is_master) {
            bail!(
                "{} is the master of a running cluster, so there is nothing to recover",
                node.name
            );
        }
    }
    Ok(())
}

/// Formats a log's rank (ballot and last index) so that an operator can compare two logs by reading
/// the numbers from left to right.
pub fn rank_text(rank: Rank) -> String {
    format!("rank {}.{}/{}", rank.ballot.round, rank.ballot.node.0, rank.index)
}

impl Others {
    /// Inspects every other node in the config that was a member of the old cluster. `reports` has
    /// the status of each node in the config, or `None` if that node is unreachable.
    pub fn find(
        options: &ServerOptions,
        reports: Vec<Option<NodeInfo>>,
        own: &Survivor,
        stored: Option<&ClusterIdentity>,
        without: &[String],
    ) -> Others {
        let (config, here) = (&options.config, options.node());
        let identity = stored.map(|stored| stored.identity.to_string());
        let (mut nodes, mut voters) = (Vec::new(), Vec::new());
        for (node, report) in config.nodes.iter().zip(reports) {
            let was_member = stored.is_none_or(|it| it.members.contains(&node.name));
            if node.name == here.name || !was_member {
                continue;
            }
            let is_witness = report.as_ref().map_or(is_witness(node, stored), |it| it.is_witness);
            let votes = report.as_ref().is_some_and(|it| it.votes);
            let (found, theirs) = match report {
                _ if without.contains(&node.name) => (nothing("excluded by --without"), None),
                Some(report) => read_report(&report),
                None => read_directory(node, here, &config.cluster.id),
            };
            let is_foreign = identity.is_some() && theirs.is_some() && theirs != identity;
            let found = match found {
                Found::Log(_) if is_foreign => Found::Unclear(
                    "its data belongs to another cluster, perhaps one that was recovered earlier"
                        .to_owned(),
                ),
                found => found,
            };
            if votes && matches!(found, Found::Log(_)) {
                voters.push(node.name.clone());
            }
            let found = match found {
                Found::Log(rank) if is_witness && disaster_recovery::outranks(rank, own.rank) => {
                    nothing(&format!(
                        "a witness with {}; writes that only it holds are lost",
                        rank_text(rank)
                    ))
                }
                _ if is_witness => nothing("a witness, which has no data"),
                found => found,
            };
            nodes.push((node.name.clone(), found));
        }
        let members = stored.iter().flat_map(|stored| &stored.members);
        let removed = members.filter(|name| config.node(name).is_none());
        nodes.extend(removed.map(|name| (name.clone(), nothing("no longer in the config"))));
        Others { own: own.rank, member_count: own.member_count, nodes, voters }
    }

    /// Describes what is known about the log of each other node, one line per node.
    pub fn describe(&self) -> String {
        let line = |(name, found): &(String, Found)| match found {
            Found::Log(rank) => format!("{name}: {}\n", rank_text(*rank)),
            Found::Nothing(reason) | Found::Unclear(reason) => format!("{name}: {reason}\n"),
            Found::Unreachable => format!("{name}: does not reply\n"),
        };
        self.nodes.iter().map(line).collect()
    }

    /// Returns why the cluster must not be recovered from the node `name`, and what to do instead.
    /// Returns `None` if the recovery may proceed.
    pub fn objection(&self, name: &str) -> Option<String> {
        let logs = self.nodes.iter().filter_map(|(other, found)| match found {
            Found::Log(rank) => Some((*rank, other)),
            _ => None,
        });
        let survivors = 1 + logs.clone().count();
        if let Some((_, best)) =
            logs.filter(|(rank, _)| disaster_recovery::outranks(*rank, self.own)).max()
        {
            return Some(format!(
                "{best} may hold acknowledged writes that {name} lacks: recover {best} instead, or give those \
                 writes up with --without {best}"
            ));
        }
        if !self.voters.is_empty() && 2 * (self.voters.len() + 1) > self.member_count {
            let voters = self.voters.join(",");
            return Some(format!(
                "{name} and the running nodes {voters} are a majority of the cluster: start {name} instead. To \
                 recover anyway, stop them first"
            ));
        }
        // Recovery assumes that a majority is lost, so at most half of the nodes still have data.
        // An unreachable node may have data only if the nodes known to have data are fewer than
        // that.
        let may_be_more = survivors < self.member_count / 2;
        let unknown = self.nodes.iter().filter(|(_, found)| match found {
            Found::Unreachable => may_be_more,
            found => matches!(found, Found::Unclear(_)),
        });
        let unknown: Vec<&str> = unknown.map(|(other, _)| other.as_str()).collect();
        (!unknown.is_empty()).then(|| {
            format!(
                "cannot tell whether {} may hold acknowledged writes that {name} lacks: start each node that \
                 still has its data so that it can be queried, and exclude the lost ones, as in --without {}",
                unknown.join(" or "),
                unknown.join(","),
            )
        })
    }
}

/// Converts a startup error for display during disaster recovery. It replaces the usual advice for
/// a damaged log, because that advice assumes a running majority.
pub fn explain(error: StartError) -> anyhow::Error {
    match error {
        StartError::Log(LogError::Damaged { file, .. }) => anyhow::anyhow!(
            "the log is damaged from its beginning ({}); to continue with the node's snapshot alone, move the log \
             directory away, which gives up the writes after that snapshot",
            file.display()
        ),
        error => error.into(),
    }
}

/// Returns whether `node` was a witness in the old cluster, which `stored` describes.
pub fn is_witness(node: &NodeConfig, stored: Option<&ClusterIdentity>) -> bool {
    match stored.and_then(|stored| stored.list.as_ref()) {
        Some((list, _)) => list.iter().any(|(_, it)| it.name == node.name && it.is_witness()),
        None => node.role == MemberRole::Witness,
    }
}

fn nothing(reason: &str) -> Found {
    Found::Nothing(reason.to_owned())
}

/// Returns the state of a running node's log according to its status, and the identity of its
/// cluster.
fn read_report(report: &NodeInfo) -> (Found, Option<String>) {
    let found = match report.log_rank {
        Some(rank) if rank.index > Index(0) => Found::Log(rank),
        _ if report.state == Some(NodeState::Joining) && report.last_index == 0 => {
            nothing("running, but has no data")
        }
        Some(_) => nothing("running, but has no data"),
        None => Found::Unclear("is still loading, or runs an older release".to_owned()),
    };
    (found, report.cluster_identity.clone())
}

/// Returns the state of a stopped node's log according to its data directory, and the identity of
/// its cluster.
fn read_directory(
    node: &NodeConfig,
    here: &NodeConfig,
    cluster_id: &str,
) -> (Found, Option<String>) {
    let disk: Arc<dyn Disk> = Arc::new(RealDisk);
    // Nodes on different machines often use the same path, so only the log shows which node owns
    // this directory.
    let is_here = match TransactionLog::read_identity(&*disk, &node.dir.join("log")) {
        Ok(Some(identity)) => identity.node_name == node.name,
        _ => node.dir != here.dir && node.dir.join("heads").is_dir(),
    };
    if !is_here {
        let same_machine = machine(node) == machine(here);
        return (if same_machine { nothing("no data") } else { Found::Unreachable }, None);
    }
    let _lock = match data_directory::lock(&node.dir) {
        Ok(lock) => lock,
        Err(error) => return (Found::Unclear(format!("{error:#}")), None),
    };
    let surveyed =
        disaster_recovery::salvage(&disk, &node.dir, cluster_id, &node.name).and_then(|usable| {
            disaster_recovery::survey(&usable.disk, &node.dir, cluster_id, &node.name)
        });
    let found = match surveyed {
        Ok(Some(survivor)) => Found::Log(survivor.rank),
        Ok(None) => nothing("no data"),
        Err(error) => Found::Unclear(explain(error).to_string()),
    };
    let stored = ClusterIdentity::read(&node.dir).ok().flatten();
    (found, stored.map(|stored| stored.identity.to_string()))
}

/// Returns the host of a node's peer address. All loopback addresses count as one host.
fn machine(node: &NodeConfig) -> &str {
    match node.peer.parse::<std::net::SocketAddr>() {
        Ok(address) if address.ip().is_loopback() => "localhost",
        _ => node.peer.rsplit_once(':').map_or("", |(host, _)| host),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::paxos::Ballot;

    fn log(round: u64, index: u64) -> Found {
        Found::Log(Rank { ballot: Ballot { round, ..Ballot::ZERO }, index: Index(index) })
    }

    /// Returns the reason, if any, why disaster recovery must not start from node n1. In these
    /// tests, n1's log ends at index 10 in ballot round 2.
    fn objection(others: &[Found]) -> Option<String> {
        let Found::Log(own) = log(2, 10) else { unreachable!("`log` returns a log") };
        let nodes = (2..).zip(others).map(|(number, found)| (format!("n{number}"), found.clone()));
        Others { own, member_count: others.len() + 1, nodes: nodes.collect(), voters: Vec::new() }
            .objection("n1")
    }

    #[test]
    fn a_running_majority_is_not_recovered() {
        let Found::Log(own) = log(2, 10) else { unreachable!("`log` returns a log") };
        let others = |member_count| Others {
            own,
            member_count,
            nodes: Vec::new(),
            voters: vec!["n2".to_owned()],
        };
        assert!(others(3).objection("n1").expect("two of three").contains("start n1 instead"));
        assert_eq!(others(5).objection("n1"), None);
    }

    #[test]
    fn only_the_best_survivor_is_recovered() {
        assert_eq!(objection(&[log(1, 60), log(2, 10)]), None);
        let refusal = objection(&[log(2, 11), log(3, 9)]).expect("both have later entries");
        assert!(refusal.contains("recover n3 instead"), "{refusal}");
    }

    #[test]
    fn silent_nodes_must_be_named_if_one_of_them_may_have_survived() {
        use Found::Unreachable;
        assert_eq!(
            objection(&[Unreachable, Unreachable]),
            None,
            "a lost majority of three leaves one"
        );
        assert_eq!(
            objection(&[log(1, 5), Unreachable, Unreachable, Unreachable]),
            None,
            "a lost majority of five leaves two"
        );
        let refusal = objection(&[nothing(""), Unreachable, nothing(""), Unreachable])
            .expect("one may have survived");
        assert!(refusal.ends_with("--without n3,n5"), "{refusal}");
        assert!(objection(&[Found::Unclear(String::new()), Unreachable]).is_some());
    }
}
