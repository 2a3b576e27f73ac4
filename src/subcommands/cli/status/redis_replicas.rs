//! The lines about the Redis servers that follow a node.

use std::collections::BTreeMap;

use super::bytes_text;
use crate::admin::status::ClusterStatus;

/// Returns a line for each replica, with its lag.
pub fn describe(cluster: &ClusterStatus) -> Vec<String> {
    let mut lines = Vec::new();
    for node in &cluster.nodes {
        let Ok(report) = &node.report else { continue };
        for text in (0..).map_while(|number| report.fields.get(&format!("stream_replica{number}")))
        {
            let parts: BTreeMap<_, _> =
                text.split(',').filter_map(|it| it.split_once('=')).collect();
            let part = |name| parts.get(name).copied().unwrap_or_default();
            let bytes = bytes_text(part("lag_bytes").parse().unwrap_or(0));
            let state = match part("state") {
                _ if part("complete") == "1" => "has every write of that node".to_owned(),
                "copying" => "gets its full copy".to_owned(),
                "loading" => "loads its full copy".to_owned(),
                _ => format!("lags by {bytes} and {} ms", part("lag_ms")),
            };
            let (address, name) = (part("address"), &node.member.name);
            lines.push(format!("Redis replica {address} follows {name}, and {state}.\n"));
        }
    }
    lines
}

/// Returns a sentence for each node that refuses its replicas.
pub fn warnings(cluster: &ClusterStatus) -> Vec<String> {
    let refusing = cluster.nodes.iter().filter(|node| {
        let field = node.report.as_ref().ok().and_then(|it| it.fields.get("stream_refused"));
        field.is_some_and(|value| value == "1")
    });
    let advice = "the logs of that node and of the replica name the key and the cause";
    refusing.map(|it| format!("{} refuses a Redis replica; {advice}", it.member.name)).collect()
}
