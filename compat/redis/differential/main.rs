//! Sends random commands over sockets to a three-node cluster and to a real Redis, and compares
//! every reply.
//!
//! Two connections to each server take turns, so that WATCH can fail. They send pipelines of up to
//! 16 commands with MULTI and EXEC at random positions, and half of the rounds use RESP3. A round
//! starts on empty servers, and its seed determines all of its commands. `compat/redis/differential/run
//! --help` explains longer runs. `redis-server` 7.0 or newer must be in the path.
//!
//! The comparison ignores only the differences that `docs/reference/compatibility.md` lists, the order of
//! KEYS and SCAN, and a few seconds in remaining TTLs.

mod acl;

use std::io;
use std::time::{Duration, Instant};

use bytes::Bytes;
use resp::Reply;
use test_support::differential::{comparison::Comparison, random};
use test_support::{Access, Client, Cluster, Redis, text};

/// The number of commands in one round, which starts on empty servers with its own seed.
const ROUND: u64 = 1000;
/// The maximum number of commands in one pipeline.
const PIPELINE_MAX: usize = 16;
/// The maximum number of attempts at one seed. An attempt fails if the master changes.
const ATTEMPTS: usize = 5;
/// The number of recent commands that are printed when replies differ.
const SHOWN: usize = 60;
const PIPELINE_TIMEOUT: Duration = Duration::from_secs(20);

fn words(line: &str) -> Vec<Bytes> {
    line.split(' ').map(|word| Bytes::copy_from_slice(word.as_bytes())).collect()
}

/// One logical client, with a connection to each server.
struct ClientPair {
    theirs: Client,
    ours: Client,
    comparison: Comparison,
    watches: bool,
}

impl ClientPair {
    fn open(redis: &str, cluster: &str) -> io::Result<ClientPair> {
        let (theirs, ours) = (
            Client::connect(redis, PIPELINE_TIMEOUT)?,
            Client::connect(cluster, PIPELINE_TIMEOUT)?,
        );
        Ok(ClientPair { theirs, ours, comparison: Comparison::default(), watches: false })
    }

    fn same(&mut self, args: &[Bytes], theirs: &Reply, ours: &Reply) -> bool {
        match (args[0].to_ascii_lowercase().as_slice(), theirs) {
            (b"watch", Reply::Simple(_)) => self.watches = true,
            (b"exec" | b"discard", _) if args.len() == 1 => self.watches = false,
            _ => (),
        }
        self.comparison.same(args, theirs, ours)
    }
}

/// Returns a random command, or two commands that must be sent together.
fn random_commands(random: &mut fastrand::Rng, anyone_watches: bool) -> Vec<Vec<Bytes>> {
    let extra = [
        "dbsize",
        "ttl a",
        "pttl b",
        "ttl c",
        "scan 0 count 1000",
        "scan 0 COUNT 500 match a*",
        "SCAN 0 match [abc] count 1000",
        "scan 0 count 1000 type string",
        "scan x",
        "scan 0 count 0",
        "scan 0 count 100 type list",
        "pexpire b 1 lt x",
        "randomkey x",
        "multi x",
        "dump nosuch",
        "object freq",
        "wait x 0",
        "time x",
        "unwatch x",
        "echo",
        "swapdb 0 x",
        "blpop k l 0.001",
        "brpop m 0.001",
        "blmove k l left right 0.001",
        "bzpopmin m n 0.001",
        "blmpop 0.001 2 k l right",
        "blpop k -1",
        "blpop k x",
    ];
    let args = match random.usize(..30) {
        0 => words(extra[random.usize(..extra.len())]),
        _ => random::random_command(random),
    };
    match args[0].to_ascii_lowercase().as_slice() {
        // Avoid SWAPDB while a key is watched. After two swaps Arakoon sees the watched key as
        // unchanged, whereas Redis aborts the transaction.
        b"swapdb" if anyone_watches => vec![words("ping")],
        // A watched key that is created and deleted again counts as unchanged in Arakoon but as
        // changed in Redis. Watch only existing keys.
        b"watch" if args.len() > 1 => {
            let mut set = vec![Bytes::from("mset")];
            args[1..].iter().for_each(|key| set.extend([key.clone(), Bytes::from("w")]));
            vec![set, args]
        }
        _ => vec![args],
    }
}

/// Returns whether a reply reports that the node is unavailable or no longer the master.
fn is_cluster_error(reply: &Reply) -> bool {
    match reply {
        Reply::Error(text) => {
            let word = text.split(' ').next().unwrap_or_default();
            ["MOVED", "CLUSTERDOWN", "TRYAGAIN", "UNCERTAIN", "LOADING"].contains(&word)
        }
        _ => false,
    }
}

/// Runs one round, and returns the number of commands sent. Fails if the master changed.
fn round(seed: u64, commands: u64, redis: &str, cluster: &str) -> io::Result<u64> {
    let mut random = fastrand::Rng::with_seed(seed);
    let mut clients = [ClientPair::open(redis, cluster)?, ClientPair::open(redis, cluster)?];
    for client in &mut clients {
        let first = [words("flushall")];
        client.theirs.pipeline(&first)?;
        client.ours.pipeline(&first)?;
        if seed % 2 == 1 {
            client.theirs.pipeline(&[words("hello 3")])?;
            client.ours.pipeline(&[words("hello 3")])?;
        }
    }
    let mut history: Vec<String> = Vec::new();
    let mut sent = 0;
    while sent < commands {
        let client_number = usize::from(random.u8(..3) == 0);
        let (mut pipeline, mut watches_soon) = (Vec::new(), false);
        let most = if random.bool() { 1 } else { random.usize(1..=PIPELINE_MAX) };
        while pipeline.len() < most {
            let anyone_watches = clients.iter().any(|client| client.watches);
            let more = random_commands(&mut random, anyone_watches || watches_soon);
            watches_soon |= more.len() > 1;
            pipeline.extend(more);
        }
        sent += pipeline.len() as u64;
        let client = &mut clients[client_number];
        client.theirs.set_timeout(PIPELINE_TIMEOUT);
        let theirs = client.theirs.pipeline(&pipeline).expect("Redis replies");
        client.ours.set_timeout(PIPELINE_TIMEOUT);
        let ours = client.ours.pipeline(&pipeline)?;
        if ours.iter().any(is_cluster_error) {
            return Err(io::Error::other("the master changed"));
        }
        for (args, (theirs, ours)) in pipeline.iter().zip(theirs.iter().zip(&ours)) {
            let shown: Vec<String> =
                args.iter().map(|arg| format!("\"{}\"", arg.escape_ascii())).collect();
            history.push(format!("{client_number}: {}  ->  {}", shown.join(" "), text::of(theirs)));
            assert!(
                client.same(args, theirs, ours),
                "seed {seed}, after\n{}\nRedis:   {}\nArakoon: {}",
                history[history.len().saturating_sub(SHOWN)..].join("\n"),
                text::of(theirs),
                text::of(ours),
            );
        }
    }
    Ok(sent)
}

#[test]
fn replies_of_a_cluster_match_redis() {
    let number = |name: &str, otherwise: u64| {
        std::env::var(name).ok().and_then(|text| text.parse().ok()).unwrap_or(otherwise)
    };
    let commands = number("DIFFERENTIAL_COMMANDS", 10_000);
    let first_seed = number("DIFFERENTIAL_SEED", 0);
    let redis = Redis::start_program("redis-server", "", Access::default());
    let cluster = Cluster::start();
    let (started, mut sent, mut seed) = (Instant::now(), 0, first_seed);
    while sent < commands {
        let mut lost = 0;
        sent += loop {
            let master = cluster.master();
            let count = ROUND.min(commands - sent);
            match round(seed, count, &redis.address(), cluster.address(master)) {
                Ok(sent) => break sent,
                Err(error) => {
                    lost += 1;
                    assert!(lost < ATTEMPTS, "seed {seed} failed on every attempt: {error}");
                }
            }
        };
        seed += 1;
    }
    let seconds = started.elapsed().as_secs_f64();
    println!("{sent} commands, seeds {first_seed} to {}, {seconds:.0} s: all the same", seed - 1);
}
