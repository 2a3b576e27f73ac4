//! Races on keys for which clients are blocked.

use resp::Reply;

use super::{POLL_US, Races, TIMEOUT_US};
use crate::link::words;

/// Opens a connection, and waits until the master has blocked it in `command`.
pub fn block(races: &mut Races, command: &str) -> Option<usize> {
    let client = races.add_client()?;
    races.call(client, "PING")?;
    block_client(races, client, command)
}

/// Works like [`block`] on a connection that is open already.
pub fn block_client(races: &mut Races, client: usize, command: &str) -> Option<usize> {
    let master = races.master()?;
    let blocked =
        |races: &mut Races| Some(races.world.process(master)?.sessions.shared().blocked.count());
    let (before, until_us) = (blocked(races)?, races.world.now_us + TIMEOUT_US);
    races.send(client, command);
    while blocked(races)? <= before {
        races.expect(races.world.now_us < until_us, "a blocked client")?;
        races.pass(POLL_US);
    }
    Some(client)
}

/// Expects that the reply to a client's blocking command has `element`.
pub fn expect_element(races: &mut Races, client: usize, element: &str) -> Option<()> {
    fn has(reply: &Reply, element: &Reply) -> bool {
        reply == element
            || matches!(reply, Reply::Array(it) if it.iter().any(|it| has(it, element)))
    }
    let (reply, element) = (races.reply(client, 1)?, Reply::bulk(element.to_owned()));
    let has_it = has(&reply, &element);
    races.expect(has_it, &format!("{element:?} for client {client}, not {reply:?}"))
}

fn applied(races: &mut Races) -> Option<u64> {
    let master = races.master()?;
    Some(races.world.process(master)?.applier.applied().index.0)
}

/// Different scripts push to a key while workers wait for it, and a reader for its stream.
pub fn shared_round(races: &mut Races, key: &str) -> Option<()> {
    const CALLS: usize = 12;
    let workers: Vec<_> = (0..3).map(|_| block(races, &format!("BLPOP {key} 0"))).collect();
    let reader = races.add_client()?;
    let callers = (0..CALLS).map(|_| races.add_client()).collect::<Option<Vec<_>>>()?;
    for client in callers.iter().chain([&reader]) {
        races.call(*client, "PING")?;
    }
    let cold_writes = std::mem::take(&mut races.world.plan.cold_writes);
    let (master, first) = (races.master()?, applied(races)?);
    races.world.machines[master].stalled_until_us = races.world.now_us + 20_000;
    for (number, client) in callers.iter().enumerate() {
        let script = format!(
            "redis.call('rpush',KEYS[1],'job')\tredis.call('xadd',KEYS[2],'*',{},0)",
            number % 3
        );
        let call = words(&format!("EVAL {script} 2 {key} {key}:events"));
        races.links[*client].send(races.world, &[call], TIMEOUT_US);
        if number == 1 {
            let read = words(&format!("XREAD BLOCK 100 STREAMS {key}:events $"));
            races.links[reader].send(races.world, &[read], TIMEOUT_US);
        }
    }
    for client in callers {
        races.reply(client, 1)?;
    }
    let entries = applied(races)? - first;
    races.world.plan.cold_writes = cold_writes;
    races
        .expect(entries <= 5, &format!("that {CALLS} calls share rounds, not {entries} entries"))?;
    races.reply(reader, 1)?;
    workers.into_iter().try_for_each(|worker| expect_element(races, worker?, "job"))
}

/// Each worker acknowledges its last job and asks for the next in one pipeline. The log returns all the pops.
pub fn pipelined_pops(races: &mut Races, key: &str) -> Option<()> {
    const WORKERS: usize = 12;
    let workers = (0..WORKERS).map(|_| races.add_direct_client()).collect::<Option<Vec<_>>>()?;
    let cold_writes = std::mem::take(&mut races.world.plan.cold_writes);
    let (master, first) = (races.master()?, applied(races)?);
    races.world.machines[master].stalled_until_us = races.world.now_us + 20_000;
    let pipeline = [format!("INCR {key}:done"), format!("BLPOP {key} 0")].map(|it| words(&it));
    for worker in &workers {
        races.links[*worker].send(races.world, &pipeline, TIMEOUT_US);
    }
    for worker in &workers {
        races.reply(*worker, 1)?;
    }
    let entries = applied(races)? - first;
    races.world.plan.cold_writes = cold_writes;
    let what = format!("that {WORKERS} pipelines share rounds, not {entries} entries");
    races.expect(entries <= 5, &what)?;
    races.call(0, &format!("RPUSH {key}{}", " job".repeat(WORKERS)))?;
    workers.into_iter().try_for_each(|worker| expect_element(races, worker, "job"))
}

/// The job passes a chain of blocked clients before the next command of its pipeline can remove it.
pub fn pop_behind_push(races: &mut Races, key: &str) -> Option<()> {
    let last = block(races, &format!("BLPOP {key}:next 0"))?;
    let mover = block(races, &format!("BLMOVE {key} {key}:next LEFT LEFT 0"))?;
    let thieves = [
        format!("LTRIM {key} 1 0"),
        format!("LPUSH {key} other"),
        format!("DEL {key} {key}:next"),
        format!("EVAL redis.call('lpop','{key}:next') 0"),
    ];
    let thief = races.world.rng.choice(thieves)?;
    races.call(0, &format!("RPUSH {key} job;{thief}"))?;
    expect_element(races, mover, "job")?;
    expect_element(races, last, "job")
}

/// Both entries list the worker, because neither is chosen before the other is proposed.
pub fn pushes_in_several_entries(races: &mut Races, key: &str) -> Option<()> {
    let worker = block(races, &format!("BLPOP {key} 0"))?;
    races.stall_replicas(100_000)?;
    races.send(0, &format!("RPUSH {key} first"));
    races.pass(40_000);
    races.call(1, &format!("RPUSH {key} second"))?;
    races.reply(0, 1)?;
    expect_element(races, worker, "first")?;
    let left = races.call(2, &format!("LPOP {key}"))?;
    races.expect(left == Reply::bulk("second"), &format!("the second job, not {left:?}"))
}

/// The master cannot foresee how many elements a RENAME brings, so some workers need a second round.
pub fn more_waiters_than_listed(races: &mut Races, key: &str) -> Option<()> {
    let workers: Vec<_> = (0..5).map(|_| block(races, &format!("BLPOP {key} 0"))).collect();
    races.call(0, &format!("RPUSH {key}:new 0 1 2 3 4 5"))?;
    let (rename, pop) = (format!("RENAME {key}:new {key}"), format!("LPOP {key}"));
    let left = match races.world.rng.bool() {
        true => races.call(0, &format!("{rename};{pop}"))?,
        false => {
            races.send(0, &rename);
            races.call(1, &pop)?
        }
    };
    races.expect(left == Reply::bulk("5"), &format!("that the pop comes last, not {left:?}"))?;
    let mut workers = workers.into_iter().enumerate();
    workers.try_for_each(|(job, worker)| expect_element(races, worker?, &job.to_string()))
}

/// Workers wait for the same keys, so a job of one key also shortens the queues of the others.
pub fn workers_with_several_keys(races: &mut Races, key: &str) -> Option<()> {
    const WORKERS: usize = 10;
    let keys = ["high", "middle", "low"].map(|it| format!("{key}:{it}"));
    let all = keys.join(" ");
    let workers: Vec<_> = (0..WORKERS).map(|_| block(races, &format!("BLPOP {all} 0"))).collect();
    // The master cannot foresee the jobs that a RENAME brings.
    let renamed = races.world.rng.usize(..WORKERS);
    let mut writes =
        Vec::from_iter((renamed..WORKERS).map(|it| format!("RPUSH {} job", keys[it % 3])));
    if renamed > 0 {
        races.call(0, &format!("RPUSH {key}{}", " job".repeat(renamed)))?;
        let position = races.world.rng.usize(..=writes.len());
        writes.insert(position, format!("RENAME {key} {}", keys[position % 3]));
    }
    let deleted = races.call(0, &format!("{};DEL {all}", writes.join(";")))?;
    races.expect(deleted == Reply::Integer(0), &format!("that no job is left, not {deleted:?}"))?;
    workers.into_iter().try_for_each(|worker| expect_element(races, worker?, "job"))
}

/// The timeout of a pop ends while the push before it is in the log.
pub fn short_timeout(races: &mut Races, key: &str) -> Option<()> {
    races.stall_replicas(60_000)?;
    races.send(0, &format!("RPUSH {key} job"));
    races.send(1, &format!("BLPOP {key} 0.001"));
    races.reply(0, 1)?;
    expect_element(races, 1, "job")
}

/// The log returns the worker's command, so the worker is not blocked yet when the push arrives.
pub fn push_behind_pipelined_pop(races: &mut Races, key: &str) -> Option<()> {
    let (blocking, writes) = races.world.rng.choice([
        (format!("BLPOP {key} 0"), format!("RPUSH {key} job;LPOP {key}")),
        (format!("BZPOPMIN {key} 0"), format!("ZADD {key} 1 job;DEL {key}")),
        (format!("BRPOPLPUSH {key} {key}:taken 0"), format!("RPUSH {key} job;RPUSH {key} other")),
    ])?;
    let worker = races.add_direct_client()?;
    races.stall_replicas(60_000)?;
    // A session reads a pop that arrives on its own only after the write before it has ended.
    races.world.sends_whole = true;
    races.send(worker, &format!("INCR {key}:done;{blocking}"));
    races.world.sends_whole = false;
    races.call(0, &writes)?;
    races.reply(worker, 1)?;
    expect_element(races, worker, "job")
}

/// The entry that creates the worker's consumer is still in flight when the next ones arrive.
pub fn entry_behind_new_consumer(races: &mut Races, key: &str) -> Option<()> {
    races.call(0, &format!("XGROUP CREATE {key} group $ MKSTREAM"))?;
    let thieves =
        [format!("XTRIM {key} MAXLEN 0"), format!("XREADGROUP GROUP group thief STREAMS {key} >")];
    let thief = races.world.rng.choice(thieves)?;
    races.stall_replicas(100_000)?;
    let worker = block(races, &format!("XREADGROUP GROUP group new BLOCK 0 STREAMS {key} >"))?;
    races.call(0, &format!("XADD {key} * field job;{thief}"))?;
    expect_element(races, worker, "job")
}

/// An earlier request takes the element that the worker sees, and the next push arrives before that is applied.
pub fn push_behind_vain_attempt(races: &mut Races, key: &str) -> Option<()> {
    let read = format!("STREAMS {key} >");
    let [push, take, blocking] = races.world.rng.choice([
        [format!("RPUSH {key}"), format!("LPOP {key}"), format!("BLPOP {key}:other {key} 0")],
        [format!("RPUSH {key}"), format!("BLPOP {key} 0.2"), format!("BLPOP {key} 0")],
        [format!("ZADD {key} 1"), format!("ZPOPMIN {key}"), format!("BZPOPMIN {key} 0")],
        [
            format!("XADD {key} * field"),
            format!("XREADGROUP GROUP group thief {read}"),
            format!("XREADGROUP GROUP group worker BLOCK 0 {read}"),
        ],
    ])?;
    if push.starts_with("XADD") {
        races.call(0, &format!("XGROUP CREATE {key} group $ MKSTREAM"))?;
    }
    races.call(0, &format!("{push} seen"))?;
    races.stall_replicas(100_000)?;
    races.send(1, &take);
    races.send(2, &blocking);
    races.call(0, &format!("{push} job;{take}"))?;
    expect_element(races, 1, "seen")?;
    expect_element(races, 2, "job")
}
