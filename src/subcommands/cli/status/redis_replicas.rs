//! The lines about the Redis servers that follow a node.

use crate::admin::status::ClusterStatus;
use crate::status::diagnosis::bytes_text;

/// Returns a line for each replica, with its lag.
pub fn describe(cluster: &ClusterStatus) -> Vec<String> {
    let mut lines = Vec::new();
    for node in &cluster.nodes {
        for replica in node.status().iter().flat_map(|it| &it.stream.replicas) {
            let state = match replica.state.as_str() {
                _ if replica.is_complete => "has every write of that node".to_owned(),
                "copying" => "gets its full copy".to_owned(),
                "loading" => "loads its full copy".to_owned(),
                _ => format!("lags by {} and {} ms", bytes_text(replica.lag_bytes), replica.lag_ms),
            };
            let (address, name) = (&replica.address, &node.member.name);
            lines.push(format!("Redis replica {address} follows {name}, and {state}.\n"));
        }
    }
    lines
}

/// Returns a sentence for each node that refuses its replicas.
pub fn warnings(cluster: &ClusterStatus) -> Vec<String> {
    let refusing =
        cluster.nodes.iter().filter(|it| it.status().is_some_and(|it| it.stream.refuses));
    let advice = "the logs of that node and of the replica name the key and the cause";
    refusing.map(|it| format!("{} refuses a Redis replica; {advice}", it.member.name)).collect()
}
