//! The lines of `arakoon status` about the cluster version.

use crate::status::NodeInfo;

/// Returns the highest cluster version that a node reports. Releases before 0.2.0 report none.
pub(super) fn cluster_version<'a>(nodes: impl Iterator<Item = &'a NodeInfo>) -> Option<u16> {
    nodes.filter_map(|node| node.versions.current).max()
}

/// Describes the cluster version, each node's highest supported version and the next upgrade. A
/// node without a status is unreachable.
pub(super) fn describe(nodes: &[(&str, Option<&NodeInfo>)]) -> String {
    let statuses = || nodes.iter().filter_map(|(_, status)| *status);
    let Some(version) = cluster_version(statuses()) else { return String::new() };
    let node = |(name, status): &(&str, Option<&NodeInfo>)| match status {
        Some(status) if !status.loading => format!("{name} {}", status.versions.supported),
        _ => format!("{name} unknown"),
    };
    let nodes: Vec<String> = nodes.iter().map(node).collect();
    let mut text = format!("Cluster version {version}; highest supported: {}.\n", nodes.join(", "));
    // The master decides when to upgrade, so prefer its report. If the master runs an older
    // release, use the report of a newer node, which says that the master blocks the upgrade.
    let informed = statuses().filter(|status| status.versions.current == Some(version));
    let best = informed.max_by_key(|status| (status.versions.supported, status.is_master()));
    if let Some(upgrade) = best.and_then(|status| status.versions.upgrade.as_ref()) {
        text += &format!("Upgrade: {upgrade}.\n");
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::client::Report;

    #[test]
    fn releases_without_version_fields_are_distinguished() {
        let [new, second, first, loading] = [
            "cluster_version:0\ncluster_version_max:2\ncluster_upgrade:blocked\n",
            "cluster_identity:\n",
            "part:master\n",
            "loading:1\n",
        ]
        .map(|text| Report::parse(text).status);
        let nodes = [
            ("a", Some(&new)),
            ("b", Some(&second)),
            ("c", Some(&first)),
            ("d", None),
            ("e", Some(&loading)),
        ];
        let expected = "Cluster version 0; highest supported: a 2, b 1, c 0, d unknown, e unknown.\n\
                        Upgrade: blocked.\n";
        assert_eq!(describe(&nodes), expected);
        assert_eq!(describe(&nodes[1..]), "");
    }
}
