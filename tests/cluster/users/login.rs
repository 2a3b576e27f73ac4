//! What a client can do before it logs in, and what its rules allow afterwards.

use test_support::{Cluster, text};

use super::{await_reply, expect, log_in, start};
use crate::wire::Wire;

#[test]
fn a_password_holds_on_every_node_and_spares_open_connections() {
    let cluster = Cluster::start_with("replica_reads = \"consistent\"");
    let mut admin = Wire::to_master(&cluster);
    cluster.wait_until_healthy();
    // These connections are accepted before the password is set, but send nothing until then.
    let mut silent: Vec<Wire> = (0..3).map(|member| Wire::connect(&cluster, member)).collect();
    // A login outlasts the change only once it is confirmed. That takes a replica a round trip to
    // the master, which ends before that of a read on a later connection.
    for member in 0..3 {
        await_reply(&mut Wire::connect(&cluster, member), "EXISTS ready", ":1");
    }
    expect(&mut admin, "CONFIG SET requirepass default-secret; SET k v", "+OK; +OK");

    for (member, silent) in silent.iter_mut().enumerate() {
        let mut stranger = Wire::connect(&cluster, member);
        await_reply(&mut stranger, "RESET; PING", "-NOAUTH");
        // The replies reveal neither data nor the addresses of the nodes.
        for command in [
            "GET k",
            "SET k w",
            "INFO",
            "ROLE",
            "HELLO 3",
            "READONLY",
            "CLUSTER SLOTS",
            "CLUSTER NODES",
            "SENTINEL MASTERS",
            "SENTINEL GET-MASTER-ADDR-BY-NAME mymaster",
            "AK.MASTER",
            "SUBSCRIBE +switch-master",
            "PUBLISH news x",
            "MONITOR",
            "MULTI",
            "EVAL \"return 1\" 0",
            "ACL WHOAMI",
        ] {
            expect(&mut stranger, command, "-NOAUTH");
        }
        expect(&mut stranger, "AUTH wrong; PING", "-WRONGPASS; -NOAUTH");
        expect(&mut stranger, "AUTH default-secret; READONLY", "+OK; +OK");
        await_reply(&mut stranger, "GET k", "\"v\"");
        expect(&mut stranger, "RESET; PING", "+RESET; -NOAUTH");
        expect(silent, "ACL WHOAMI", "\"default\"");
    }

    expect(&mut admin, "CONFIG SET requirepass \"\"", "+OK");
    expect(&mut admin.another(&cluster), "GET k", "\"v\"");
}

#[test]
fn rules_hold_in_pipelines_transactions_and_scripts_and_on_replicas() {
    let (cluster, mut admin) = start();
    expect(&mut admin, "MSET app:a 1 secret 2", "+OK");
    let mut app = log_in(&cluster, cluster.master(), "app");

    expect(&mut app, "GET app:a; GET secret; GET app:a", "\"1\"; -NOPERM; \"1\"");
    expect(&mut app, "SET app:b 1; SET secret 1; SET app:c 1", "+OK; -NOPERM; +OK");
    // These writes would change nothing, so they would be answered without the log.
    expect(&mut app, "SETNX secret 1; DEL missing", "-NOPERM; -NOPERM");
    expect(&mut app, "PUBLISH news:a x; PUBLISH other x; PUBLISH news:b x", ":0; -NOPERM; :0");
    expect(&mut app, "MULTI; GET secret; EXEC", "+OK; -NOPERM; -EXECABORT");
    expect(&mut app, "WATCH secret; MULTI; SET app:a 9; EXEC", "-NOPERM; +OK; +QUEUED; -EXECABORT");
    expect(&mut app, "AK.PREFIX s; AK.DELPREFIX s", "-NOPERM; -NOPERM");

    let read = "EVAL \"return redis.call('get', 'secret')\" 0";
    let write = "EVAL \"redis.call('set', 'app:d', 1) return redis.call('del', 'secret')\" 0";
    let library = "#!lua name=lib\\nredis.register_function('peek', \
                   function() return redis.call('get', 'secret') end)";
    expect(&mut admin, &format!("FUNCTION LOAD \"{library}\""), "\"lib\"");
    for script in [read, write, "FCALL peek 0", &read.replace("EVAL", "EVAL_RO")] {
        expect(&mut app, script, "-ERR ACL failure in script");
        let transaction = format!("MULTI; {script}; EXEC");
        expect(&mut app, &transaction, "+OK; +QUEUED; [-ERR ACL failure in script");
    }
    expect(&mut admin, "MGET app:a secret", "[\"1\", \"2\"]");
    let log = text::of(&admin.ask("ACL LOG 1"));
    assert!(log.contains("\"context\", \"lua\", \"object\", \"secret\", \"username\", \"app\""));

    let mut stale = log_in(&cluster, cluster.replica(), "app");
    expect(&mut stale, "GET secret; GET app:a; READONLY", "-NOPERM; -MOVED; +OK");
    await_reply(&mut stale, "GET app:a", "\"1\"");
    expect(&mut stale, &format!("GET secret; {read}"), "-NOPERM; -ERR ACL failure in script");
}

#[test]
fn a_pipelined_change_applies_to_exactly_the_commands_after_it() {
    let (cluster, mut admin) = start();
    expect(
        &mut admin,
        "SET a 1; ACL SETUSER admin -set -get; SET a 2; GET a; ACL SETUSER admin +@all; GET a",
        "+OK; +OK; -NOPERM; -NOPERM; +OK; \"1\"",
    );
    expect(
        &mut admin.another(&cluster),
        "SET a 2; AUTH admin admin-secret; SET a 3; GET a; AUTH app app-secret; GET a; SET a 4",
        "-NOPERM; +OK; +OK; \"3\"; +OK; -NOPERM; -NOPERM",
    );
    expect(&mut admin, "ACL SETUSER new on >p +@all; AUTH new p; ACL WHOAMI", "+OK; +OK; \"new\"");
}
