//! The keys of a source, and a writer that keeps changing them.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

use resp::Reply;
use test_support::{Client, eventually};

use super::Redis;

/// The commands that create one key of each kind. `#` stands for the key's number.
const KEYS: [&str; 10] = [
    "SET string:# value-#",
    "SET counter:# #",
    "SET lease:# # EX 36000",
    "RPUSH list:# a # c",
    "SADD set:# 1 2 #",
    "ZADD zset:# 1.5 a # b -inf c",
    "HSET hash:# name n# count #;EXPIRE hash:# 36000",
    "XADD stream:# 1-# n #;XGROUP CREATE stream:# g 0",
    "PFADD visitors:# a b #",
    "SELECT 3;GEOADD places:# 13.4 52.5 p#;SELECT 0",
];

/// The writer's commands. Most change the result if they are applied twice or not at all.
const WRITES: [&str; 16] = [
    "APPEND string:# +",
    "INCRBY counter:# 3",
    "RPUSH list:# x#;LPOP list:#",
    "SADD set:# m#;SPOP set:#",
    "ZINCRBY zset:# 0.1 a",
    "HINCRBY hash:# count 1;HINCRBYFLOAT hash:# sum 0.25",
    "XADD stream:# MAXLEN ~ 5 * n #;XREADGROUP GROUP g c COUNT 1 STREAMS stream:# >",
    "SET short:# v PX 50",
    // The copy must keep a key whose first deadline passes before the renewal is applied.
    "SET renewed:# v PX 50;PEXPIRE renewed:# 36000000",
    "MULTI;INCR total;SELECT 3;INCR total;SELECT 0;LPUSH log #;LTRIM log 0 99;EXEC",
    "EVAL redis.call('INCR',KEYS[1])redis.call('SADD',KEYS[2],redis.call('TIME')[2]) 2 calls set:#",
    "SET old:# v;RENAME old:# new:#",
    "COPY list:# copy:# DB 5 REPLACE",
    "DEL lease:#",
    "PUBLISH news #",
    "SETBIT bits # 1",
];

/// Fills the source with about `keys` keys of all types, a large hash and a function.
pub fn fill(source: &Redis, keys: usize) {
    let mut client = source.connect();
    let numbers: Vec<usize> = (0..keys / KEYS.len()).collect();
    for chunk in numbers.chunks(100) {
        let large = ["HSET large field:# #"];
        let lines = chunk.iter().flat_map(|&it| KEYS.iter().chain(&large).map(move |l| (*l, it)));
        send(&mut client, lines);
    }
    let library = "#!lua name=lib\nredis.register_function('one', function() return 1 end)";
    assert_eq!(source.call(&["FUNCTION", "LOAD", library]), Reply::bulk("lib"));
}

fn send<'a>(client: &mut Client, lines: impl Iterator<Item = (&'a str, usize)>) {
    let lines: Vec<String> = lines.map(|(line, it)| line.replace('#', &it.to_string())).collect();
    let commands = lines.iter().flat_map(|line| line.split(';'));
    let commands: Vec<Vec<&str>> = commands.map(|command| command.split(' ').collect()).collect();
    client.set_timeout(Duration::from_secs(60));
    let replies = client.pipeline(&commands).expect("the source replies");
    let error = replies.iter().find(|reply| matches!(reply, Reply::Error(_)));
    assert_eq!(error, None);
}

/// A thread that writes to a source that [`fill`] has filled.
pub struct Writer {
    is_stopped: Arc<AtomicBool>,
    rounds: Arc<AtomicU64>,
    thread: JoinHandle<()>,
}

impl Writer {
    pub fn start(source: &Redis, keys: usize) -> Writer {
        let (is_stopped, rounds) = (Arc::<AtomicBool>::default(), Arc::<AtomicU64>::default());
        let (stopped, done, mut client) = (is_stopped.clone(), rounds.clone(), source.connect());
        // The rate grows with the keys, from 400 lines a second for an unoptimized build to 10,000.
        let lines = (keys / 10_000).clamp(4, 100);
        let thread = std::thread::spawn(move || {
            let mut random = fastrand::Rng::with_seed(keys as u64);
            while !stopped.load(Ordering::Relaxed) {
                let mut line =
                    |_| (WRITES[random.usize(..WRITES.len())], random.usize(..keys / KEYS.len()));
                send(&mut client, (0..lines).map(&mut line));
                done.fetch_add(1, Ordering::Relaxed);
                std::thread::sleep(Duration::from_millis(10));
            }
        });
        Writer { is_stopped, rounds, thread }
    }

    /// Waits until the writer has made some more writes.
    pub fn wait_for_writes(&self) {
        let goal = self.rounds.load(Ordering::Relaxed) + 20;
        eventually("the writer writes", || {
            (self.rounds.load(Ordering::Relaxed) >= goal).then_some(())
        });
    }

    /// Stops the writer, and waits until the source has deleted the keys with a short lifetime.
    pub fn stop(self, source: &Redis) {
        self.is_stopped.store(true, Ordering::Relaxed);
        self.thread.join().expect("no write fails");
        // Looking at an expired key deletes it.
        let look = "local n = 0 for i = 0, ARGV[1] do n = n + redis.call('EXISTS', 'short:' .. i) \
                    end return n";
        let Reply::Integer(keys) = source.run("HLEN large") else { panic!("not a number") };
        eventually("the short lifetimes have ended", || {
            (source.call(&["EVAL", look, "0", &keys.to_string()]) == Reply::Integer(0))
                .then_some(())
        });
    }
}
