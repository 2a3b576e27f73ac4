//! OBJECT IDLETIME and OBJECT FREQ, which the master answers from its record of use.

use resp::Reply;
use test_support::{Cluster, eventually};

use crate::wire::Wire;

fn idle_seconds(wire: &mut Wire, commands: &str) -> i64 {
    match wire.ask(commands) {
        Reply::Integer(seconds) => seconds,
        other => panic!("{commands}: {other:?}"),
    }
}

#[test]
fn an_unused_key_becomes_idle_and_a_used_one_does_not_even_after_a_failover() {
    const IN_A_WRITE: &str =
        "EVAL \"redis.call('incr', 'n') return redis.call('object', 'idletime', 'unused')\" 0";
    let mut cluster = Cluster::start();
    Wire::to_master(&cluster).ask("MSET read 1 scripted 1 unused 1");
    for _ in 0..2 {
        let mut wire = Wire::to_master(&cluster);
        // A new master has not seen the reads.
        assert!(idle_seconds(&mut wire, "OBJECT IDLETIME read") < 4);
        eventually("the unused key is idle", || {
            wire.ask("GET read; EVAL \"return redis.call('get', 'scripted')\" 0");
            (idle_seconds(&mut wire, "OBJECT IDLETIME unused") >= 4).then_some(())
        });
        assert!(idle_seconds(&mut wire, IN_A_WRITE) >= 4);
        for commands in [
            "GET read; OBJECT IDLETIME read",
            "OBJECT IDLETIME scripted",
            "COPY read copy DB 1 REPLACE; SELECT 1; OBJECT IDLETIME copy",
            "MULTI; SELECT 0; SET new 1; EXEC; OBJECT IDLETIME new",
        ] {
            assert!(idle_seconds(&mut wire, commands) < 4, "{commands}");
        }
        cluster.kill(cluster.master());
    }
}

#[test]
fn reads_on_a_replica_and_a_move_that_has_waited_count_as_use() {
    let cluster = Cluster::start();
    let mut wire = Wire::to_master(&cluster);
    let (mut replica, mut waiter) =
        (Wire::connect(&cluster, cluster.replica()), wire.another(&cluster));
    waiter.send("BLMOVE source target LEFT LEFT 0");
    wire.await_info("blocked_clients", 1);
    wire.ask("MSET read 1 scripted 1 unused 1");
    eventually("only the unused key is idle", || {
        replica.ask("READONLY; GET read; EVAL_RO \"return redis.call('get', 'scripted')\" 0");
        let idle = ["unused", "read", "scripted"]
            .map(|key| idle_seconds(&mut wire, &format!("OBJECT IDLETIME {key}")));
        (idle[0] >= 4 && idle[1..] == [0, 0]).then_some(())
    });
    wire.ask("RPUSH source x");
    assert_eq!(waiter.reply(), Reply::bulk("x"));
    assert!(idle_seconds(&mut wire, "OBJECT IDLETIME target") < 4);
    wire.ask("CONFIG SET maxmemory-policy allkeys-lfu");
    assert!(matches!(wire.ask("OBJECT FREQ read"), Reply::Integer(10..)));
}

#[test]
fn redis_cli_finds_the_hot_key() {
    let cluster = Cluster::single_node();
    let mut wire = Wire::to_master(&cluster);
    assert_eq!(wire.ask("CONFIG SET maxmemory-policy allkeys-lfu; MSET a 1 hot 1 z 1"), Reply::OK);
    wire.ask(&["GET hot"; 2000].join("; "));
    let output = cluster.redis_cli(0, &["--hotkeys"]);
    let hottest = output.lines().find(|line| line.starts_with("hot key found"));
    assert!(
        hottest.is_some_and(|line| line.ends_with("hot") || line.ends_with("\"hot\"")),
        "{output}"
    );
}

/// Returns a connection to a node whose keys `0` to `count` have been unused for some seconds.
fn with_idle_keys(cluster: &Cluster, count: usize) -> Wire {
    let mut wire = Wire::to_master(cluster);
    wire.ask(&format!("EVAL \"for n = 0, {count} do redis.call('set', n, 1) end\" 0"));
    eventually("the keys are idle", || {
        (idle_seconds(&mut wire, "OBJECT IDLETIME 0") >= 3).then_some(())
    });
    wire
}

#[test]
fn a_script_that_uses_a_key_afterwards_still_learns_its_idle_time() {
    let cluster = Cluster::single_node();
    let mut wire = with_idle_keys(&cluster, 3);
    for (key, command) in ["get", "incr", "del"].into_iter().enumerate() {
        let script = format!(
            "local idle = redis.call('object', 'idletime', {key}) redis.call('{command}', {key}) return idle"
        );
        assert!(idle_seconds(&mut wire, &format!("EVAL \"{script}\" 0")) >= 3, "{command}");
    }
    let [used, unused] =
        [0, 3].map(|key| idle_seconds(&mut wire, &format!("OBJECT IDLETIME {key}")));
    assert!(used < unused, "the attempt that has the answer uses the key");
}

#[test]
fn a_script_deletes_keys_for_as_long_as_they_are_idle() {
    const SCRIPT: &str = "local n = 0 while (redis.call('object', 'idletime', n) or 0) > 1 do redis.call('del', n) n = n + 1 end return n";
    let cluster = Cluster::single_node();
    let mut wire = with_idle_keys(&cluster, 24);
    assert_eq!(wire.ask(&format!("EVAL \"{SCRIPT}\" 0")), Reply::Integer(25));
}
