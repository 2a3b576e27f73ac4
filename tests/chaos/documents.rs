//! A client that changes indexed JSON documents and publishes messages, and one that subscribes.
//!
//! Each transaction queries the index and reads the documents, which must agree. It also increments a
//! counter in two databases, by which the operator checks that a copy holds one recent moment.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use fastrand::Rng;
use resp::Reply;
use test_support::text;
use tokio::time::{sleep, timeout};

use crate::checker::subscribers::requests;
use crate::checker::{Checked, violation};
use crate::connection::Connection;
use crate::load::Shared;
use crate::network::client_address;

/// The databases with the counter. The first has the documents too.
pub const DATABASES: [u32; 2] = [4, 5];
pub const COUNTER: &str = "transactions";
/// The names under which the two clients count their checks.
pub const CHECKS: [&str; 2] = [QUERY_COMPARED, MESSAGE_RECEIVED];
const QUERY_COMPARED: &str = "query compared";
const MESSAGE_RECEIVED: &str = "message received";

const DOCUMENTS: u8 = 24;
const CREATE_INDEX: &str =
    "FT.CREATE documents ON JSON PREFIX 1 doc: SCHEMA $.n AS n NUMERIC $.text AS text TEXT";
const REPLY_WITHIN: Duration = Duration::from_secs(3);
/// The longest pause between two pipelines.
const THINK_MS_MAX: u64 = 100;

fn record(shared: &Shared, check: &'static str, result: Checked<()>) {
    let mut record = shared.record();
    match result {
        Ok(()) => *record.counts.entry(check).or_default() += 1,
        Err(violation) => _ = record.violation.get_or_insert(violation),
    }
}

/// Runs the writing client until the load stops. Without `has_json`, it only increments the counter.
pub async fn write(shared: Arc<Shared>, has_json: bool) {
    let mut rng = Rng::with_seed(!shared.seed);
    let (mut connection, mut has_index, mut attempt) = (None, false, 0);
    while !shared.is_stopped() {
        sleep(Duration::from_millis(rng.u64(..=THINK_MS_MAX))).await;
        let Some(open) = &mut connection else {
            connection = Connection::open(&client_address(shared.master())).await.ok();
            continue;
        };
        attempt += 1;
        let change = match has_index {
            true if has_json => change(&mut rng),
            true => "PING".to_owned(),
            false => CREATE_INDEX.to_owned(),
        };
        let range = rng.u8(..50)..=rng.u8(50..100);
        let gate = shared.gate.read().await;
        let result = timeout(REPLY_WITHIN, open.pipeline(&pipeline(change, &range, attempt))).await;
        drop(gate);
        let replies = result.ok().and_then(Result::ok).unwrap_or_default();
        let [.., Reply::Array(results), _] = &replies[..] else {
            connection = None;
            continue;
        };
        has_index = true;
        record(&shared, QUERY_COMPARED, compare(results, &range));
        if let Some(Reply::Integer(count)) = results.last() {
            shared.counted.fetch_max(count.unsigned_abs(), Ordering::Relaxed);
        }
    }
}

fn change(rng: &mut Rng) -> String {
    let (key, n) = (format!("doc:{}", rng.u8(..DOCUMENTS)), rng.u8(..100));
    match rng.u8(..10) {
        0 => format!("JSON.DEL {key}"),
        1 => format!("PEXPIRE {key} {}", rng.u32(1..500)),
        2 => format!("COPY {key} doc:{} REPLACE", n % DOCUMENTS),
        3..5 => format!("JSON.NUMINCRBY {key} $.n {}", n % 10),
        5 => format!("JSON.MERGE {key} $ {{\"n\":{n}}}"),
        _ => format!("JSON.SET {key} $ {{\"n\":{n},\"text\":\"word{}\"}}", n % 7),
    }
}

/// Returns the transaction, and a PUBLISH that does not go through the log. No message is sent twice.
fn pipeline(change: String, range: &RangeInclusive<u8>, attempt: u64) -> Vec<Vec<Bytes>> {
    let keys: Vec<String> = (0..DOCUMENTS).map(|number| format!("doc:{number}")).collect();
    let (from, to) = (range.start(), range.end());
    requests(&[
        "MULTI".to_owned(),
        format!("SELECT {}", DATABASES[0]),
        change,
        format!("PUBLISH documents logged-{attempt}"),
        format!("INCR {COUNTER}"),
        format!("FT.SEARCH documents @n:[{from},{to}] NOCONTENT LIMIT 0 {DOCUMENTS}"),
        format!("JSON.MGET {} .n", keys.join(" ")),
        format!("SELECT {}", DATABASES[1]),
        format!("INCR {COUNTER}"),
        "EXEC".to_owned(),
        format!("PUBLISH documents direct-{attempt}"),
    ])
}

/// Checks the results of a transaction whose query has asked for `range`.
fn compare(results: &[Reply], range: &RangeInclusive<u8>) -> Checked<()> {
    let [.., count, Reply::Array(found), Reply::Array(values), _, copy] = results else {
        return violation("documents", format!("the transaction got {results:?}"));
    };
    let matches = |value: &Reply| {
        text::of(value).trim_matches('"').parse().is_ok_and(|n: u8| range.contains(&n))
    };
    let numbers = (0..values.len()).filter(|number| matches(&values[*number]));
    let expected: BTreeSet<String> = numbers.map(|it| format!("\"doc:{it}\"")).collect();
    let keys: BTreeSet<String> = found.iter().skip(1).map(text::of).collect();
    match keys == expected && count == copy {
        true => Ok(()),
        false => violation("documents", format!("with a query for {range:?}: {results:?}")),
    }
}

/// Subscribes on one node after another until the load stops. No message may arrive twice on one
/// connection.
pub async fn subscribe(shared: Arc<Shared>) {
    let mut rng = Rng::with_seed(shared.seed.rotate_left(32));
    while !shared.is_stopped() {
        sleep(Duration::from_millis(THINK_MS_MAX)).await;
        let address = client_address(shared.random_server(&mut rng));
        let Ok(mut connection) = Connection::open(&address).await else { continue };
        let mut next = requests(&["HELLO 3", "SUBSCRIBE documents"]);
        let mut received = BTreeSet::new();
        while !shared.is_stopped() && rng.u8(..50) > 0 {
            let result = timeout(REPLY_WITHIN, connection.exchange(&next, 1)).await;
            if !matches!(result, Ok(Ok(replies)) if !matches!(replies[..], [Reply::Error(_)])) {
                break;
            }
            for push in connection.pushes.drain(..) {
                let Some(Reply::Bulk(message)) = push.last() else { continue };
                let result = match received.insert(message.clone()) {
                    true => Ok(()),
                    false => violation("messages", format!("{address} has sent {message:?} twice")),
                };
                record(&shared, MESSAGE_RECEIVED, result);
            }
            next = requests(&["PING"]);
            sleep(Duration::from_millis(THINK_MS_MAX)).await;
        }
    }
}
