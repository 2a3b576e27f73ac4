//! The directives that take something away from all clients.

use super::*;

/// The commands of Redis to disable, and calls of ours that they take away or leave.
const COUNTERPARTS: [(&str, &[&str], &[&str]); 4] = [
    (
        "FLUSHALL CONFIG SYNC SLOWLOG XIDMPRECORD",
        &[
            "AK.DELPREFIX k",
            "AK.DELRANGE - +",
            "AK.IMPORT ABORT",
            "AK.UPGRADE",
            "AK.EXPORT READ",
            "AK.BACKUP STATUS",
            "AK.MEMBER REMOVE n",
            "AK.TOP HELP",
            "AK.XPRODUCERS s 1 1 1 1",
        ],
        &["AK.PREFIX k", "AK.IMPORT STATUS", "AK.MEMBER DESCRIBE", "AK.MGET k"],
    ),
    (
        "KEYS SCAN MGET SET XINFO FAILOVER REPLICAOF CLUSTER",
        &[
            "AK.PREFIX k",
            "AK.RANGE - +",
            "AK.ASSERTRANGE - + KEYS 0",
            "AK.DELPREFIX k",
            "AK.FEED CREATE f PREFIX k",
            "AK.FEED LIST",
            "AK.MGET k",
            "AK.CONFIRM k w",
            "AK.IMPORT STATUS",
            "AK.MEMBER LIST",
            "SENTINEL FAILOVER mymaster",
        ],
        &["AK.VERSION k", "AK.STATS"],
    ),
    (
        "GET KEYS DEL XADD XCLAIM",
        &[
            "AK.PREFIX k WITHVALUES",
            "AK.RANGE - + WITHVALUES",
            "AK.ASSERT k VALUE v",
            "AK.FEED DROP f",
            "AK.XCONSUMER s g c 1 1 1",
        ],
        &["AK.PREFIX k", "AK.VERSION k", "AK.DELPREFIX other"],
    ),
    (
        "GET EXISTS DEL UNLINK INFO",
        &["AK.VERSION k", "AK.DELPREFIX k", "AK.STATS"],
        &["AK.PREFIX k"],
    ),
];

fn disable(site: &Site, names: &str) {
    let lines = names.split_whitespace().map(|name| format!("rename-command {name} \"\"\n"));
    site.write("redis.conf", lines.collect::<String>());
}

fn script(call: &str) -> String {
    format!(r#"EVAL "return redis.call(unpack(ARGV))" 0 {call}"#)
}

#[test]
fn a_disabled_command_disables_its_counterparts_on_every_path() {
    let site = Site::new();
    for (names, denied, allowed) in COUNTERPARTS {
        disable(&site, names);
        let _node = site.start("");
        site.ask("MSET k v");
        for call in denied {
            site.expect(call, "rename-command has disabled");
            site.expect(&format!("AK.ONCE id {call}"), "-ERR");
            site.expect(&format!("MULTI; AK.ASSERT other ABSENT; {call}; EXEC"), "-EXECABORT");
            site.expect(&script(call), "from script");
            // A session runs the requests behind a read or write together with it.
            for first in [vec!["STRLEN", "k"], vec!["INCR", "n"]] {
                let replies = site.connect().pipeline(&[first, call.split(' ').collect()]).unwrap();
                assert!(text::of(&replies[1]).contains("has disabled"), "{call}: {replies:?}");
            }
        }
        for call in allowed {
            assert!(!site.ask(call).starts_with('-'), "{names}: {call}");
        }
        site.expect("GETRANGE k 0 9", r#""v""#);
    }
    disable(&site, "");
    let _node = site.start("");
    site.expect(&script("AK.DELPREFIX k"), ":1");
}

#[test]
fn neither_the_proxy_nor_a_setting_enables_a_counterpart() {
    let site = Site::new();
    disable(&site, "FLUSHDB");
    let (_node, proxied) = (site.start(""), Site::new());
    let line =
        format!("proxy --listen 127.0.0.1:{} --connect 127.0.0.1:{}", proxied.port, site.port);
    let _proxy = proxied.spawn(isolated_command(program()).args(line.split(' ')));
    eventually("it listens", || std::net::TcpStream::connect(("127.0.0.1", proxied.port)).ok());
    for site in [&site, &proxied] {
        site.expect("SET k v; AK.DELPREFIX k", "rename-command has disabled");
        site.expect("AK.ONCE id AK.DELPREFIX k", "rename-command has disabled");
        site.expect("MULTI; AK.DELPREFIX k; EXEC", "-EXECABORT");
        site.expect("CONFIG SET script-disabled-commands flushdb", "change the directive");
        site.expect(&script("AK.DELPREFIX ''"), "Unknown Redis command");
        site.expect(&script("AK.PREFIX ''"), r#"["k"]"#);
    }
}

#[test]
fn a_rule_of_the_config_that_names_a_command_needs_no_counterpart() {
    let site = Site::new();
    disable(&site, "SYNC FLUSHALL");
    let node = site.start("");
    assert!(site.read("output").contains("`arakoon backup` is refused"));
    site.expect("ACL SETUSER default +ak.delprefix; AK.DELPREFIX k", "rename-command has disabled");
    drop(node);

    let _node = site.start("--user copier on >secret ~* +@all +ak.backup");
    assert!(!site.read("output").contains("`arakoon backup` is refused"));
    site.expect("AUTH copier secret; AK.DELPREFIX k", "rename-command has disabled");
    let back_up = |login: &str| {
        let line = format!("backup --connect 127.0.0.1:{} --to backup {login}", site.port);
        site.spawn(isolated_command(program()).args(line.split_whitespace())).succeeds()
    };
    assert!(!back_up("") && site.read("output").contains("the rule +ak.backup"));
    // The tool does not repeat the refused request until its patience ends.
    site.expect("INFO errorstats", "errorstat_ERR:count=2\\r");
    assert!(back_up("--user copier -a secret"), "{}", site.read("output"));
}

#[test]
fn fewer_than_16_databases_are_enforced_and_hide_no_key() {
    let site = Site::new();
    let node = site.start("--databases 4");
    site.expect("CONFIG GET databases", r#""4""#);
    site.expect("SELECT 3; SET k v; COPY k k DB 2", ":1");
    for call in ["SELECT 4", "MOVE k 4", "COPY k c DB 15", "SWAPDB 0 4", "AK.ONCE id MOVE k 4"] {
        site.expect(&format!("SELECT 3; {call}"), "-ERR DB index is out of range");
        site.expect(&format!("MULTI; {call}; EXEC"), "-");
    }
    for call in ["SELECT 4", "MOVE k 4", "COPY k c DB 15", "SWAPDB 0 4"] {
        let reply = site.ask(&format!("SELECT 3; MULTI; {call}; GET k; EXEC"));
        assert!(reply.contains("out of range") && reply.contains(r#""v""#), "{call}: {reply}");
    }
    site.expect("CONFIG SET databases 16", "change the directive databases");
    site.expect("CONFIG SET databases 20; SELECT 7; SET k v", "+OK");
    site.expect("CONFIG GET databases", r#""20""#);
    drop(node);
    let _node = site.start("--databases 4");
    assert!(site.read("output").contains("database 7 has keys"));
    site.expect("CONFIG GET databases", r#""8""#);
    site.expect("SELECT 7; GET k", r#""v""#);
    site.expect("SELECT 8", "out of range");
}

#[test]
fn a_node_that_sentinel_demotes_stops_and_stays_stopped() {
    let site = Site::new();
    let rights =
        "+multi +slaveof +ping +exec +subscribe +config|rewrite +role +publish +info +client|kill";
    site.write(
        "redis.conf",
        format!("user sentinel on >s &* {rights}\nuser app on >a ~* +@all -@admin"),
    );
    let mut node = site.start("");
    for slip in
        ["SLAVEOF 127.0.0.1 1", "AUTH app a; MULTI; SLAVEOF 127.0.0.1 1", "MULTI; SLAVEOF NO ONE"]
    {
        site.expect(slip, "-ERR");
    }
    site.expect("SET k kept", "+OK");
    assert!(!site.path("arakoon-node/demoted").exists());

    site.ask("AUTH sentinel s; MULTI; SLAVEOF 127.0.0.1 1");
    assert!(node.succeeds());
    site.refuses("", "Sentinel has made 127.0.0.1:1 the master");
    site.sh("rm arakoon-node/demoted");
    let _node = site.start("");
    site.expect("GET k", "kept");
}
