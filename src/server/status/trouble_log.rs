//! Tells the log for what or whom a node waits: after seconds, then ever more rarely.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep};

use crate::server::backend::node::NodeBackend;

const LOOK_EVERY: Duration = Duration::from_millis(500);
/// What is over sooner is not worth a line.
const FIRST_AFTER: Duration = Duration::from_secs(3);
/// Nodes are started one after the other, so waiting for the others is no warning at first.
const START_TAKES: Duration = Duration::from_secs(60);
const REST_MAX: Duration = Duration::from_secs(600);

/// Runs until the node ends.
pub async fn run(backend: Arc<NodeBackend>) {
    let mut since: Option<Instant> = None;
    let mut next_after = FIRST_AFTER;
    let mut told: Option<String> = None;
    loop {
        sleep(LOOK_EVERY).await;
        let Some(trouble) = backend.trouble() else {
            if told.take().is_some() {
                tracing::info!("updates can be acknowledged again");
            }
            (since, next_after) = (None, FIRST_AFTER);
            continue;
        };
        let began = *since.get_or_insert_with(Instant::now);
        let is_new = told.as_ref().is_some_and(|told| *told != trouble);
        if began.elapsed() >= next_after || is_new {
            match began.elapsed() < START_TAKES && backend.waits_for_others() {
                true => tracing::info!("{trouble}"),
                false => tracing::warn!("{trouble}"),
            }
            next_after = began.elapsed() + began.elapsed().clamp(FIRST_AFTER, REST_MAX);
            told = Some(trouble);
        }
    }
}
