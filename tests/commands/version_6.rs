//! The results that cluster version 6 corrects. An entry of version 5 keeps its result, because nodes of
//! 0.5.0 apply it too.

use arakoon_state::keyspace::{V5, V6};
use resp::Reply;
use test_support::text;

use crate::support::client::{Client, is_error, request};

/// Runs commands that are separated by semicolons, each in its own entry. `_wait N` lets seconds pass.
fn run_all(client: &mut Client, lines: &str) {
    for line in lines.split("; ") {
        match line.strip_prefix("_wait ") {
            Some(seconds) => {
                client.node.0.lock().stamp_ms += 1000 * seconds.parse::<u64>().expect("a number");
            }
            None => {
                let reply = client.run(line);
                assert!(!is_error(&reply, ""), "{line}: {reply:?}");
            }
        }
    }
}

/// Returns whether a scan returns the key `k`, if `between` runs after its first page.
fn is_scanned(client: &mut Client, between: impl FnOnce(&mut Client)) -> bool {
    client.run("MSET a 1 z 1");
    let Reply::Array(page) = client.run("SCAN 0 COUNT 1") else { panic!("no page") };
    between(client);
    let cursor = text::of(&page[0]).replace('"', "");
    text::of(&client.run(&format!("SCAN {cursor} MATCH k"))) == r#"["0", ["k"]]"#
}

#[test]
fn a_scan_returns_a_key_that_was_missing_between_two_pages() {
    for (before, between) in [
        ("HSET k f v", "DEL k; HSET k f w"),
        ("SET k v", "UNLINK k; SET k v; GETDEL k; _wait 60; SADD k m"),
        ("RPUSH k job", "LPOP k; RPUSH k job"),
        ("RPUSH k job", "MULTI; LMOVE k busy LEFT LEFT; RPUSH k job; EXEC"),
        ("ZADD k 1 job", "ZPOPMIN k; ZADD k 2 job"),
        ("SET k v", "RENAME k old; SET new v; RENAME new k"),
        ("SET k v", "MOVE k 1; SET k v"),
        ("SET k v EX 1", "_wait 2; SET k v"),
        ("SET k v", "AK.DELPREFIX k; SET k v"),
    ] {
        for version in [V5, V6] {
            let mut client = Client::at_version(version);
            run_all(&mut client, before);
            assert_eq!(
                is_scanned(&mut client, |it| run_all(it, between)),
                version == V6,
                "{between}"
            );
        }
    }
}

#[test]
fn a_scan_skips_a_key_that_is_new() {
    for (before, between) in [
        ("PING", "RENAME a k"),
        ("PING", "SET k v; DEL k; SET k v"),
        ("SET k v; DEL k; _wait 61", "RENAME a k"),
        ("SELECT 1; SET k v; DEL k; SELECT 0", "SET k v"),
    ] {
        let mut client = Client::new();
        run_all(&mut client, before);
        assert!(!is_scanned(&mut client, |it| run_all(it, between)), "{before}; {between}");
    }
}

#[test]
fn a_running_and_a_restarted_node_remember_the_same_deletions() {
    let mut client = Client::new();
    let pairs: Vec<String> = (0..2 * 65_600).map(|at| format!("n{}", at / 2)).collect();
    client.run_with("MSET k v", &pairs);
    let keys: Vec<&String> = pairs.iter().step_by(2).collect();
    client.run("MSET a 1 z 1");
    let Reply::Array(page) = client.run("SCAN 0 COUNT 1") else { panic!("no page") };
    let rest = format!("SCAN {} COUNT 100", text::of(&page[0]).replace('"', ""));
    for part in keys.chunks(20_000) {
        client.run_with("DEL", part);
    }
    let restarted = client.node.0.lock().rows.clone();
    for rows in [None, Some(restarted)] {
        if let Some(rows) = rows {
            client.node.0.lock().rows = rows;
        }
        // The list has the last 65,536 deletions.
        client.run("MSET n63 v n64 v n65599 v");
        assert_eq!(text::of(&client.run(&rest)), r#"["0", ["k", "n64", "n65599", "z"]]"#);
    }
}
