//! Checks that the final state is consistent with the history, and audits the nodes' data.

use std::time::{Duration, Instant};

use anyhow::{Context, bail, ensure};
use resp::Reply;
use test_support::{Client, Report};

use crate::checker::audit::check_snapshots;
use crate::checker::consumers::{FinalStream, GROUP, STREAM, entries_of, id_of};
use crate::checker::operation::{QueueShape, queue_key, queue_shape};
use crate::checker::workload::QUEUES;
use crate::checker::{Checked, Violation, operation};
use crate::cluster::Cluster;
use crate::load::Record;
use crate::master::{call, last_index, on_master};
use crate::network::client_address;

/// The timeout for one read, which can be slow on a busy machine.
const REPLY_WITHIN: Duration = Duration::from_secs(20);
/// How long a read is retried while the master may be changing.
const READ_WITHIN: Duration = Duration::from_secs(30);
const SNAPSHOT_WITHIN: Duration = Duration::from_secs(10);
const RETRY_EVERY: Duration = Duration::from_millis(50);

/// Reads the final state from the master, and checks the whole history. The clients must have stopped.
pub fn check(record: &mut Record, nodes: &[usize]) -> anyhow::Result<Checked<()>> {
    let keys = record.history.list_keys();
    let mut request = vec!["MGET".into()];
    request.extend(keys.iter().map(|key| operation::list_key(*key)));
    if keys.is_empty() {
        bail!("the clients ran no list operations");
    }
    // Read all lists atomically, because an operation with an unknown outcome may still be applied.
    let Some(lists) = read_master(&request, nodes) else {
        let what = "no master replied to the final read".to_string();
        return Ok(Err(Violation { check: "liveness", what }));
    };
    for (key, reply) in keys.iter().zip(&lists) {
        let Some(list) = operation::list_of(reply) else {
            let what = format!("list {key} is {reply:?}");
            return Ok(Err(Violation { check: "final state", what }));
        };
        if let Err(violation) = record.history.final_list(*key, list) {
            return Ok(Err(violation));
        }
    }
    for queue in 0..QUEUES {
        let (name, first, last) = match queue_shape(queue) {
            QueueShape::List => ("LRANGE", "0", "-1"),
            QueueShape::SortedSet => ("ZRANGE", "0", "-1"),
        };
        let request = [name.into(), queue_key(queue), first.into(), last.into()];
        let remaining = read_master(&request, nodes).context("cannot read the final queues")?;
        let numbers: Option<Vec<usize>> = remaining.iter().map(number).collect();
        let numbers = numbers.with_context(|| format!("queue {queue} is {remaining:?}"))?;
        if let Err(violation) = record.history.queues.remaining(queue, &numbers) {
            return Ok(Err(violation));
        }
    }
    let read = ["EVAL_RO".into(), READ_STREAM.into(), "1".into(), STREAM.into(), GROUP.into()];
    let stream = read_master(&read, nodes).context("cannot read the final stream")?;
    record.history.consumers.end =
        Some(end_of(&stream).with_context(|| format!("the stream is {stream:?}"))?);
    Ok(record.history.check())
}

/// Makes the members write a snapshot of their present data, and audits it.
pub fn audit(cluster: &Cluster) -> Checked<()> {
    let addresses = cluster.addresses();
    let saved = on_master(&addresses, |master| {
        let index = last_index(master)?;
        call(master, &["SAVE"])?;
        // A node that is catching up can skip a snapshot, so SAVE is repeated after a while.
        let deadline = Instant::now() + SNAPSHOT_WITHIN;
        loop {
            let newest = |it: &String| Report::fetch(it, REPLY_WITHIN).ok()?.number("head_index");
            let indexes: Vec<Option<u64>> = addresses.iter().map(newest).collect();
            if indexes.iter().all(|it| *it >= Some(index) && *it == indexes[0]) {
                return Ok(());
            }
            ensure!(
                Instant::now() < deadline,
                "after SAVE at {index}, the snapshots are {indexes:?}"
            );
            std::thread::sleep(RETRY_EVERY);
        }
    });
    saved.map_err(|error| Violation { check: "liveness", what: format!("{error:#}") })?;
    let directories: Vec<_> =
        cluster.servers().iter().map(|it| cluster.nodes[*it].data()).collect();
    check_snapshots(&directories).map(drop)
}

/// A script that atomically reads the stream's entries, the last delivered id, the pending entries
/// and each consumer's pending count.
const READ_STREAM: &str = "
    local last, groups = '0-0', redis.pcall('xinfo', 'groups', KEYS[1])
    if groups.err or #groups == 0 then return {redis.call('xrange', KEYS[1], '-', '+'), last, {}, {}} end
    local waiting = redis.call('xpending', KEYS[1], ARGV[1])
    return {redis.call('xrange', KEYS[1], '-', '+'), groups[1][8],
        redis.call('xpending', KEYS[1], ARGV[1], '-', '+', '1000000'), waiting[4] or {}}";

fn text(reply: &Reply) -> Option<&str> {
    match reply {
        Reply::Bulk(text) => std::str::from_utf8(text).ok(),
        _ => None,
    }
}

fn parts(reply: &Reply) -> Option<&[Reply]> {
    match reply {
        Reply::Array(parts) => Some(parts),
        _ => None,
    }
}

fn end_of(reply: &[Reply]) -> Option<FinalStream> {
    let [entries, last, pending, counts] = reply else { return None };
    let pending = parts(pending)?.iter().map(|one| {
        let one = parts(one)?;
        Some((id_of(one.first()?)?, text(one.get(1)?)?.to_owned()))
    });
    let counts = parts(counts)?.iter().map(|one| {
        let one = parts(one)?;
        Some((text(one.first()?)?.to_owned(), text(one.get(1)?)?.parse().ok()?))
    });
    Some(FinalStream {
        entries: entries_of(entries)?,
        last: id_of(last)?,
        pending: pending.collect::<Option<_>>()?,
        counts: counts.collect::<Option<_>>()?,
    })
}

/// Returns the number of the operation that pushed an element.
fn number(reply: &Reply) -> Option<usize> {
    match reply {
        Reply::Bulk(element) => operation::elements(element.get(..8)?)?.pop(),
        _ => None,
    }
}

fn lists(reply: Reply) -> anyhow::Result<Vec<Reply>> {
    match reply {
        Reply::Array(lists) => Ok(lists),
        other => bail!("expected an array reply, got {other:?}"),
    }
}

fn read_master(request: &[bytes::Bytes], nodes: &[usize]) -> Option<Vec<Reply>> {
    let deadline = Instant::now() + READ_WITHIN;
    loop {
        for member_id in nodes {
            let client = Client::connect(&client_address(*member_id), REPLY_WITHIN);
            let result = client.and_then(|mut client| client.call(request));
            if let Some(lists) = result.ok().and_then(|reply| lists(reply).ok()) {
                return Some(lists);
            }
        }
        if Instant::now() > deadline {
            return None;
        }
        std::thread::sleep(RETRY_EVERY);
    }
}
