//! `arakoon usage`: its sums, the user's rights, and a failover in the middle.

use std::process::Stdio;

use resp::Reply;
use serde_json::{Value, json};
use test_support::{Cluster, eventually, run};

use super::{arakoon, command, set_user};

const USAGE: &str = "usage --config cluster.toml";

/// Runs commands whose words are separated by spaces, and returns the sum of their integer replies.
fn send(cluster: &Cluster, lines: impl IntoIterator<Item = impl AsRef<str>>) -> i64 {
    let words = |line: &str| line.split(' ').map(str::to_owned).collect::<Vec<_>>();
    let commands: Vec<_> = lines.into_iter().map(|line| words(line.as_ref())).collect();
    let replies = cluster.connect(cluster.master()).unwrap().pipeline(&commands).unwrap();
    let number = |reply| match reply {
        Reply::Integer(number) => number,
        Reply::Error(text) => panic!("{text}"),
        _ => 0,
    };
    replies.into_iter().map(number).sum()
}

fn measured(cluster: &Cluster, options: &str) -> (bool, Value) {
    let output = run(&mut command(cluster, &format!("{USAGE} --json {options}")));
    let usage = serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"));
    (output.status.success(), usage)
}

#[test]
fn usage_sums_up_what_the_user_may_see() {
    let cluster = Cluster::single_node();
    arakoon(&cluster, USAGE).succeeds_with(&["0 keys"]);
    send(&cluster, (0..1500).map(|at| format!("HSET user:{}:{at} name Ann", at % 50)));
    send(&cluster, ["SET  empty", "SET plain 1", "SETRANGE \x1b[2J:\n 5000 x"]);
    send(&cluster, ["SELECT 3", "SETRANGE blob/one 99999 x", "SADD user:7 a"]);
    let user_bytes =
        send(&cluster, (0..1500).map(|at| format!("MEMORY USAGE user:{}:{at}", at % 50)));

    let (is_whole, usage) = measured(&cluster, "--rows 3");
    assert!(is_whole && usage["keys"] == 1505, "{usage}");
    let users = &usage["databases"][0]["children"][0];
    assert_eq!(
        [&users["prefix"], &users["keys"], &users["bytes"]],
        [&json!("user:"), &json!(1500), &json!(user_bytes)]
    );
    assert_eq!(users["children"].as_array().map(Vec::len), Some(3));
    assert_eq!(users["children"][0]["keys"], 30);
    let bytes = send(&cluster, ["SELECT 3", "MEMORY USAGE blob/one"]);
    let largest =
        json!({"db": 3, "key": "blob/one", "truncated": false, "type": "string", "bytes": bytes});
    assert_eq!(usage["largest_keys"][0], largest);
    assert_eq!(measured(&cluster, r"--prefix \x1b[2J:\n").1["keys"], 1);
    arakoon(&cluster, &format!("{USAGE} --prefix a\\")).fails_with(&["for a backslash"]);
    let shown = arakoon(&cluster, USAGE);
    shown.succeeds_with(&[
        "1,505 keys",
        "database 3",
        "  user:\n",
        "(other keys)",
        r#""\x1b[2J:\n""#,
    ]);
    assert!(!shown.has(&["\x1b"]));
    arakoon(&cluster, &format!("{USAGE} --db 1")).succeeds_with(&["0 keys"]);
    arakoon(&cluster, &format!("{USAGE} --db 99")).fails_with(&["DB index is out of range"]);
    arakoon(&cluster, &format!("{USAGE} --prefix user:*")).succeeds_with(&["not a pattern"]);

    set_user(&cluster, "ann on >sesame ~user:* +@read +info +select db=0");
    let ann = "--user ann --pass sesame";
    let refused = arakoon(&cluster, &format!("{USAGE} {ann}"));
    refused.fails_with(&["NOPERM", "--prefix"]);
    assert!(!refused.has(&["plain"]) && !refused.has(&["blob"]));
    let (is_whole, usage) = measured(&cluster, &format!("{ann} --prefix user:"));
    assert_eq!(
        (is_whole, &usage["keys"], &usage["denied_databases"]),
        (false, &json!(1500), &json!([3]))
    );
    let (is_whole, usage) = measured(&cluster, &format!("{ann} --prefix user: --db 0"));
    assert!(is_whole && usage["bytes"] == user_bytes, "{usage}");
}

#[test]
fn usage_counts_each_key_once_across_a_failover() {
    let mut cluster = Cluster::start();
    send(
        &cluster,
        std::iter::once("SELECT 2".to_owned()).chain((0..3000).map(|at| format!("SET k:{at} v"))),
    );
    let master = cluster.master();
    let mut usage = command(&cluster, &format!("{USAGE} --json --pace 1"));
    let usage = usage.stdout(Stdio::piped()).spawn().unwrap();
    eventually("the walk has begun", || {
        let Reply::Bulk(text) = cluster.call(master, &["INFO", "commandstats"]).ok()? else {
            return None;
        };
        String::from_utf8_lossy(&text).contains("cmdstat_memory").then_some(())
    });
    cluster.kill(master);
    let output = usage.wait_with_output().unwrap();
    assert!(output.status.success());
    assert_eq!(serde_json::from_slice::<Value>(&output.stdout).unwrap()["keys"], 3000);
}
