//! Logs why a node cannot work normally: first after a few seconds, then at growing intervals.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep};

use crate::server::backend::node::NodeBackend;

const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// A problem that ends sooner than this is not logged.
const FIRST_LOG_DELAY: Duration = Duration::from_secs(3);
/// For this long after startup, waiting for peers is not logged as a warning, because operators
/// start nodes one after the other.
const STARTUP_GRACE: Duration = Duration::from_secs(60);
const LOG_INTERVAL_MAX: Duration = Duration::from_secs(600);

/// Polls the node's health and logs its problems, until the node ends.
pub async fn run(backend: Arc<NodeBackend>) {
    let mut since: Option<Instant> = None;
    let mut next_after = FIRST_LOG_DELAY;
    let mut logged: Option<String> = None;
    loop {
        sleep(POLL_INTERVAL).await;
        let Some(trouble) = backend.trouble() else {
            if logged.take().is_some() {
                tracing::info!("node is healthy; writes can be acknowledged");
            }
            (since, next_after) = (None, FIRST_LOG_DELAY);
            continue;
        };
        let began = *since.get_or_insert_with(Instant::now);
        let is_new = logged.as_ref().is_some_and(|logged| *logged != trouble);
        if began.elapsed() >= next_after || is_new {
            match began.elapsed() < STARTUP_GRACE && backend.waits_for_first_leader() {
                true => tracing::info!("node is not ready: {trouble}"),
                false => tracing::warn!("node is degraded: {trouble}"),
            }
            next_after = began.elapsed() + began.elapsed().clamp(FIRST_LOG_DELAY, LOG_INTERVAL_MAX);
            logged = Some(trouble);
        }
    }
}
