//! What raises the cluster version of released data, and what needs that raise.

use std::process::Stdio;

use arakoon_state::keyspace::CLUSTER_VERSION;
use resp::Reply;
use test_support::{
    Client, Cluster, NodeProcess, WAIT_TIMEOUT, eventually, free_ports, isolated_command, program,
};

use crate::common::{ask, call, connect, open, plain, start, unpack_node};

fn version(cluster: &Cluster) -> u64 {
    eventually("a report", || cluster.report(0)?.number("cluster_version"))
}

#[track_caller]
pub fn wait_for_version(cluster: &Cluster, expected: u16) {
    let condition = format!("cluster version {expected}");
    eventually(&condition, || (version(cluster) == u64::from(expected)).then_some(()));
}

/// Raises the cluster version, and waits until all indexes have been converted. Calls `check` during
/// that wait and after it.
pub fn raise_and_convert(cluster: &Cluster, check: impl Fn()) {
    assert_eq!(ask(cluster, "AK.UPGRADE"), CLUSTER_VERSION.to_string());
    eventually("the conversion", || {
        // The layouts of cluster versions 3 and 4 report no size.
        let is_converted = ask(cluster, "FT._LIST").lines().all(|index| {
            let info = ask(cluster, &format!("FT.INFO {index}"));
            info.contains("\nindexing\n0\n") && !info.contains("\ninverted_sz_mb\n0\n")
        });
        check();
        is_converted.then_some(())
    });
}

#[test]
fn a_refused_request_does_not_raise_the_version() {
    let cluster = open("collections-1-sled", "sled");
    let mut client = connect(&cluster);
    let mut last_reply = |lines: &str| {
        let mut replies: Vec<Reply> = lines.split("; ").map(|it| call(&mut client, it)).collect();
        replies.pop().expect("a command")
    };
    for (lines, error) in [
        ("AK.MEMBER JOIN typo", "no member is named"),
        ("AK.MEMBER JOIN n1", "without --join"),
        ("AK.MEMBER NOSUCH", "syntax"),
        ("AK.MEMBER REMOVE typo", "no member is named"),
        ("AK.MEMBER REMOVE n1", "no voter with data"),
        ("AK.ONCE id NOSUCH", "unknown command"),
        ("AK.ONCE id GET key", "only reads"),
        ("AK.ONCE id INCR list", "WRONGTYPE"),
        ("AK.FEED CREATE stream NOSUCH prefix", "syntax"),
        ("AK.FEED CREATE list PREFIX prefix", "WRONGTYPE"),
        ("AK.IMPORT FINISH", "ERR"),
        ("CONFIG SET once-ttl-seconds many", "ERR"),
        ("ACL SETUSER ann nosuchrule", "ERR"),
        ("ACL SETUSER ann <unknown", "does not exist"),
        ("EVAL_RO '#!lua flags=atomic\nreturn(1)' 0", "write flag"),
        ("MULTI; ACL SETUSER ann; AK.ASSERT key PRESENT; EXEC", "ASSERTFAILED"),
        ("MULTI; AK.ONCE id; INCR n; NOSUCH; EXEC", "EXECABORT"),
        ("MULTI; ACL SETUSER ann; DISCARD; EXEC", "without MULTI"),
        ("MULTI; AK.ONCE id; AK.ASSERT key PRESENT; INCR n; EXEC", "ASSERTFAILED"),
    ] {
        let reply = last_reply(lines);
        assert!(matches!(&reply, Reply::Error(it) if it.contains(error)), "{lines}: {reply:?}");
        assert_eq!(version(&cluster), 1, "{lines}");
    }
    for lines in ["AK.FEED HELP", "AK.FEED LIST", "MULTI; AK.FEED LIST; EXEC"] {
        assert!(matches!(last_reply(lines), Reply::Array(_)), "{lines}");
        assert_eq!(version(&cluster), 1, "{lines}");
    }
    let reply = last_reply("MULTI; AK.ONCE id; INCR n; EXEC");
    assert_eq!(reply, Reply::Array(vec![Reply::OK, Reply::Integer(1)]));
    wait_for_version(&cluster, 2);
}

#[test]
fn an_accepted_request_raises_the_version() {
    for request in ["AK.MEMBER UPDATE n1 ZONE east", "AK.ONCE id SET k v"] {
        let cluster = open("collections-1-sled", "sled");
        assert_eq!(ask(&cluster, request), "OK");
        wait_for_version(&cluster, 2);
    }
}

#[test]
fn a_cluster_of_version_1_is_raised_by_command_or_after_the_configured_time() {
    let unpack = || unpack_node("cluster-version-1-fjall");
    let mut cluster = start(unpack(), "fjall", "upgrade_after = \"never\"");
    let waiting = format!("version {CLUSTER_VERSION} waits for AK.UPGRADE");
    let report = eventually(&waiting, || {
        cluster.report(0).filter(|it| it.text("cluster_upgrade") == waiting)
    });
    assert_eq!(report.text("cluster_version"), "1");
    assert_eq!(report.text("node_versions"), format!("n1={CLUSTER_VERSION}"));
    let script =
        |call| format!("eval \"redis.call('incr', 'runs') return redis.pcall({call}).err\" 0");
    assert!(ask(&cluster, &script("'ak.upgrade'")).contains("Unknown Redis command"));
    for call in ["'ak.import'", "'ak.import', 'status'", "'ak.backup', 'status'", "'sync'"] {
        assert!(ask(&cluster, &script(call)).contains("Unknown Redis"), "{call}");
    }
    assert_eq!(ask(&cluster, "ak.upgrade"), CLUSTER_VERSION.to_string());
    assert!(ask(&cluster, &script("'ak.upgrade'")).contains("not allowed"));
    cluster.kill(0);
    cluster.start_node(0);
    wait_for_version(&cluster, CLUSTER_VERSION);
    assert_eq!(ask(&cluster, "dbsize"), "39");
    drop(cluster);

    let cluster = start(unpack(), "fjall", "upgrade_after = \"500ms\"");
    wait_for_version(&cluster, CLUSTER_VERSION);
}

/// The master proposes a script that writes and calls INFO more than once, which a proxy's round
/// allows only from cluster version 4 on.
#[test]
fn at_cluster_version_3_a_proxied_script_that_lacks_answers_changes_nothing_and_names_the_remedy() {
    let cluster = open("cluster-version-3-sled", "sled");
    let address = format!("127.0.0.1:{}", free_ports(1));
    let mut command = isolated_command(program());
    command.args([
        "proxy",
        "--listen",
        &address,
        "--connect",
        cluster.address(0),
        "--timeout",
        "1m",
    ]);
    let mut proxy = NodeProcess::new("proxy", cluster.file());
    proxy.start(command.stderr(Stdio::null())).expect("start the proxy");
    let mut client =
        eventually("the proxy listens", || Client::connect(&address, WAIT_TIMEOUT).ok());
    let mut pipeline = |commands: [&[&str]; 2]| {
        client.set_timeout(WAIT_TIMEOUT);
        plain(&Reply::Array(client.pipeline(&commands.map(<[_]>::to_vec)).expect("the replies")))
    };
    let script =
        ["EVAL", "local n = redis.call('incr', 'n') redis.call('info', 'memory') return n", "0"];
    let replies = pipeline([&script, &["INCR", "n"]]);
    assert!(replies.contains("needs cluster version 4") && replies.ends_with("\n1"), "{replies}");
    assert_eq!(pipeline([&["AK.UPGRADE"], &script]), format!("{CLUSTER_VERSION}\n2"));
}
