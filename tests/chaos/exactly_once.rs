//! Runs the clients of `checker/exactly_once.rs`, which check AK.ONCE, a feed and atomic scripts.

use std::sync::Arc;
use std::time::{Duration, Instant};

use fastrand::Rng;
use tokio::time::{sleep, timeout};

use crate::checker::Checked;
use crate::checker::exactly_once::RetryingClient;
use crate::connection::Connection;
use crate::load::Shared;
use crate::network::client_address;

/// The number of these clients.
pub const CLIENTS: usize = 3;
/// How long the first client waits for its replies. Each further one waits four times as long. The
/// time doubles after each timeout in a row, or a busy machine would repeat a large pipeline forever.
const TIMEOUT: Duration = Duration::from_millis(300);
/// How long a client may take for its last checks, and for each of their replies.
const FINISH_WITHIN: Duration = Duration::from_secs(30);
/// The longest pause between two pipelines.
const THINK_MS_MAX: u64 = 60;

/// Runs one client until the load stops and the client has found its counter and its replay exact.
pub async fn run(number: usize, shared: Arc<Shared>) {
    let mut client = RetryingClient::new(number, shared.seed);
    let checked = work(&mut client, number, &shared).await;
    let mut record = shared.record();
    for (what, count) in client.counts {
        *record.counts.entry(what).or_default() += count;
    }
    if let Err(violation) = checked {
        record.violation.get_or_insert(violation);
    }
}

async fn work(client: &mut RetryingClient, number: usize, shared: &Shared) -> Checked<()> {
    let mut rng = Rng::with_seed(shared.seed ^ number as u64);
    let (mut connection, mut stopped) = (None, None);
    let (shortest, longest) = (TIMEOUT * 4u32.pow(number as u32), FINISH_WITHIN / 4);
    let mut patience = shortest;
    while !client.is_done() && stopped.is_none_or(|at: Instant| at.elapsed() < FINISH_WITHIN) {
        if stopped.is_none() && shared.is_stopped() {
            stopped = Some(Instant::now());
            client.finish();
        }
        sleep(Duration::from_millis(rng.u64(..=THINK_MS_MAX))).await;
        let Some(open) = &mut connection else {
            let node = if rng.bool() { shared.master() } else { shared.random_server(&mut rng) };
            connection = Connection::open(&client_address(node)).await.ok();
            continue;
        };
        let _gate = shared.gate.read().await;
        let within = if stopped.is_some() { longest } else { patience };
        match timeout(within, open.pipeline(client.requests())).await {
            Ok(Ok(replies)) if client.handle(&replies)? => patience = shortest,
            Ok(_) => connection = None,
            Err(_) => (connection, patience) = (None, longest.min(2 * patience)),
        }
    }
    client.check_done()
}
