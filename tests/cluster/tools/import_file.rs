//! `arakoon import --file` with files that a real Redis has written.

use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use resp::Reply;
use test_support::{Client, Cluster, WAIT_TIMEOUT, eventually, free_ports, program};

use super::{Outcome, arakoon, command, write};

/// A Redis that writes an append-only directory, and `dump.rdb` on SAVE.
struct Redis {
    child: Child,
    client: Client,
    dir: tempfile::TempDir,
}

impl Redis {
    fn start() -> Redis {
        let (dir, port) = (tempfile::tempdir().expect("a directory"), free_ports(1).to_string());
        let child = Command::new("redis-server")
            .args(["--bind", "127.0.0.1", "--port", &port, "--save", "", "--databases", "32"])
            .args(["--appendonly", "yes", "--appendfsync", "always", "--rdbcompression", "no"])
            .current_dir(dir.path())
            .stdout(Stdio::null())
            .spawn()
            .expect("redis-server is needed for this test: install it");
        let client = eventually("redis-server replies", || {
            let mut client = Client::connect(&format!("127.0.0.1:{port}"), WAIT_TIMEOUT).ok()?;
            (client.call(&["DBSIZE"]).ok()? == Reply::Integer(0)).then_some(client)
        });
        Redis { child, client, dir }
    }

    fn run(&mut self, lines: impl IntoIterator<Item = impl AsRef<str>>) {
        let replies = call_all(&mut self.client, lines);
        assert!(!replies.iter().any(|reply| matches!(reply, Reply::Error(_))), "{replies:?}");
    }

    fn save(&mut self) -> PathBuf {
        self.run(["SAVE"]);
        self.dir.path().join("dump.rdb")
    }

    /// Adds a list of 4 MB, which is imported in many pieces. A piece that is applied twice or not
    /// at all changes it.
    fn add_long_list(&mut self) {
        let line = |at| (0..100).fold("RPUSH long".to_owned(), |l, i| format!("{l} {at}-{i:0400}"));
        self.run((0..100).map(line));
    }

    /// Asserts that the cluster's master replies to the commands as this server does.
    #[track_caller]
    fn assert_same(&mut self, cluster: &Cluster, lines: &[&str]) {
        let mut master = cluster.connect(cluster.master()).expect("connect");
        let (expected, found) = (call_all(&mut self.client, lines), call_all(&mut master, lines));
        for ((line, expected), found) in lines.iter().zip(expected).zip(found) {
            assert!(expected == found, "{line}: {:.300}", format!("{found:?}"));
        }
    }
}

impl Drop for Redis {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

fn call_all(client: &mut Client, lines: impl IntoIterator<Item = impl AsRef<str>>) -> Vec<Reply> {
    let words = |line: &str| resp::split_words(line.as_bytes()).expect("the quotes are balanced");
    let commands: Vec<_> = lines.into_iter().map(|line| words(line.as_ref())).collect();
    client.set_timeout(WAIT_TIMEOUT);
    client.pipeline(&commands).expect("the server replies")
}

#[track_caller]
fn import(cluster: &Cluster, file: &Path, flags: &str) -> Outcome {
    let line = format!("import --connect {} {flags}", cluster.address(cluster.master()));
    Outcome::of(command(cluster, line.trim_end()).arg("--file").arg(file))
}

fn call(cluster: &Cluster, line: &str) -> Reply {
    call_all(&mut cluster.connect(cluster.master()).expect("connect"), [line]).remove(0)
}

#[track_caller]
fn assert_import_is_open(cluster: &Cluster) {
    let reply = call(cluster, "SET other 1");
    assert!(matches!(&reply, Reply::Error(text) if text.starts_with("IMPORTING")), "{reply:?}");
    arakoon(cluster, "status --config cluster.toml").succeeds_with(&["import \"file\" is open"]);
}

/// Starts an import from standard input through the master, and waits until some of `start` has been
/// applied.
fn start_import(cluster: &Cluster, start: &[u8]) -> Child {
    let master = cluster.master();
    let line = format!("import --file - --connect {}", cluster.address(master));
    let mut command = command(cluster, &line);
    let command = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut importer = command.spawn().expect("start the importer");
    importer.stdin.as_mut().expect("a pipe").write_all(start).expect("the importer reads");
    eventually("a group is applied", || {
        cluster.report(master)?.number("import_groups").filter(|groups| *groups > 0)
    });
    importer
}

fn finish_import(mut importer: Child, rest: &[u8]) -> Outcome {
    // An importer that fails closes the pipe, and its output says why.
    let _ = importer.stdin.take().expect("a pipe").write_all(rest);
    let output = importer.wait_with_output().expect("the importer exits");
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    Outcome { succeeded: output.status.success(), text }
}

const CONTENT: [&str; 16] = [
    "SET string value PXAT 4102444800000",
    "RPUSH list a b c",
    "HSET hash field value",
    "SADD set 1 2 3",
    "ZADD zset 1.5 a 2 b",
    "XADD stream 1-1 field value",
    "XGROUP CREATE stream group 0",
    "XREADGROUP GROUP group reader STREAMS stream >",
    "FUNCTION LOAD \"#!lua name=lib\\nredis.register_function('one', function() return 1 end)\"",
    "MULTI",
    "INCR counter",
    "SELECT 3",
    "INCR counter",
    "INCR counter",
    "SELECT 0",
    "EXEC",
];

const READS: [&str; 14] = [
    "DBSIZE",
    "GET string",
    "PEXPIRETIME string",
    "LRANGE list 0 -1",
    "HGETALL hash",
    "SORT set",
    "ZRANGE zset 0 -1 WITHSCORES",
    "XRANGE stream - +",
    "XPENDING stream group",
    "FCALL one 0",
    "GET counter",
    "SELECT 3",
    "GET counter",
    "SELECT 0",
];

#[test]
fn every_kind_of_file_is_imported_and_existing_data_needs_a_flag() {
    let cluster = Cluster::single_node();
    let mut redis = Redis::start();
    redis.run(CONTENT);
    let rdb = redis.save();
    import(&cluster, &rdb, "").succeeds_with(&["Imported 8 keys"]);
    redis.assert_same(&cluster, &READS);

    call(&cluster, "SET mine 1");
    call(&cluster, "RPUSH list d");
    import(&cluster, &rdb, "").fails_with(&["--replace", "--merge"]);
    import(&cluster, &rdb, "--merge").succeeds_with(&[]);
    assert_eq!(call(&cluster, "GETDEL mine"), Reply::bulk("1"));
    redis.assert_same(&cluster, &READS);

    let zipped = rdb.with_extension("gz");
    let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    encoder.write_all(&std::fs::read(&rdb).expect("read")).expect("compress");
    std::fs::write(&zipped, encoder.finish().expect("compress")).expect("write");
    for file in [zipped, redis.dir.path().join("appendonlydir")] {
        call(&cluster, "SET mine 1");
        import(&cluster, &file, "--replace").succeeds_with(&["Imported"]);
        redis.assert_same(&cluster, &READS);
    }
}

#[test]
fn an_import_survives_the_death_of_the_master() {
    let mut cluster = Cluster::start();
    let mut redis = Redis::start();
    redis.add_long_list();
    let file = std::fs::read(redis.save()).expect("read");
    let (start, rest) = file.split_at(file.len() * 3 / 4);
    let importer = start_import(&cluster, start);
    cluster.kill(cluster.master());
    finish_import(importer, rest).succeeds_with(&["Imported 1 key"]);
    redis.assert_same(&cluster, &["LRANGE long 0 -1", "SET other 1"]);
}

#[test]
fn an_interrupted_import_resumes_only_with_the_same_file() {
    let mut cluster = Cluster::single_node();
    let (mut redis, mut other) = (Redis::start(), Redis::start());
    redis.add_long_list();
    other.run(["RPUSH long first"]);
    other.add_long_list();
    let rdb = redis.save();
    let file = std::fs::read(&rdb).expect("read");
    let mut killed = start_import(&cluster, &file[..file.len() * 3 / 4]);
    killed.kill().and_then(|()| killed.wait()).expect("kill the importer");
    cluster.kill(0);
    cluster.start_node(0);
    assert_import_is_open(&cluster);
    import(&cluster, &other.save(), "--replace").fails_with(&["another file", "AK.IMPORT ABORT"]);
    import(&cluster, &rdb, "").succeeds_with(&["resuming", "Imported 1 key"]);
    redis.assert_same(&cluster, &["LRANGE long 0 -1"]);

    // An importer that is still running is locked out by the next one.
    call(&cluster, "FLUSHALL");
    let (start, rest) = file.split_at(file.len() * 3 / 4);
    let replaced = start_import(&cluster, start);
    import(&cluster, &rdb, "").succeeds_with(&["resuming"]);
    finish_import(replaced, rest).fails_with(&["the cluster replied: ERR", "incomplete"]);
    redis.assert_same(&cluster, &["LRANGE long 0 -1"]);
}

#[test]
fn a_damaged_file_is_never_complete() {
    let cluster = Cluster::single_node();
    let mut redis = Redis::start();
    redis.add_long_list();
    let rdb = redis.save();
    let (mut file, bad) = (std::fs::read(&rdb).expect("read"), rdb.with_extension("bad"));
    std::fs::write(&bad, &file[..file.len() - 100]).expect("write");
    call(&cluster, "SET mine 1");
    import(&cluster, &bad, "--replace").fails_with(&[
        "at byte",
        "truncated",
        "Nothing was changed",
    ]);
    assert_eq!(call(&cluster, "GETDEL mine"), Reply::bulk("1"));

    import(&cluster, &bad, "").fails_with(&["at byte", "truncated", "incomplete"]);
    assert_import_is_open(&cluster);
    import(&cluster, &rdb, "").succeeds_with(&["resuming"]);
    redis.assert_same(&cluster, &["LRANGE long 0 -1", "FLUSHALL"]);

    let digits = file.windows(100).position(|it| it == [b'0'; 100]).expect("an element");
    file[digits + 50] = b'1';
    std::fs::write(&bad, &file).expect("write");
    import(&cluster, &bad, "").fails_with(&["at byte", "checksum", "incomplete"]);
    import(&cluster, &rdb, "").fails_with(&["another file"]);
    assert_eq!(call(&cluster, "AK.IMPORT ABORT"), Reply::OK);
    assert_eq!(call(&cluster, "DBSIZE"), Reply::Integer(0));
}

#[test]
fn what_does_not_fit_is_listed_and_skipped_only_on_request() {
    let cluster = Cluster::single_node();
    let mut redis = Redis::start();
    redis.run(["SET fits 1", "SETRANGE huge 16777216 x", "SELECT 20", "SET far 1"]);
    let rdb = redis.save();
    let mut dry_run = Command::new(program());
    dry_run.args(["import", "--dry-run", "--file"]).arg(&rdb);
    Outcome::of(&mut dry_run).fails_with(&["\"huge\"", "\"far\"", "2 items would not fit"]);
    import(&cluster, &rdb, "").fails_with(&["\"huge\"", "--skip-unsupported"]);
    import(&cluster, &rdb, "--skip-unsupported").succeeds_with(&["\"far\"", "Skipped 2 items"]);
    assert_eq!(call(&cluster, "KEYS *"), Reply::Array(vec![Reply::bulk("fits")]));

    let lines =
        ["JSON.SET a $ 1", "RENAME a b", "APPEND b x", "JSON.SET c $ 1", "SET c 1", "INCR c"];
    let aof = write_commands(&cluster, lines.map(str::to_owned));
    import(&cluster, &aof, "--replace --skip-unsupported").succeeds_with(&[
        "JSON.SET a",
        "RENAME a",
        "Skipped 3 items",
    ]);
    assert_eq!(call(&cluster, "MGET b c"), Reply::Array(vec![Reply::Null, Reply::bulk("2")]));
}

#[test]
fn commands_that_exceed_a_budget_only_together_are_imported() {
    let cluster = Cluster::single_node();
    // Each reply of GETEX counts against the 512 MiB of one request.
    let reads = std::iter::repeat_n(["GETEX big", "INCR counter"], 34).flatten();
    let lines = std::iter::once("SETRANGE big 16000000 x").chain(reads);
    let aof = write_commands(&cluster, lines.map(str::to_owned));
    import(&cluster, &aof, "").succeeds_with(&["Imported 69 commands"]);
    assert_eq!(call(&cluster, "GET counter"), Reply::bulk("34"));
}

/// Writes an append-only file beside the config file, and returns its path.
fn write_commands(cluster: &Cluster, lines: impl IntoIterator<Item = String>) -> PathBuf {
    let mut file = bytes::BytesMut::new();
    for line in lines {
        resp::encode_request(&line.split(' ').collect::<Vec<_>>(), &mut file);
    }
    write(cluster, "commands.aof", &String::from_utf8_lossy(&file));
    cluster.file().with_file_name("commands.aof")
}
