//! Names the likely causes of an incident, once a second.
//!
//! `arakoon status`, `arakoon top`, LATENCY DOCTOR, the metrics and the page all show these findings. A rule
//! must stay silent on a healthy cluster, even on an overloaded machine. So it rests on counted work, or on
//! most of many measurements, and never on one long time. `docs/operate/diagnose.md` states the thresholds.

mod growth;
mod load;
mod machines;

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::task::spawn_blocking;

use crate::server::Shared;
use crate::server::node_backend::NodeBackend;
use crate::server::statistics::findings::Found;
use crate::status::diagnosis::Finding;

/// A finding that lasts or returns is logged again after this time.
const LOG_EVERY_US: u64 = 600_000_000;

/// A kind of cause: its name, and the next step.
#[derive(Clone, Copy)]
pub struct Cause(pub &'static str, &'static str);

/// All kinds of causes.
pub const CAUSES: [Cause; 9] = [
    load::COSTLY_WRITE,
    load::COSTLY_READ,
    load::LONG_SCRIPT,
    load::HOT_KEY,
    load::FLOODING_CLIENT,
    machines::SLOW_DISK,
    machines::SLOW_LINK,
    growth::GROWING_FEED,
    growth::LOG_HELD_BACK,
];

impl Cause {
    fn on(self, node: &str, evidence: String) -> Finding {
        let [cause, next_step, node] = [self.0, self.1, node].map(str::to_owned);
        Finding { cause, node, evidence, next_step, client: None, key: None }
    }
}

/// Advances the node's statistics and renews its findings. It never returns while the node runs.
pub async fn run(backend: Arc<NodeBackend>, shared: Arc<Shared>) {
    let (mut clients, mut links) = (load::ClientRates::default(), machines::Links::default());
    // These rules may wait for the store or the disk, and the others must go on meanwhile.
    let examine_growth = |mut feeds: growth::Feeds, now_us| {
        let backend = backend.clone();
        spawn_blocking(move || {
            backend.measure_store();
            (growth::examine(&backend, &mut feeds, now_us), feeds)
        })
    };
    let mut last_us = shared.clock.now_us();
    let (mut growth, mut of_growth) = (examine_growth(Default::default(), last_us), Vec::new());
    let mut logged = HashMap::<String, u64>::new();
    loop {
        tokio::time::sleep(Duration::from_secs(1)).await;
        let now_us = shared.clock.now_us();
        let elapsed_us = now_us.saturating_sub(std::mem::replace(&mut last_us, now_us)).max(1);
        shared.stats.profile.tick(elapsed_us, now_us);
        backend.timings().tick();
        if growth.is_finished() {
            let Ok((found, feeds)) = growth.await else { return };
            (growth, of_growth) = (examine_growth(feeds, now_us), found);
        }
        let node = &backend.membership().own().name.clone();
        let mut found: Vec<Found> = load::long_calls(&shared, node, now_us);
        found.extend(links.examine(&backend).into_iter().map(|it| (it, None)));
        found.extend(clients.examine(&shared, node, elapsed_us).map(|it| (it, None)));
        found.extend(load::hot_key(&shared, node));
        found.extend(of_growth.iter().cloned());
        logged.retain(|_, at_us| now_us < *at_us + LOG_EVERY_US);
        for (finding, _) in &found {
            logged.entry(finding.title()).or_insert_with_key(|title| {
                tracing::info!("finding: {title}: {}", finding.evidence);
                now_us
            });
        }
        shared.stats.findings.replace(found);
    }
}
