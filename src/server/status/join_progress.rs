//! Logs how far a new member has got in catching up.

use std::time::Duration;

use crate::node::Handle;

const EVERY: Duration = Duration::from_secs(2);

/// Logs the progress every two seconds while this node is joining.
pub async fn log(handle: Handle) {
    loop {
        tokio::time::sleep(EVERY).await;
        let Some(status) = handle.status().filter(|it| it.membership.own().is_joining()) else {
            continue;
        };
        match status.catch_up {
            Some(transfer) => tracing::info!(
                received_bytes = transfer.kept_bytes,
                total_bytes = transfer.size_bytes,
                "joining: fetching a snapshot"
            ),
            None if status.master.is_none() => tracing::info!("joining: waiting for the master"),
            None => tracing::info!(
                received = %status.last,
                applied = %status.applied,
                "joining: catching up with the log"
            ),
        }
    }
}
