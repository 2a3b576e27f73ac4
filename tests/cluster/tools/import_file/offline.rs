//! The import of a file into the directory of a stopped node.

use std::io::Write;
use std::path::Path;
use std::process::Stdio;

use resp::Reply;
use test_support::{Client, Cluster, eventually};

use super::{CONTENT, Source, call, call_all, import, write_commands};
use crate::tools::{Outcome, arakoon, command, write};

/// The least memory has the smallest memtable, so the data of these tests reaches the disk in several runs.
const INTO_NODE: &str = "import --config cluster.toml --node n1 --memory 256MiB";

#[track_caller]
fn import_offline(cluster: &Cluster, file: &Path, flags: &str) -> Outcome {
    let line = format!("{INTO_NODE} {flags}");
    Outcome::of(command(cluster, line.trim_end()).arg("--file").arg(file))
}

/// Returns the reads that show a key. The DUMP of a stream has the times at which it was imported.
fn reads_of(client: &mut Client, key: &str) -> Vec<String> {
    let is_stream = call_all(client, [format!("TYPE {key}")]) == [Reply::Simple("stream".into())];
    let reads: &[&str] = match is_stream {
        true => &["XRANGE KEY - +", "XINFO GROUPS KEY", "XPENDING KEY group", "PEXPIRETIME KEY"],
        false => &["TYPE KEY", "DUMP KEY", "PEXPIRETIME KEY"],
    };
    reads.iter().map(|read| read.replace("KEY", key)).collect()
}

/// Asserts that two masters have the same keys, functions and indexes, and reply alike to `further` reads.
/// Returns the number of keys.
#[track_caller]
fn assert_same(online: &Cluster, offline: &Cluster, further: &[&str]) -> usize {
    let mut clients = [online, offline].map(|it| it.connect(it.master()).expect("connect"));
    let mut lines: Vec<String> = further.iter().map(|line| line.to_string()).collect();
    lines.extend(["FUNCTION LIST WITHCODE", "FT._LIST"].map(String::from));
    let mut count = 0;
    for select in (0..16).rev().map(|database| format!("SELECT {database}")) {
        let Some(Reply::Array(keys)) = call_all(&mut clients[0], [&select, "KEYS *"]).pop() else {
            panic!("KEYS replies with an array")
        };
        count += keys.len();
        lines.extend([select, "KEYS *".to_owned()]);
        for key in keys {
            let Reply::Bulk(key) = key else { panic!("a key is a string") };
            lines.extend(reads_of(&mut clients[0], &String::from_utf8_lossy(&key)));
        }
    }
    let [expected, found] = clients.each_mut().map(|client| call_all(client, &lines));
    for ((line, expected), found) in lines.iter().zip(expected).zip(found) {
        assert!(!matches!(expected, Reply::Error(_)), "{line}: {expected:?}");
        assert!(expected == found, "{line}: {:.300}", format!("{found:?}"));
    }
    count
}

#[test]
fn three_nodes_get_the_data_of_an_online_import() {
    let mut source = Source::start();
    source.run(CONTENT);
    source.add_long_list();
    let script = "for i = 1, 20000 do redis.call('ZADD', 'z', i % 977 / 7, i); \
        redis.call('SADD', 's', 'm' .. i); redis.call('HSET', 'h', i, string.rep(i, 400)) end \
        for i = 1, 500 do redis.call('SET', 'k' .. i, string.rep(i, 20000)) end";
    source.run([&format!("EVAL \"{script}\" 0"), "PEXPIREAT z 4102444800000"]);
    let (rdb, online) = (source.save(), Cluster::single_node());
    import(&online, &rdb, "").succeeds_with(&["Imported 512 keys"]);

    let mut cluster = Cluster::stopped(3, "").without_bootstrap();
    import_offline(&cluster, &rdb, "").succeeds_with(&[
        "Imported 512 keys",
        "databases other than 0",
        "arakoon serve --config cluster.toml --node n1",
        "Start the other nodes",
    ]);
    cluster.start_all();
    cluster.wait_until_healthy();
    assert_eq!(assert_same(&online, &cluster, &[]), 512);
    let report = cluster.report(0).expect("the node runs");
    assert!(report.text("origin").starts_with("command=import,"), "{}", report.text("origin"));

    cluster.kill(0);
    let writes = ["ZADD z 3 new", "RPUSH long last", "HDEL h 7", "FCALL one 0"];
    assert_eq!(assert_same(&online, &cluster, &writes), 512);
}

#[test]
fn documents_filters_indexes_and_logged_commands_are_those_of_an_online_import() {
    let online = Cluster::single_node();
    let fixture = |name| Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures").join(name);
    let documents = (0..2500).map(|number| format!("HSET doc:{number} number {number}"));
    let others = [
        // One step cannot fill this index.
        "FT.CREATE late PREFIX 1 doc: SCHEMA number NUMERIC",
        r#"JSON.SET json $ {"a":[1,2.0]}"#,
        "HSET fields a 1 b 2",
        "HPEXPIREAT fields 4102444800000 FIELDS 1 a",
        "SET expired 1 PXAT 1",
        "SET renewed 1 PXAT 1",
        "PERSIST renewed",
    ];
    let log = write_commands(&online, documents.chain(others.map(String::from)));
    let of_log =
        ["FT.SEARCH late \"@number:[5 2400]\" LIMIT 0 0", "HPEXPIRETIME fields FIELDS 2 a b"];
    for (file, reads, keys) in [
        (log, &of_log[..], 2503),
        (fixture("bloom-filters.rdb"), &["BF.MEXISTS large a b c d"], 2),
        (fixture("search-indexes.rdb"), &["FT.SEARCH shop @title:shoes NOCONTENT"], 2),
    ] {
        call(&online, "FLUSHALL");
        import(&online, &file, "--skip-unsupported").succeeds_with(&["Imported"]);
        let mut cluster = Cluster::stopped(1, "").without_bootstrap();
        import_offline(&cluster, &file, "--skip-unsupported").succeeds_with(&["Imported"]);
        cluster.start_all();
        assert_eq!(assert_same(&online, &cluster, reads), keys, "{}", file.display());
    }
}

#[test]
fn large_sorted_sets_are_those_of_an_online_import() {
    let add = |key: &str, first: u32, count: u32| {
        let pair = |number| format!(" {} m{number}", (number + first) % 977);
        format!("ZADD {key}{}", (first..first + count).map(pair).collect::<String>())
    };
    let mut lines = vec![
        add("repeated", 0, 3000),
        add("repeated", 2000, 3000),
        "ZADD repeated -0 m1 inf m2".to_owned(),
        "ZADD repeated NX 5 m3".to_owned(),
        add("repeated", 4000, 3000),
        add("one", 0, 600),
        add("other", 5, 600),
        "SELECT 2".to_owned(),
        add("other", 9, 600),
        "ZADD tiny".to_owned() + &" 1 same".repeat(600),
        "SELECT 0".to_owned(),
    ];
    // The memory has room for only a part of this set.
    lines.extend((0..15).map(|number| add("huge", 16_000 * number, 17_000)));
    lines.push(add("last", 0, 600));
    let (online, mut cluster) =
        (Cluster::single_node(), Cluster::stopped(1, "").without_bootstrap());
    let log = write_commands(&online, lines);
    import(&online, &log, "").succeeds_with(&["Imported"]);
    import_offline(&cluster, &log, "").succeeds_with(&["Imported"]);
    cluster.start_all();
    let reads = ["ZMSCORE repeated m1 m2 m3 m2500 m4500", "ZRANK huge m16500", "ZREM huge m7"];
    assert_eq!(assert_same(&online, &cluster, &reads), 7);
}

#[test]
fn no_node_starts_from_an_incomplete_import() {
    let mut cluster = Cluster::stopped(1, "").without_bootstrap();
    let mut source = Source::start();
    source.add_long_list();
    source.run(["SELECT 20", "SET far 1", "SELECT 0"]);
    let rdb = source.save();
    let file = std::fs::read(&rdb).expect("read");
    let assert_refuses_to_start = |cluster: &Cluster| {
        let (status, log) = cluster.refuses_to_start(0);
        assert!(!status.success() && log.contains("did not finish"), "{log}");
    };

    import_offline(&cluster, cluster.file(), "").fails_with(&["cluster.toml"]);
    assert!(!cluster.dir(0).join("lock").exists(), "a file of another format changes nothing");

    let mut piped = command(&cluster, &format!("{INTO_NODE} --file -"));
    let mut killed = piped.stdin(Stdio::piped()).spawn().expect("start the importer");
    let start = &file[..file.len() * 3 / 4];
    killed.stdin.as_mut().expect("a pipe").write_all(start).expect("the importer reads");
    eventually("the store exists", || cluster.dir(0).join("store/manifest").exists().then_some(()));
    killed.kill().and_then(|()| killed.wait()).expect("kill the importer");
    assert_refuses_to_start(&cluster);

    import_offline(&cluster, &rdb, "").fails_with(&["\"far\"", "--skip-unsupported"]);
    assert_refuses_to_start(&cluster);

    let (mut damaged, bad) = (file, rdb.with_extension("bad"));
    *damaged.last_mut().expect("the file has a checksum") ^= 1;
    std::fs::write(&bad, damaged).expect("write");
    import_offline(&cluster, &bad, "--skip-unsupported")
        .fails_with(&["checksum", "Nothing was imported"]);
    assert!(!cluster.dir(0).join("store").exists());
    assert_refuses_to_start(&cluster);

    import_offline(&cluster, &rdb, "--skip-unsupported").succeeds_with(&["Skipped 1 item"]);
    cluster.start_all();
    source.assert_same(&cluster, &["LRANGE long 0 -1", "SET other 1"]);
}

#[test]
fn a_directory_with_data_is_refused() {
    let mut cluster = Cluster::single_node();
    call(&cluster, "SET mine 1");
    let log = write_commands(&cluster, ["SET other 1".to_owned()]);
    import_offline(&cluster, &log, "").fails_with(&["is not empty", "Nothing was changed"]);
    cluster.stop(0);
    import_offline(&cluster, &log, "").fails_with(&["is not empty", "Nothing was changed"]);
    for flag in ["--replace", "--merge", "--connect h:1", "--dir other"] {
        import_offline(&cluster, &log, flag).fails_with(&["cannot be used with"]);
    }
    import_offline(&cluster, &log, "--dry-run").succeeds_with(&["Nothing was written"]);
    cluster.start_node(0);
    assert_eq!(call(&cluster, "KEYS *"), Reply::Array(vec![Reply::bulk("mine")]));

    let into_directory = "import --file commands.aof --dir alone";
    arakoon(&cluster, into_directory).succeeds_with(&["arakoon serve --dir alone"]);
    arakoon(&cluster, into_directory).fails_with(&["is not empty"]);
}

#[test]
fn the_config_gives_the_new_cluster_its_users() {
    let settings = "[auth]\npassword_file = \"password.txt\"\n";
    let mut cluster = Cluster::stopped(1, settings).without_bootstrap();
    write(&cluster, "password.txt", "sesame");
    let log = write_commands(&cluster, ["SET key 1".to_owned()]);
    import_offline(&cluster, &log, "").succeeds_with(&["Imported"]);
    cluster.start_all();
    let anonymous = cluster.access().clone();
    cluster.set_access(anonymous.clone().with_login("default", "sesame"));
    assert_eq!(call(&cluster, "GET key"), Reply::bulk("1"));
    cluster.set_access(anonymous);
    let refusal = cluster.call(0, &["GET", "key"]).expect("the node replies");
    assert!(matches!(&refusal, Reply::Error(text) if text.starts_with("NOAUTH")), "{refusal:?}");
}

#[test]
fn the_next_steps_say_how_to_add_the_standby() {
    let mut cluster = Cluster::stopped(2, "").without_bootstrap();
    cluster.set_each_node_settings(&["", "role = \"standby\""]);
    let log = write_commands(&cluster, ["SET key 1".to_owned()]);
    import_offline(&cluster, &log, "").succeeds_with(&["Imported", "`arakoon member sync`"]);
}
