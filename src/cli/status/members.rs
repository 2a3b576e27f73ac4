//! What `arakoon status` shows about a cluster whose members have changed, and about lost zones.

use crate::cli::client::{ClientError, Report};
use crate::paxos::MemberRole;
use crate::server::status::{MemberInfo, NodeInfo};

/// Returns the members of the newest list that a node reports, if they differ from those in `queried`.
/// A member that was queried successfully keeps its address, which may be the only one that works here.
pub(super) fn changed(
    queried: &[MemberInfo],
    reports: &[Result<Report, ClientError>],
) -> Option<Vec<MemberInfo>> {
    let statuses = reports.iter().flatten().map(|report| &report.status);
    let listing = statuses.filter(|status| status.list_epoch > 0 && !status.members.is_empty());
    let mut members = listing.max_by_key(|status| status.list_epoch)?.members.clone();
    for (old, _) in queried.iter().zip(reports).filter(|(_, report)| report.is_ok()) {
        members
            .iter_mut()
            .filter(|it| it.name == old.name)
            .for_each(|it| it.client.clone_from(&old.client));
    }
    let key = |member: &MemberInfo| (member.name.clone(), member.client.clone());
    (!members.iter().map(key).eq(queried.iter().map(key))).then_some(members)
}

/// Returns whether the node is a learner that is not meant to get a vote.
pub(super) fn is_permanent_learner(status: &NodeInfo) -> bool {
    status
        .members
        .iter()
        .any(|it| it.name == status.name && it.role() == MemberRole::Learner.name())
}

/// Returns the suspended zones according to the master, or else to the node with the newest list.
pub(super) fn suspended_zones<'a>(nodes: &[(&str, &'a NodeInfo)]) -> Vec<&'a str> {
    let best =
        nodes.iter().map(|(_, status)| *status).max_by_key(|it| (it.is_master(), it.list_epoch));
    best.iter().flat_map(|status| status.suspended_zones.split_terminator(',')).collect()
}

/// Returns the warnings about lost zones and outdated config files.
pub(super) fn describe(nodes: &[(&str, &NodeInfo)]) -> String {
    let mut text = String::new();
    let zones = suspended_zones(nodes).join(" and ");
    if !zones.is_empty() {
        text += &format!(
            "ZONE LOST: writes are acknowledged without a copy in zone {zones}. With two data centers, the data\n\
             are at ONE SITE ONLY. The zone is required again as soon as one of its nodes has caught up.\n"
        );
    }
    let stale: Vec<&str> =
        nodes.iter().filter(|(_, it)| it.config_differs).map(|(name, _)| *name).collect();
    if !stale.is_empty() {
        text += &format!(
            "The config of {} does not list the present members. If such a node loses its data, start it\n\
             with --join, or it may start a second cluster.\n",
            stale.join(", ")
        );
    }
    text
}
