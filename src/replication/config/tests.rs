use std::path::Path;
use std::time::Duration;

use super::*;

const DEMO: &str = r#"[cluster]
id = "demo"
lease = "500ms"

[[node]]
name = "n1"
client = "127.0.0.1:4000"
peer = "127.0.0.1:4500"
dir = "data/n1"

[[node]]
name = "n2"
client = "127.0.0.1:4001"
peer = "127.0.0.1:4501"
dir = "/var/n2"
"#;

fn parse(text: &str) -> Result<Config, ConfigError> {
    Config::parse(Path::new("etc/demo.toml"), text)
}

#[track_caller]
fn refused(change: (&str, &str), message: &str) {
    assert!(DEMO.contains(change.0), "{:?} is not in the demo", change.0);
    let error = parse(&DEMO.replacen(change.0, change.1, 1)).expect_err("must be refused");
    assert_eq!(error.to_string(), message);
}

#[test]
fn the_documented_file_is_read() {
    let config = parse(DEMO).expect("the demo is valid");
    assert_eq!(config.cluster.id, "demo");
    assert_eq!(config.cluster.lease, Duration::from_millis(500));
    assert_eq!(config.cluster.snapshot_every_bytes, SNAPSHOT_EVERY_BYTES_DEFAULT);
    assert_eq!(config.nodes[0].dir, Path::new("etc/data/n1"), "relative to the file");
    assert_eq!(config.nodes[1].dir, Path::new("/var/n2"));
    let membership = config.membership("n2").expect("n2 is listed");
    assert_eq!(membership.own_id(), NodeId(1));
    assert_eq!(membership.own().client_address, "127.0.0.1:4001");
    assert_eq!(config.membership("n3"), None);
    assert_eq!(
        config.warnings(),
        ["2 nodes tolerate no more failures than 1 would; use an odd number of nodes"]
    );
}

#[test]
fn http_addresses_must_differ_unless_they_are_local() {
    let with =
        |address: &str| parse(&DEMO.replace("dir = ", &format!("http = '{address}'\ndir = ")));
    for address in ["0.0.0.0:8000", "127.0.0.1:8000"] {
        assert_eq!(with(address).expect("it is local").nodes[1].http.as_deref(), Some(address));
    }
    assert!(with("db1:8000").expect_err("it is repeated").message.contains("must be unique"));
    assert!(with("db1").expect_err("it is incomplete").message.contains("has no port"));
}

#[test]
fn a_proxy_that_would_not_outwait_the_lease_gets_a_warning() {
    let warns = |lease: &str, keys: &str| {
        let text = format!(
            "[cluster]\nid = 'c'\nlease = '{lease}'\n\
             [[node]]\nname = 'a'\nclient = 'h:1'\npeer = 'h:2'\ndir = 'a'\n{keys}"
        );
        let config = Config::parse("c.toml".as_ref(), &text).expect("a valid config");
        config.warnings().iter().any(|it| it.contains("proxy_timeout of a"))
    };
    assert!(warns("1s", "proxy_timeout = '200ms'") && warns("6s", "proxy = 'h:3'"));
    assert!(!warns("6s", "") && !warns("6s", "proxy = 'h:3'\nproxy_timeout = '20s'"));
}

#[test]
fn the_sentinel_and_the_proxy_need_ports_of_their_own() {
    let with = |lines: &str| parse(&DEMO.replace("dir = ", &format!("{lines}\ndir = ")));
    let config = with("sentinel = '0.0.0.0:26379'\nproxy = '127.0.0.1:6379'").expect("it is local");
    let ports: Vec<_> = config.nodes[1].further_client_ports().collect();
    assert_eq!(ports, [("sentinel", "0.0.0.0:26379"), ("proxy", "127.0.0.1:6379")]);
    assert!(with("http = '0.0.0.0:1'\nproxy = '[::1]:1'").is_ok());
    for (lines, error) in [
        ("proxy = 'db1:6379'", "must be unique"),
        ("sentinel = 'db1'", "has no port"),
        ("proxy_timeout = '1h'", "write a time from 100ms to 10m"),
        ("proxy = '0.0.0.0:4000'", "is this node's client port"),
        ("http = '[::]:1'\nsentinel = '127.0.0.1:1'", "is this node's http port"),
        ("proxy = '127.0.0.1:1'\nsentinel = '127.0.0.1:1'", "is this node's sentinel port"),
    ] {
        let message = with(lines).expect_err(lines).message;
        assert!(message.contains(error), "{message}");
    }
}

#[test]
fn peer_listen_does_not_change_where_other_nodes_connect() {
    let with = |address: &str| {
        parse(&DEMO.replace("dir = ", &format!("peer_listen = '{address}'\ndir = ")))
    };
    let (config, plain) =
        (with("[::]:4500").expect("it is local"), parse(DEMO).expect("it is valid"));
    assert_eq!(config.nodes[1].peer_listening(), "[::]:4500");
    assert_eq!(plain.nodes[1].peer_listening(), plain.nodes[1].peer);
    assert_eq!(config.membership(&plain.nodes[1].name), plain.membership(&plain.nodes[1].name));
    assert!(with("db1:4500").expect_err("it is repeated").message.contains("must be unique"));
}

#[test]
fn optional_keys_are_read() {
    let text = DEMO
        .replace("lease = \"500ms\"", "snapshot_every = \"1MiB\"\nlog_segment = \"2 MiB\"")
        .replace(
            "dir = ",
            "zone = \"dc1\"\ncache = \"1GiB\"\nengine = \"sled\"\nio_threads = 3\ndir = ",
        );
    let config = parse(&text).expect("all keys are known");
    assert_eq!(config.cluster.lease, LEASE_DEFAULT);
    assert_eq!(config.cluster.snapshot_every_bytes, 1 << 20);
    assert_eq!(config.cluster.log_segment_bytes, 2 << 20);
    assert_eq!(config.nodes[0].zone.as_deref(), Some("dc1"));
    assert_eq!(config.nodes[0].cache_bytes, Some(1 << 30));
    assert_eq!(config.nodes[0].io_threads, Some(3));
}

#[test]
fn memory_must_be_large_enough_for_a_node_and_its_cache() {
    let text = DEMO.replace("dir = ", "memory = \"2GiB\"\ncache = \"1GiB\"\ndir = ");
    assert_eq!(parse(&text).expect("the cache fits").nodes[0].memory_bytes, Some(2 << 30));
    refused(
        ("dir =", "memory = \"1GiB\"\ncache = \"513MiB\"\ndir ="),
        "etc/demo.toml:10: cache is more than half of memory; lower or remove cache, or raise memory",
    );
    let error = parse(&text.replace("2GiB", "255MiB")).expect_err("too little").to_string();
    assert!(
        error.starts_with("etc/demo.toml:9: memory \"255MiB\" is not between 256MiB"),
        "{error}"
    );
    assert!(error.ends_with("write for example \"4GiB\""), "{error}");
}

#[test]
fn leases_out_of_bounds_or_without_unit_are_refused() {
    let example = "; write for example \"500ms\" or \"2s\"";
    for (lease, message) in [
        ("\"99ms\"", "lease \"99ms\" is not between 100ms and 60s"),
        ("\"61s\"", "lease \"61s\" is not between 100ms and 60s"),
        ("500", "lease must be a string with a unit"),
    ] {
        refused(("\"500ms\"", lease), &format!("etc/demo.toml:3: {message}{example}"));
    }
    let error = parse(&DEMO.replace("500ms", "500 quick")).expect_err("no unit").to_string();
    assert!(error.starts_with("etc/demo.toml:3: lease \"500 quick\" is not a duration ("));
    assert!(error.ends_with(example), "{error}");
}

#[test]
fn unknown_keys_are_refused_with_a_suggestion() {
    refused(
        ("lease =", "leese ="),
        "etc/demo.toml:3: unknown key \"leese\" in [cluster]; write \"lease\"",
    );
    refused(
        ("dir =", "password = \"x\"\ndir ="),
        "etc/demo.toml:9: unknown key \"password\" in [[node]]; valid keys are name, client, \
         advertise, peer, dir, zone, role, memory, cache, engine, io_threads, tls_name, http, peer_listen, sentinel, proxy, proxy_timeout",
    );
    refused(
        ("[cluster]", "[clutser]"),
        "etc/demo.toml:1: unknown key \"clutser\" in the file; write \"cluster\"",
    );
}

#[test]
fn a_second_witness_is_refused() {
    let error = parse(&DEMO.replace("dir =", "role = \"witness\"\ndir =")).expect_err("two");
    assert!(error.to_string().contains("a cluster has at most one witness"), "{error}");
}

#[test]
fn duplicates_are_refused_with_both_lines() {
    refused(
        ("\"n2\"", "\"n1\""),
        "etc/demo.toml:12: name \"n1\" is used on line 6 already; it must be unique",
    );
    refused(
        ("4501", "4000"),
        "etc/demo.toml:14: address \"127.0.0.1:4000\" is used on line 7 already; it must be unique",
    );
    refused(
        ("/var/n2", "data/n1"),
        "etc/demo.toml:15: dir \"data/n1\" is used on line 9 already; it must be unique",
    );
}

#[test]
fn missing_keys_and_tables_are_named() {
    refused(
        ("peer = \"127.0.0.1:4501\"\n", ""),
        "etc/demo.toml:11: [[node]] has no peer; write for example peer = \"127.0.0.1:4500\"",
    );
    refused(
        ("id = \"demo\"\n", ""),
        "etc/demo.toml:1: [cluster] has no id; write for example id = \"demo\"",
    );
    assert_eq!(
        parse("").expect_err("empty").to_string(),
        "etc/demo.toml: no [cluster] table; write [cluster] and below it id = \"demo\""
    );
    assert_eq!(
        parse("[cluster]\nid = \"demo\"\n").expect_err("no nodes").to_string(),
        "etc/demo.toml: no nodes; write one [[node]] table for each, with name, client, peer and \
         dir"
    );
    assert_eq!(
        parse("[cluster]\nid = \"demo\"\n[node]\nname = \"n1\"\n").expect_err("list").to_string(),
        "etc/demo.toml:3: [node] must be a list; write [[node]] with two brackets"
    );
}

#[test]
fn invalid_addresses_are_refused() {
    for (address, why) in [
        ("127.0.0.1", "has no port"),
        ("127.0.0.1:0", "has no port between 1 and 65535"),
        (":4000", "has no valid host"),
        ("0.0.0.0:4000", "is a wildcard address, which cannot be connected to"),
        ("[::]:4000", "is a wildcard address, which cannot be connected to"),
    ] {
        refused(
            ("127.0.0.1:4000", address),
            &format!(
                "etc/demo.toml:7: client \"{address}\" {why}; write host:port, for example \
                 \"127.0.0.1:4000\""
            ),
        );
    }
    let text = DEMO.replace("127.0.0.1:4000", "[::1]:4000").replace("127.0.0.1:4001", "db2:4001");
    assert!(parse(&text).is_ok());
}

#[test]
fn zones_are_on_all_nodes_or_on_none() {
    refused(
        ("dir =", "zone = \"dc1\"\ndir ="),
        "etc/demo.toml:12: node \"n2\" has no zone but others have; write zone = \"...\" in every \
         [[node]] or in none",
    );
}

#[test]
fn sizes_engines_names_and_syntax_are_checked() {
    refused(
        ("lease = \"500ms\"", "snapshot_every = \"64 MB\""),
        "etc/demo.toml:3: snapshot_every \"64 MB\" is not a size in B, KiB, MiB or GiB; write for \
         example \"64MiB\"",
    );
    refused(
        ("lease = \"500ms\"", "log_segment = \"1KiB\""),
        "etc/demo.toml:3: log_segment \"1KiB\" is not between 64KiB and 4GiB; write for example \
         \"64MiB\"",
    );
    refused(
        ("dir =", "engine = \"rocksdb\"\ndir ="),
        "etc/demo.toml:9: unknown engine \"rocksdb\"; write \"sled\" or \"sled-rows\"",
    );
    refused(
        ("\"n1\"", "\"n 1\""),
        "etc/demo.toml:6: name \"n 1\" is not 1 to 64 letters, digits, '-', '_' or '.'; write for \
         example \"n1\"",
    );
    let error = parse("[cluster\n").expect_err("no TOML").to_string();
    assert!(error.starts_with("etc/demo.toml:1: invalid TOML: "), "{error}");
}

#[test]
fn nodes_on_one_machine_are_counted() {
    let config = parse(DEMO).expect("the demo is valid");
    assert_eq!(config.nodes_on_machine(&config.nodes[0]), config.nodes.len());
    let apart = DEMO.replace("127.0.0.1:4501", "db2:4501");
    let config = parse(&apart).expect("a host name is an address");
    assert_eq!(config.nodes_on_machine(&config.nodes[0]), config.nodes.len() - 1);
    assert_eq!(config.nodes_on_machine(&config.nodes[1]), 1);
    let alone = Config::single("127.0.0.1".parse().expect("an address"), 4000, Path::new("d"));
    assert_eq!(alone.nodes_on_machine(&alone.nodes[0]), 1);
}

#[test]
fn eight_nodes_are_too_many() {
    let mut text = "[cluster]\nid = \"demo\"\n".to_string();
    for n in 1..=8 {
        text += &format!(
            "[[node]]\nname = \"n{n}\"\nclient = \"h{n}:1\"\npeer = \"h{n}:2\"\ndir = \"{n}\"\n"
        );
    }
    let error = parse(&text).expect_err("too many");
    assert_eq!(
        error.message,
        "8 nodes are listed; write 1 to 7 (3 or 5 are recommended), and leave out learners"
    );
}

#[test]
fn enable_debug_command_is_read() {
    assert_eq!(parse(DEMO).expect("the demo is valid").cluster.debug_command, Allowed::No);
    let with = |word: &str| DEMO.replace("id = ", &format!("enable_debug_command = {word}\nid = "));
    let config = parse(&with("\"local\"")).expect("a valid value");
    assert_eq!(config.cluster.debug_command, Allowed::Local);
    refused(
        ("id = ", "enable_debug_command = \"maybe\"\nid = "),
        "etc/demo.toml:2: invalid enable_debug_command \"maybe\"; write \"no\", \"yes\" or \"local\"",
    );
}

#[test]
fn notify_keyspace_events_is_read() {
    assert_eq!(parse(DEMO).expect("the demo is valid").cluster.events, EventClasses::NONE);
    let with = |letters: &str| {
        DEMO.replace("id = ", &format!("notify_keyspace_events = \"{letters}\"\nid = "))
    };
    let config = parse(&with("KEA")).expect("a valid config");
    assert_eq!(config.cluster.events.to_string(), "AKE");
    let error = parse(&with("KEq")).expect_err("there is no such class");
    assert_eq!(error.line, Some(2));
    assert!(error.message.contains("notify_keyspace_events \"KEq\""), "{error}");
}

#[test]
fn redis_cluster_is_on_by_default() {
    assert!(parse(DEMO).expect("the demo is valid").cluster.redis_cluster);
    let without = DEMO.replace("id = ", "redis_cluster = false\nid = ");
    assert!(!parse(&without).expect("a valid config").cluster.redis_cluster);
}

#[test]
fn the_advertised_address_may_differ_from_the_listening_address() {
    let line = "client = \"127.0.0.1:4000\"";
    let with = |client: &str, advertise: &str| {
        let lines = format!("client = \"{client}\"\nadvertise = \"{advertise}\"");
        parse(&DEMO.replacen(line, &lines, 1))
    };
    let config = parse(DEMO).expect("the demo is valid");
    assert_eq!(config.nodes[0].advertised(), "127.0.0.1:4000");
    for (client, advertise) in [
        ("127.0.0.1:4000", "db1.example:6379"),
        ("0.0.0.0:4000", "192.0.2.1:6379"),
        ("[::]:4000", "[2001:db8::1]:6379"),
        ("127.0.0.1:4000", "127.0.0.1:4000"),
    ] {
        let config = with(client, advertise).expect("a valid config");
        assert_eq!(config.nodes[0].client, client);
        assert_eq!(config.nodes[0].advertised(), advertise);
    }
    let error = with("127.0.0.1:4000", "0.0.0.0:4000").expect_err("a wildcard address");
    assert!(
        error.to_string().contains("is a wildcard address, which cannot be connected to"),
        "{error}"
    );
    let error = with("127.0.0.1:4000", "127.0.0.1:4001").expect_err("the address of another node");
    assert!(error.to_string().contains("is used on line"), "{error}");
    refused(
        (line, "client = \"0.0.0.0:4000\""),
        "etc/demo.toml:7: client \"0.0.0.0:4000\" is a wildcard address, which cannot be connected to; write \
         host:port, for example \"127.0.0.1:4000\"",
    );
}

#[test]
fn errors_name_characters_that_only_look_right() {
    for ((old, new), code) in [
        (("\"demo\"", "\u{201c}demo\u{201d}"), "U+201C"),
        (("\"demo\"", "\"demo\u{201d}"), "U+201D"),
        (("\"demo\"", "\"demo\"\u{a0}"), "U+00A0"),
        (("\"demo\"", "`demo`"), "quoted"),
        (("id", "\u{feff}id"), "U+FEFF"),
        (("id =", "id \u{ff1d}"), "U+FF1D"),
    ] {
        let error = parse(&DEMO.replacen(old, new, 1)).expect_err(new).to_string();
        assert!(error.starts_with("etc/demo.toml:2: invalid TOML: "), "{error}");
        assert!(error.contains(code), "{error}");
    }
    refused(
        ("/var/n2", "/var/n2\u{a0}"),
        "etc/demo.toml:15: dir contains an invisible character or an unusual space (U+00A0); remove it",
    );
    let comment = DEMO.replace("[cluster]", "[cluster] # \u{201c}ours\u{201d}\u{a0}");
    assert_eq!(parse(&comment), parse(DEMO));
}

#[test]
fn common_encodings_and_line_endings_are_read() {
    let directory = tempfile::tempdir().expect("a directory");
    let file = directory.path().join("c.toml");
    let load = |bytes: &[u8]| {
        std::fs::write(&file, bytes).expect("it is written");
        Config::load(&file).map_err(|error| error.message)
    };
    let utf16 = |unit: fn(u16) -> [u8; 2]| -> Vec<u8> {
        format!("\u{feff}{DEMO}").encode_utf16().flat_map(unit).collect()
    };
    let plain = load(DEMO.as_bytes()).expect("the demo is valid");
    for bytes in [
        format!("\u{feff}{DEMO}").into_bytes(),
        DEMO.replace('\n', "\r\n").into_bytes(),
        DEMO.replace('\n', "\r").into_bytes(),
        utf16(u16::to_le_bytes),
        utf16(u16::to_be_bytes),
    ] {
        assert_eq!(load(&bytes).as_ref(), Ok(&plain));
    }

    let without_mark = &utf16(u16::to_le_bytes)[2..];
    let error = load(without_mark).expect_err("the encoding is ambiguous");
    assert!(error.ends_with("save it as UTF-8"), "{error}");
    let latin = [DEMO.as_bytes(), b"# caf\xe9\n"].concat();
    assert_eq!(load(&latin), Err("byte 0xE9 is not UTF-8; save the file as UTF-8".into()));
    assert_eq!(Config::load(&file).expect_err("the same").line, Some(16));
}

#[test]
fn paths_that_need_shell_expansion_are_refused() {
    for (dir, first) in [("~/n2", '~'), ("~", '~'), ("$HOME/n2", '$')] {
        refused(
            ("/var/n2", dir),
            &format!(
                "etc/demo.toml:15: dir \"{dir}\" begins with {first}, which only a shell expands; \
                 write the full path, for example \"/var/lib/arakoon\", or \"./{dir}\" if the name \
                 is meant literally"
            ),
        );
    }
    assert!(parse(&DEMO.replace("/var/n2", "./~/n2")).is_ok());
}

#[test]
fn uppercase_keys_are_refused_with_a_suggestion() {
    refused(
        ("client =", "CLIENT ="),
        "etc/demo.toml:7: unknown key \"CLIENT\" in [[node]]; write \"client\"",
    );
}

#[test]
fn upgrade_after_is_a_duration_or_never() {
    let with = |text: &str| DEMO.replace("id = ", &format!("upgrade_after = \"{text}\"\nid = "));
    let read = |text: &str| parse(text).map(|config| config.cluster.upgrade_after);
    assert_eq!(read(DEMO).ok(), Some(Some(Duration::from_secs(600))));
    assert_eq!(read(&with("2h")).ok(), Some(Some(Duration::from_secs(7200))));
    assert_eq!(read(&with("never")).ok(), Some(None));
    for wrong in ["soon", "10", "2years"] {
        let error = read(&with(wrong)).expect_err("it is refused");
        assert!(error.message.contains("at most a year"), "{error}");
    }
}

#[test]
fn removed_keys_are_refused_except_in_a_data_directory() {
    refused(
        ("id = ", "head_every = \"3MiB\"\nid = "),
        "etc/demo.toml:2: the key head_every has been removed; rename it to snapshot_every",
    );
    refused(
        ("dir =", "keep_awake = true\ndir ="),
        "etc/demo.toml:9: the key keep_awake has been removed; delete this line, which had no effect",
    );
    let old = "[cluster]\nid = 'c'\nhead_every = '3MiB'\n\
        [[node]]\nname = 'a'\nclient = 'h:1'\npeer = 'h:2'\nkeep_awake = true\n";
    for (file, dir, opens) in [
        ("node.toml", ".", true),
        ("d/node.toml", ".", true),
        ("/var/d/node.toml", "/var/d", true),
        ("/etc/node.toml", "/var/d", false),
        ("node.toml", "d", false),
    ] {
        let config = Config::parse(file.as_ref(), &format!("{old}dir = '{dir}'"));
        let bytes = config.ok().map(|it| it.cluster.snapshot_every_bytes);
        assert_eq!(bytes, opens.then_some(3 << 20), "{file} with dir {dir}");
    }
}

fn with_tls(table: &str) -> Result<Config, ConfigError> {
    parse(&format!("[tls]\n{table}\n{DEMO}"))
}

#[test]
fn tls_files_have_default_names_and_may_name_their_node() {
    let config = with_tls("peers = \"dial\"").expect("a valid table");
    assert_eq!((config.tls.clients, config.tls.peers), (ClientTlsMode::Off, PeerTlsMode::Dial));
    assert_eq!(config.tls.ca.as_deref(), Some(Path::new("etc/tls/ca.crt")));
    assert_eq!(config.nodes[1].tls.for_peers.key, Path::new("etc/tls/peer-n2.key"));

    let table = "clients = \"accept\"\ndir = \"/tls\"\ncert = \"pki/{node}.pem\"";
    let config = with_tls(table).expect("a valid table");
    assert_eq!(config.nodes[1].tls.for_clients.cert, Path::new("etc/pki/n2.pem"));
    assert_eq!(config.nodes[1].tls.for_clients.key, Path::new("/tls/node-n2.key"));
    assert_eq!(config.tls.ca, None, "another authority may have issued that certificate");
}

#[test]
fn mistakes_in_the_tls_table_are_refused() {
    for (table, message) in [
        ("cert = \"a\"", "1: [tls] turns nothing on"),
        ("clients = true", "2: invalid clients; write one of \"off\", \"accept\", \"require\""),
        ("peer = \"dial\"", "2: unknown key \"peer\" in [tls]; write \"peers\""),
        ("peers = \"dial\"\nca = \"{node}.crt\"", "3: ca \"{node}.crt\" is the same for all nodes"),
        ("peers = \"dial\"\nkey = \"~/a\"", "3: key \"~/a\" begins with ~"),
        ("peers = \"dial\"\nkey = \"-----BEGIN x\"", "3: key must be the path of a file, not its"),
    ] {
        let error = with_tls(table).expect_err(table).to_string();
        assert!(error.starts_with(&format!("etc/demo.toml:{message}")), "{error}");
    }
}

#[test]
fn peers_with_tls_need_distinct_names_that_a_certificate_can_carry() {
    let renamed = |name: &str, tls: &str| parse(&format!("{tls}{}", DEMO.replace("\"n2\"", name)));
    let tls = "[tls]\npeers = \"accept\"\n";
    for (name, message) in [("\"2\"", "is not a host name"), ("\"N1\"", "must be unique")] {
        assert!(renamed(name, "").is_ok(), "without TLS, {name} is as good as any name");
        assert!(renamed(name, tls).expect_err(name).message.contains(message));
        let config = renamed(&format!("{name}\ntls_name = \"b.example\""), tls).expect("valid");
        assert_eq!(config.nodes[1].tls.name, "b.example");
    }
}
