//! A scenario of its own, in which clients fill a bounded cache under faults.
//!
//! A node's count must match its rows. It may exceed the limit only by little more than one command
//! adds, and not at all once the writes end. A key without a TTL must outlast a volatile policy.
//! With LRU, a lock that was just taken must outlast a short command that adds much.

use arakoon::keyspace::{Meta, verify};
use bytes::BytesMut;
use resp::{Reply, encode_request};

use crate::link::Link;
use crate::plan::Plan;
use crate::runner::run_seeds;
use crate::world::World;

const LIMIT_BYTES: u64 = 24_000;
/// The size of the value that a short command creates.
const LARGE_BYTES: u64 = 8_000;
/// The most that a node may hold. Besides the large value, it allows for the tolerance, and for one
/// other command of each entry that is in flight.
const USED_BYTES_MAX: u64 = LIMIT_BYTES + LARGE_BYTES + 5_000;
/// The number of names for the strings of one connection, and for its lists.
const NAMES: u8 = 96;
/// The most pipelines after which a lock is still far from being the least recently used key.
const LATER_PIPELINES_MAX: u64 = 2;
const POLICIES: [&str; 5] =
    ["volatile-random", "allkeys-lru", "volatile-lru", "allkeys-lfu", "volatile-ttl"];
const POLL_US: u64 = 10_000;
const TIMEOUT_US: u64 = 1_000_000;
/// The number of writes before and after the PERSIST of a pipeline.
const WRITES: usize = 4;

/// A connection with one pipeline in flight.
struct Actor {
    link: Link,
    requests: usize,
    until_us: u64,
    /// The number of the pipeline among those of all clients.
    pipeline: u64,
}

/// Returns the parameters of the run `seed` of this scenario.
pub fn plan(seed: u64) -> Plan {
    Plan { retries: false, evicts: true, faults_us: 5_000_000, ..crate::exactly_once::plan(seed) }
}

impl World {
    /// Runs the clients while the faults last, and for a while afterwards.
    pub fn run_eviction(&mut self) {
        let policy = POLICIES[self.plan.seed as usize % POLICIES.len()];
        let (mut actors, mut pipelines) = ([None, None, None], 0);
        while self.violation.is_none() && self.now_us < self.plan.faults_us + TIMEOUT_US {
            if self.now_us >= self.plan.faults_us && !self.healed {
                self.heal();
            }
            self.run_until(self.now_us + POLL_US);
            for actor in &mut actors {
                *actor = self.poll_cache_client(actor.take(), policy, &mut pipelines);
            }
            let node = self.rng.usize(..self.machines.len());
            self.check_limit(node, USED_BYTES_MAX);
        }
        actors.into_iter().flatten().for_each(|it| self.close_by_client(it.link.connection));
        if self.violation.is_none() {
            self.await_convergence();
        }
        if self.violation.is_none() {
            self.run_until(self.now_us + TIMEOUT_US);
            (0..self.machines.len()).for_each(|node| self.check_limit(node, LIMIT_BYTES));
        }
        if self.violation.is_none() {
            self.check_final_state();
        }
    }

    /// Returns the client's next state, which is `None` while it has no connection.
    fn poll_cache_client(
        &mut self,
        actor: Option<Actor>,
        policy: &str,
        pipelines: &mut u64,
    ) -> Option<Actor> {
        let Some(mut actor) = actor else {
            let link = Link::new(self.connect(None, self.master()?));
            return Some(self.send_to_cache(link, policy, pipelines));
        };
        let connection = &self.connections[actor.link.connection];
        actor.link.decode(connection.received());
        let is_waiting = connection.open && self.now_us < actor.until_us;
        let replies = &actor.link.replies;
        if replies.len() < actor.requests && is_waiting {
            return Some(actor);
        }
        // After an error, a write may still be on its way. The next connection has other keys.
        if replies.len() < actor.requests || replies.iter().any(|it| matches!(it, Reply::Error(_)))
        {
            self.close_by_client(actor.link.connection);
            return None;
        }
        match (&replies[2 * WRITES + 1], &replies[actor.requests - 3]) {
            (Reply::Integer(1), Reply::Integer(0)) if policy.starts_with("volatile") => {
                self.violate("eviction", format!("{policy} has evicted a key without a TTL"));
            }
            (Reply::Integer(1), _) => self.tally("key persisted"),
            _ => self.tally("key missing"),
        }
        if policy.ends_with("lru") && *pipelines <= actor.pipeline + LATER_PIPELINES_MAX {
            match replies[actor.requests - 2] {
                Reply::Integer(1) => self.tally("lock held"),
                _ => self.violate("eviction", format!("{policy} has evicted a new lock")),
            }
        }
        actor.link.replies.clear();
        Some(self.send_to_cache(actor.link, policy, pipelines))
    }

    fn send_to_cache(&mut self, link: Link, policy: &str, pipelines: &mut u64) -> Actor {
        let persisted = format!("s{}:{}", link.connection, self.rng.u8(..NAMES));
        let lock = format!("lock{}", link.connection);
        let mut lines = self.cache_writes(link.connection, &persisted);
        lines.extend([format!("SET {lock} owner EX 60"), format!("PERSIST {persisted}")]);
        match self.rng.u8(..16) {
            0 => lines.extend([format!("SETRANGE large {LARGE_BYTES} x"), "DEL large".to_owned()]),
            1 => lines.extend([
                "DEL trimmed".to_owned(),
                format!("RPUSH trimmed{}{}", " a".repeat(20), format!(" {:0100}", 0).repeat(24)),
                "LTRIM trimmed 20 43".to_owned(),
                "EXPIRE trimmed 999".to_owned(),
            ]),
            _ => {}
        }
        lines.extend(self.cache_writes(link.connection, &persisted));
        lines.extend([format!("DEL {persisted}"), format!("DEL {lock}")]);
        // The first call finds keys that were written without a limit.
        lines.push(format!("CONFIG SET maxmemory {LIMIT_BYTES} maxmemory-policy {policy}"));
        let mut bytes = BytesMut::new();
        for line in &lines {
            encode_request(&line.split(' ').collect::<Vec<_>>(), &mut bytes);
        }
        self.send_to_server(link.connection, bytes.freeze());
        *pipelines += 1;
        Actor {
            link,
            requests: lines.len(),
            until_us: self.now_us + TIMEOUT_US,
            pipeline: *pipelines,
        }
    }

    /// Returns two commands for each of [`WRITES`] keys. They give the key `persisted` no TTL.
    fn cache_writes(&mut self, connection: usize, persisted: &str) -> Vec<String> {
        let write = |_| {
            let name = format!("{connection}:{}", self.rng.u8(..NAMES));
            let value = "v".repeat(self.rng.usize(1..100));
            match self.rng.u8(..4) {
                0 => [format!("RPUSH l{name} {value}"), format!("EXPIRE l{name} 999")],
                _ if persisted[1..] == name => [format!("GET s{name}"), "PING".to_owned()],
                _ => [format!("GET s{name}"), format!("SET s{name} {value} EX 999")],
            }
        };
        (0..WRITES).flat_map(write).collect()
    }

    fn check_limit(&mut self, node: usize, bytes_max: u64) {
        let Some(process) = &self.machines[node].process else { return };
        let rows = process.store.read();
        // A node notices by itself that its store is damaged.
        let Ok(meta) = Meta::read(&rows) else { return };
        let miscount =
            verify(&rows).err().map(|it| it.to_string()).filter(|it| it.contains("counts"));
        drop(rows);
        let used = meta.used_bytes();
        if let Some(what) = miscount {
            self.violate("eviction", format!("n{}: {what}", node + 1));
        } else if used > bytes_max && meta.evictable_keys() > 0 {
            self.violate("eviction", format!("n{} holds {used} bytes", node + 1));
        } else if used > LIMIT_BYTES * 9 / 10 {
            self.tally("cache full");
        }
    }
}

#[test]
fn a_cache_follows_its_policy_and_returns_to_its_limit() {
    let Some(counts) = run_seeds(5, plan) else { return };
    for what in ["cache full", "key persisted", "key missing", "lock held"] {
        assert!(counts.get(what).is_some_and(|count| *count >= 50), "{what}: {counts:?}");
    }
}
