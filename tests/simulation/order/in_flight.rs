//! Races with the pop of a blocked client that is in flight, because the replicas are slow for a moment.

use resp::Reply;

use super::queues::{block, block_client, expect_element};
use super::{Race, Races};

const STALL_US: u64 = 100_000;

pub const RACES: [(&str, Race); 6] = [
    ("killed waiter", |races, key| dismissed_waiter(races, key, "KILL ID")),
    ("unblocked waiter", |races, key| dismissed_waiter(races, key, "UNBLOCK")),
    ("flush behind a second round", flush_behind_second_round),
    ("write behind a move", write_behind_move),
    ("deleted stream", deleted_stream),
    ("pop behind another type", pop_behind_another_type),
];

/// An operator ends a worker just before or after an entry has listed it.
fn dismissed_waiter(races: &mut Races, key: &str, subcommand: &str) -> Option<()> {
    let worker = races.add_client()?;
    let Reply::Integer(id) = races.call(worker, "CLIENT ID")? else { panic!("an id") };
    block_client(races, worker, &format!("BLPOP {key} 0"))?;
    races.world.allow_close(races.links[worker].connection);
    races.stall_replicas(STALL_US)?;
    races.send(0, &format!("RPUSH {key} job"));
    let gap_us = races.world.rng.u64(..STALL_US / 2);
    races.pass(gap_us);
    let count = races.call(1, &format!("CLIENT {subcommand} {id}"))?;
    races.reply(0, 1)?;
    races.pass(STALL_US);
    let left = races.call(2, &format!("LLEN {key}"))?;
    let got = races.received(worker).to_vec();
    let has_job = matches!(got[..], [Reply::Array(_)]);
    let is_counted = subcommand != "UNBLOCK" || !has_job;
    let holds = [left, count.clone()] == [!has_job, is_counted].map(|it| Reply::Integer(it.into()));
    races.expect(holds, &format!("the job once and a true count, not {got:?} and {count:?}"))
}

/// The entry of the RENAME lists too few workers, and the push behind it comes back.
fn flush_behind_second_round(races: &mut Races, key: &str) -> Option<()> {
    let workers = (0..4).map(|_| races.add_client()).collect::<Option<Vec<_>>>()?;
    for client in workers.iter().chain(&[0, 1, 2]) {
        races.call(*client, "SELECT 1")?;
    }
    for worker in &workers {
        block_client(races, *worker, &format!("BLPOP {key} 0"))?;
    }
    races.call(0, &format!("RPUSH {key}:new 0 1 2 3 4"))?;
    races.stall_replicas(STALL_US)?;
    races.send(0, &format!("RENAME {key}:new {key}"));
    races.pass(STALL_US / 4);
    races.send(1, &format!("RPUSH {key} old"));
    races.pass(STALL_US / 4);
    races.call(2, "FLUSHDB")?;
    races.reply(1, 1)?;
    let left = races.call(2, &format!("EXISTS {key}"))?;
    races.expect(left == Reply::Integer(0), "that the flush removes the earlier push")?;
    let mut workers = workers.into_iter().enumerate();
    workers.try_for_each(|(job, worker)| expect_element(races, worker, &job.to_string()))
}

/// The removal would change nothing in the master's view. The job comes before or after the worker.
fn write_behind_move(races: &mut Races, key: &str) -> Option<()> {
    let (push, pop) = (format!("RPUSH {key} job"), format!("BLMOVE {key} {key}:to LEFT LEFT 0"));
    let case = races.world.rng.u8(..3);
    match case {
        0 => drop(races.call(0, &push)?),
        1 => drop(block_client(races, 1, &pop)?),
        _ => (),
    }
    races.stall_replicas(STALL_US)?;
    if case != 0 {
        races.send(0, &push);
    }
    if case != 1 {
        block_client(races, 1, &pop)?;
    }
    races.pass(STALL_US / 10);
    let removed = races.call(2, &format!("LREM {key}:to 0 job"))?;
    races.expect(removed == Reply::Integer(1), "that LREM follows the move")?;
    expect_element(races, 1, "job")
}

/// More consumers wait than an entry lists, and the stream comes back at once.
fn deleted_stream(races: &mut Races, key: &str) -> Option<()> {
    let create = format!("XGROUP CREATE {key} group $ MKSTREAM");
    races.call(0, &create)?;
    let read =
        |name| block(races, &format!("XREADGROUP GROUP group {name} BLOCK 0 STREAMS {key} >"));
    let consumers = (0..6).map(read).collect::<Option<Vec<_>>>()?;
    races.call(0, &format!("SET {key}:settled 1"))?;
    races.stall_replicas(STALL_US)?;
    let removals = [format!("DEL {key}"), format!("XGROUP DESTROY {key} group")];
    let removal = races.world.rng.choice(removals)?;
    races.send(0, &removal);
    races.call(1, &create)?;
    consumers.into_iter().try_for_each(|consumer| expect_error(races, consumer, "NOGROUP"))
}

fn pop_behind_another_type(races: &mut Races, key: &str) -> Option<()> {
    let pops = [format!("BLPOP {key} 0"), format!("BRPOPLPUSH {key} {key}:to 0")];
    let pop = races.world.rng.choice(pops)?;
    races.stall_replicas(STALL_US)?;
    races.send(0, &format!("SET {key} text"));
    races.send(1, &pop);
    races.call(2, &format!("DEL {key}"))?;
    expect_error(races, 1, "WRONGTYPE")
}

fn expect_error(races: &mut Races, client: usize, code: &str) -> Option<()> {
    let reply = races.any_reply(client, 1)?;
    let holds = matches!(&reply, Reply::Error(text) if text.starts_with(code));
    races.expect(holds, &format!("{code} for client {client}, not {reply:?}"))
}
