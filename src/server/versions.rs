//! The cluster version as INFO shows it.

use std::time::Duration;

use crate::keyspace::CLUSTER_VERSION;
use crate::node::Status;
use crate::paxos::Membership;

/// Says which members keep the cluster from reaching a version, if any do.
pub(super) fn obstacles(status: &Status, membership: &Membership, wanted: u16) -> Option<String> {
    status.versions.obstacles(wanted, membership.iter().map(|(_, member)| member.name.as_str()))
}

/// Returns the version fields of `INFO arakoon`.
pub(super) fn info_fields(status: &Status, membership: &Membership) -> [(String, String); 4] {
    let current = status.cluster.map_or(0, |(_, version)| version);
    let members = membership.iter().zip(&status.versions.highest).map(|((_, node), highest)| {
        format!("{}={}", node.name, highest.map_or("unknown".to_owned(), |it| it.to_string()))
    });
    [
        ("cluster_version", current.to_string()),
        ("cluster_version_max", CLUSTER_VERSION.to_string()),
        ("node_versions", members.collect::<Vec<_>>().join(",")),
        ("cluster_upgrade", next_raise(status, membership, current)),
    ]
    .map(|(name, value)| (name.to_owned(), value))
}

/// Describes the next raise. It is empty when the cluster has this program's highest version.
fn next_raise(status: &Status, membership: &Membership, current: u16) -> String {
    if current >= CLUSTER_VERSION {
        return String::new();
    }
    let state = match (obstacles(status, membership, CLUSTER_VERSION), status.versions.raise_in_us)
    {
        (Some(obstacles), _) => format!("is blocked because {obstacles}"),
        (None, None) => "waits for AK.UPGRADE".to_owned(),
        (None, Some(us)) => {
            let left = humantime::format_duration(Duration::from_secs(us.div_ceil(1_000_000)));
            format!("begins in {left} or with AK.UPGRADE")
        }
    };
    format!("version {CLUSTER_VERSION} {state}")
}
