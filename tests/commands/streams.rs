//! Streams with large backlogs, and stream behaviour that depends on the cluster version.

use resp::Reply;

use crate::support::client::{Client, is_error};

fn items(reply: &Reply) -> &[Reply] {
    match reply {
        Reply::Array(items) => items,
        Reply::NullArray => &[],
        other => panic!("{other:?} is not an array"),
    }
}

/// Returns the number of entries of each stream in a reply of XREADGROUP.
fn lengths(reply: &Reply) -> Vec<usize> {
    items(reply).iter().map(|stream| items(&items(stream)[1]).len()).collect()
}

/// Creates a stream with the group `g`, and adds `entries` entries of `bytes` bytes each, with ids
/// counting from 1.
fn backlog(client: &mut Client, key: &str, entries: usize, bytes: usize) {
    assert_eq!(client.run(&format!("XGROUP CREATE {key} g 0 MKSTREAM")), Reply::OK);
    for id in 1..=entries {
        client.run_with(&format!("XADD {key} {id} f"), &[vec![b'x'; bytes]]);
    }
}

fn pending(client: &mut Client, key: &str) -> Reply {
    items(&client.run(&format!("XPENDING {key} g")))[0].clone()
}

#[test]
fn a_backlog_above_64_mib_is_delivered_in_parts() {
    let mut client = Client::new();
    backlog(&mut client, "a", 20, 4 << 20);
    backlog(&mut client, "b", 3, 4 << 20);
    let new = "XREADGROUP GROUP g one STREAMS a b > >";
    client.node.set_version(1);
    assert!(is_error(&client.run(new), "too much for one command"));
    client.node.set_version(2);
    assert_eq!(lengths(&client.run(new)), [16, 1]);
    assert_eq!([pending(&mut client, "a"), pending(&mut client, "b")], [16, 1].map(Reply::Integer));
    assert_eq!(lengths(&client.run(new)), [4, 2]);
    assert_eq!(client.run(new), Reply::NullArray);

    assert_eq!(lengths(&client.run("XREADGROUP GROUP g one STREAMS a b 0 0")), [16, 1]);
    assert_eq!(lengths(&client.run("XREADGROUP GROUP g one STREAMS a b 16 1")), [4, 2]);

    let claimed = client.run("XAUTOCLAIM a g two 0 0");
    assert_eq!((&items(&claimed)[0], items(&items(&claimed)[1]).len()), (&Reply::bulk("17-0"), 16));
    let ids: Vec<String> = (1..=20).map(|id| id.to_string()).collect();
    assert_eq!(items(&client.run_with("XCLAIM a g three 0", &ids)).len(), 16);
    assert_eq!(client.run("XGROUP DELCONSUMER a g three"), Reply::Integer(16));
    assert_eq!(client.run("XGROUP DELCONSUMER a g one"), Reply::Integer(4));
    client.verify();
}

#[test]
fn streams_beyond_128_mib_wait_for_the_next_read() {
    let mut client = Client::new();
    let keys: Vec<String> = (0..10).map(|key| format!("s{key}")).collect();
    keys.iter().for_each(|key| backlog(&mut client, key, 1, 15 << 20));
    let read = format!("XREADGROUP GROUP g one STREAMS {}{}", keys.join(" "), " >".repeat(10));
    assert_eq!(lengths(&client.run(&read)), [1; 9]);
    assert_eq!(pending(&mut client, "s9"), Reply::Integer(0));
    assert_eq!(lengths(&client.run(&read)), [1]);
}

#[test]
fn a_long_history_is_read_to_its_end_or_its_count() {
    let mut client = Client::new();
    backlog(&mut client, "a", 2500, 1);
    assert_eq!(lengths(&client.run("XREADGROUP GROUP g one STREAMS a >")), [2500]);
    for (count, expected) in [(0, 2500), (1024, 1024), (1025, 1025), (2048, 2048), (2501, 2500)] {
        let history = client.run(&format!("XREADGROUP GROUP g one COUNT {count} STREAMS a 0"));
        let entries = items(&items(&items(&history)[0])[1]);
        assert_eq!(entries.len(), expected);
        assert_eq!(items(&entries[expected - 1])[0], Reply::bulk(format!("{expected}-0")));
    }
    // When XGROUP SETID causes pending entries to be delivered again, they move to the new
    // consumer.
    client.run("XGROUP SETID a g 1000");
    assert_eq!(lengths(&client.run("XREADGROUP GROUP g two STREAMS a >")), [1500]);
    let Reply::Bulk(payload) = client.run("DUMP a") else { panic!("no payload") };
    assert_eq!(client.run_with("RESTORE b 0", &[payload]), Reply::OK);
    assert_eq!(lengths(&client.run("XREADGROUP GROUP g one STREAMS a b 0 0")), [1000, 1000]);
    client.verify();
}

#[test]
fn xtrim_acked_skips_any_number_of_pending_entries() {
    let mut client = Client::new();
    backlog(&mut client, "a", 25_000, 1);
    client.run("XREADGROUP GROUP g one STREAMS a >");
    let acknowledged: Vec<String> = (24_001..=25_000).step_by(2).map(|id| id.to_string()).collect();
    assert_eq!(client.run_with("XACK a g", &acknowledged), Reply::Integer(500));
    assert_eq!(client.run("XTRIM a MAXLEN 0 ACKED"), Reply::Integer(500));
    assert_eq!(client.run("XTRIM a MAXLEN 100 DELREF"), Reply::Integer(24_400));
    assert_eq!(pending(&mut client, "a"), Reply::Integer(100));
    client.verify();
}

/// The expected counts are those of Redis 8.8.
#[test]
fn approximate_trimming_removes_the_nodes_that_redis_would() {
    let mut client = Client::new();
    for (bytes, expected) in [(1, 400), (100, 468), (1000, 492), (5000, 495)] {
        let key = format!("s{bytes}");
        backlog(&mut client, &key, 500, bytes);
        assert_eq!(client.run(&format!("XTRIM {key} MAXLEN ~ 5")), Reply::Integer(expected));
    }
    client.node.set_version(1);
    backlog(&mut client, "old", 500, 5000);
    assert_eq!(client.run("XTRIM old MAXLEN ~ 5"), Reply::Integer(400));
}

#[test]
fn scripts_see_plus_and_block_from_cluster_version_2_on() {
    let mut client = Client::new();
    backlog(&mut client, "a", 2, 1);
    let script = "redis.call('incr', 'writes') return redis.pcall(unpack(ARGV))";
    let mut call = |version: u16, command: &str| {
        client.node.set_version(version);
        let arguments: Vec<&str> = [script, "0"].into_iter().chain(command.split(' ')).collect();
        client.run_with("EVAL", &arguments)
    };
    assert!(is_error(&call(1, "xread block 0 streams a +"), "Invalid stream ID"));
    assert!(is_error(&call(1, "xread block 0 streams a $"), "not allowed with BLOCK"));
    assert!(is_error(
        &call(1, "xreadgroup group g c block 0 streams a >"),
        "not allowed with BLOCK"
    ));
    assert_eq!(lengths(&call(2, "xread block 0 streams a +")), [1]);
    assert_eq!(call(2, "xread block 0 streams a $"), Reply::Null);
    assert_eq!(lengths(&call(2, "xreadgroup group g c block 0 streams a >")), [2]);
    assert_eq!(call(2, "xreadgroup group g c block 0 streams a >"), Reply::Null);
}
