//! The lines of `status` about the cluster version.

use super::info::Report;

/// Returns the cluster version as far as the nodes know it. Releases before 0.2.0 do not report it.
pub(super) fn cluster_version<'a>(reports: impl Iterator<Item = &'a Report>) -> Option<u64> {
    reports.filter_map(|report| report.number("cluster_version")).max()
}

/// Returns the highest cluster version that a node supports.
fn highest(report: &Report) -> u64 {
    // Of the two releases that do not report it, only the later one has a cluster identity.
    let has_identity = report.fields().any(|(key, _)| key == "cluster_identity");
    report.number("cluster_version_max").unwrap_or(u64::from(has_identity))
}

/// Describes the cluster version, each node's highest one and the state of the next raise. A node without a report
/// is unreachable.
pub(super) fn describe(nodes: &[(&str, Option<&Report>)]) -> String {
    let reports = || nodes.iter().filter_map(|(_, report)| *report);
    let Some(version) = cluster_version(reports()) else { return String::new() };
    let node = |(name, report): &(&str, Option<&Report>)| match report {
        Some(report) => format!("{name} {}", highest(report)),
        None => format!("{name} unknown"),
    };
    let nodes: Vec<String> = nodes.iter().map(node).collect();
    let mut text = format!("Cluster version {version}; highest supported: {}.\n", nodes.join(", "));
    // The master decides. While it runs an older release, any newer node names that as the obstacle.
    let informed = reports().filter(|report| report.number("cluster_version") == Some(version));
    let raise = informed.max_by_key(|it| (highest(it), it.is_master()));
    if let Some(raise) = raise.map(|it| it.text("cluster_upgrade")).filter(|it| !it.is_empty()) {
        text += &format!("Upgrade: {raise}.\n");
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn releases_without_version_fields_are_told_apart() {
        let new =
            Report::parse("cluster_version:0\ncluster_version_max:2\ncluster_upgrade:blocked\n");
        let (second, first) =
            (Report::parse("cluster_identity:\n"), Report::parse("part:master\n"));
        let nodes = [("a", Some(&new)), ("b", Some(&second)), ("c", Some(&first)), ("d", None)];
        let expected =
            "Cluster version 0; highest supported: a 2, b 1, c 0, d unknown.\nUpgrade: blocked.\n";
        assert_eq!(describe(&nodes), expected);
        assert_eq!(describe(&nodes[1..]), "");
    }
}
