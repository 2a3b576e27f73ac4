//! Runs the clients of `checker/subscribers.rs` through the proxy.

use std::sync::Arc;
use std::time::{Duration, Instant};

use fastrand::Rng;
use resp::Reply;
use tokio::time::{sleep, timeout};

use crate::checker::subscribers::{CHECK, Publisher, SET_UP, SUBSCRIBE, Subscriber, requests};
use crate::checker::{Checked, violation};
use crate::connection::Connection;
use crate::load::Shared;
use crate::proxy::ADDRESS;

/// The name under which the received messages are counted.
pub const NUMBER_RECEIVED: &str = "number received through the proxy";
const CLOSED: &str = "subscriber closed by the proxy";
/// The proxy outwaits every fault.
const REPLY_WITHIN: Duration = Duration::from_secs(120);
/// How long the last messages and expiries may take.
const FINISH_WITHIN: Duration = Duration::from_secs(60);
/// The longest pause between two pipelines.
const THINK_MS_MAX: u64 = 50;

/// Runs the publisher and a subscriber until the load stops and everything has arrived.
pub async fn run(shared: Arc<Shared>) {
    if let Err(violation) = work(&shared).await {
        shared.record().violation.get_or_insert(violation);
    }
}

async fn work(shared: &Shared) -> Checked<()> {
    let (mut rng, mut publisher) =
        (Rng::with_seed(shared.seed.reverse_bits()), Publisher::default());
    let (mut writing, mut listening) = (None, None);
    while !shared.is_stopped() {
        sleep(Duration::from_millis(rng.u64(..=THINK_MS_MAX))).await;
        let _gate = shared.gate.read().await;
        let Some(connection) = &mut writing else {
            writing = open(&SET_UP, SET_UP.len()).await;
            continue;
        };
        let lines = publisher.next_pipeline(&mut rng);
        let replies = exchange(connection, &lines, lines.len()).await;
        publisher.settle(replies.as_deref().unwrap_or_default());
        if replies.is_none() {
            return violation(CHECK, "the publisher has got no reply".to_owned());
        }
        // A subscriber that sends nothing depends on the reports of its position.
        if listening.is_none() || rng.u8(..30) == 0 {
            listen(shared, &mut listening, &publisher).await?;
        }
    }
    let stopped = Instant::now();
    while let Some(what) = listen(shared, &mut listening, &publisher).await? {
        if stopped.elapsed() > FINISH_WITHIN {
            return violation(CHECK, format!("a subscriber lacks {what}"));
        }
        sleep(Duration::from_millis(THINK_MS_MAX)).await;
    }
    Ok(())
}

/// Takes the messages that have arrived, or subscribes. Returns what the subscriber has yet to get.
async fn listen(
    shared: &Shared,
    listening: &mut Option<(Subscriber, Connection)>,
    publisher: &Publisher,
) -> Checked<Option<String>> {
    if listening.is_none() {
        let connection = open(&[&["HELLO 3"], &SUBSCRIBE[..], &["PING"]].concat(), 2).await;
        *listening = connection.map(|it| (Subscriber::new(publisher), it));
    }
    let Some((subscriber, connection)) = listening else { return Ok(None) };
    let is_open = exchange(connection, &["PING"], 1).await.is_some();
    let count = |what| *shared.record().counts.entry(what).or_default() += 1;
    for push in connection.pushes.drain(..) {
        if subscriber.hear(&push, publisher)? {
            count(NUMBER_RECEIVED);
        }
    }
    let missing = subscriber.check(publisher)?.filter(|_| is_open);
    if !is_open {
        count(CLOSED);
        *listening = None;
    }
    Ok(missing)
}

/// Opens a connection on which `lines` have got `count` replies without an error.
async fn open(lines: &[&str], count: usize) -> Option<Connection> {
    let mut connection = Connection::open(ADDRESS).await.ok()?;
    let replies = exchange(&mut connection, lines, count).await?;
    replies.iter().all(|reply| !matches!(reply, Reply::Error(_))).then_some(connection)
}

async fn exchange(
    connection: &mut Connection,
    lines: &[impl AsRef<str> + Sync],
    count: usize,
) -> Option<Vec<Reply>> {
    timeout(REPLY_WITHIN, connection.exchange(&requests(lines), count)).await.ok()?.ok()
}
