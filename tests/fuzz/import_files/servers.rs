//! Real servers that write the files for the tests.

use std::path::{Path, PathBuf};

use resp::Reply;
use test_support::{Access, Client, Redis, eventually, report_reduced};

/// A server with an append-only file, on a loopback port. It is killed on drop.
pub struct Server {
    redis: Redis,
    pub client: Client,
}

impl Server {
    /// Starts the installed Redis, and then each server that an environment variable names.
    pub fn each() -> impl Iterator<Item = Server> {
        let named = ["ARAKOON_REDIS_7_2", "ARAKOON_REDIS_8", "ARAKOON_VALKEY"].map(|variable| {
            let program = std::env::var_os(variable).filter(|program| !program.is_empty());
            if program.is_none() {
                report_reduced(&format!("set {variable} to the program of that server"));
            }
            program
        });
        ["redis-server".into()].into_iter().chain(named.into_iter().flatten()).map(|program| {
            let settings =
                "appendonly yes\naof-timestamp-enabled yes\nauto-aof-rewrite-percentage 0";
            let redis = Redis::start_program(program, settings, Access::default());
            Server { client: redis.connect(), redis }
        })
    }

    pub fn directory(&self) -> &Path {
        self.redis.dir()
    }

    /// Runs commands that are separated by semicolons. Only an unknown command may fail.
    pub fn run(&mut self, commands: &str) {
        let words = |line: &str| resp::split_words(line.as_bytes()).expect("balanced quotes");
        let commands: Vec<_> = commands.split(';').map(words).collect();
        for reply in self.client.pipeline(&commands).expect("the server answers") {
            let is_error =
                matches!(&reply, Reply::Error(text) if !text.contains("unknown command"));
            assert!(!is_error, "{reply:?}");
        }
    }

    /// Writes keys of all types, whose collections have about `size` elements, and a library.
    pub fn fill(&mut self, prefix: &str, size: usize) {
        let p = prefix;
        let long = "x".repeat(70);
        for n in 1..=size {
            let text = format!("{}{n}", if size > 3 { &long } else { "e" });
            self.run(&format!(
                "RPUSH {p}list {text} -{n}; SADD {p}set {text}; SADD {p}numbers {n};
                 ZADD {p}scores {n}.1e-{} {text}; HSET {p}hash {text} {n}; HSET {p}timed {text} {n};
                 HPEXPIREAT {p}timed 40000000000{:02} FIELDS 1 {text}; XADD {p}stream {n}-1 f {n}",
                n % 300,
                n / 2 % 100,
            ));
        }
        self.run(&format!(
            r##"SET {p}number -70000; SET {p}long {long} PXAT 4000000000000; SET "{p}\xff\r\n" "";
             ZADD {p}scores inf top -inf bottom 5e-324 tiny 1.7976931348623157e308 huge;
             PFADD {p}sketch a b; HSET {p}timed lasting 1; PEXPIREAT {p}hash 4000000000001;
             XADD {p}stream 99999-0 other fields "" ""; XGROUP CREATE {p}stream g 0;
             XGROUP CREATE {p}stream unread 1-1; XGROUP CREATECONSUMER {p}stream g idle;
             XREADGROUP GROUP g first COUNT 2 STREAMS {p}stream >;
             XREADGROUP GROUP g second STREAMS {p}stream >;
             XCLAIM {p}stream g first 0 3-1 RETRYCOUNT 7; XGROUP CREATE {p}empty g $ MKSTREAM;
             XADD {p}drained 7-7 f v; XDEL {p}drained 7-7;
             MULTI; SELECT 15; SET {p}far 1; INCR {p}far; SELECT 0; SET {p}near 2; EXEC;
             FUNCTION LOAD REPLACE "#!lua name=l\nredis.register_function('f', function() return 7 end)""##
        ));
    }

    /// Leaves pending entries in the stream of [`Server::fill`] that commands cannot create again.
    pub fn orphan_pending_entries(&mut self, prefix: &str) {
        self.run(&format!("XDEL {prefix}stream 2-1; XNACK {prefix}stream g FAIL IDS 1 1-1"));
    }

    /// Saves an RDB file, and returns its path.
    pub fn save(&mut self) -> PathBuf {
        self.run("SAVE");
        self.directory().join("dump.rdb")
    }

    /// Rewrites the append-only file, with a base file in the RDB format or as commands.
    pub fn rewrite(&mut self, as_rdb: bool) {
        let choice = if as_rdb { "yes" } else { "no" };
        self.run(&format!("CONFIG SET aof-use-rdb-preamble {choice}; BGREWRITEAOF"));
        eventually("the rewrite ends", || {
            let info = format!("{:?}", self.client.call(&["INFO", "persistence"]));
            let is_idle = |field| info.contains(&format!("aof_rewrite_{field}:0"));
            (is_idle("in_progress") && is_idle("scheduled")).then_some(())
        });
    }

    /// Adds small RDB files and append-only files for the fuzzer.
    pub fn write_samples(mut self, snapshots: &mut Vec<Vec<u8>>, logs: &mut Vec<Vec<u8>>) {
        let read = |path| std::fs::read(path).expect("read the server's file");
        self.run("CONFIG SET appendfsync always");
        self.fill("", 3);
        logs.push(read(self.directory().join("appendonlydir/appendonly.aof.1.incr.aof")));
        self.orphan_pending_entries("");
        for compression in ["yes", "no"] {
            self.run(&format!("CONFIG SET rdbcompression {compression}"));
            snapshots.push(read(self.save()));
            self.run(
                "FLUSHALL; CONFIG SET zset-max-listpack-entries 0 set-max-intset-entries 0
                 stream-node-max-entries 2 list-max-listpack-size 2 list-compress-depth 1",
            );
            self.fill("", 5);
        }
        self.run("CONFIG SET rdbcompression yes");
        snapshots.push(read(self.save()));
    }
}
