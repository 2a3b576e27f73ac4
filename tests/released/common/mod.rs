//! Unpacks the fixtures and talks to their nodes. `tests/cluster` includes this module too, for the
//! tests of fixtures that need other programs.

pub mod backup_2;
pub mod keys;

use std::path::{Path, PathBuf};
use std::process::Command;

use resp::{Reply, split_words};
use tempfile::TempDir;
use test_support::{Client, Cluster, WAIT_TIMEOUT, eventually, run};

/// A master steps down if its disk or its threads stall for a lease, and the outcome of a write is
/// then unknown.
pub const LONG_LEASE: &str = "lease = \"60s\"";
/// The errors of commands that did not run, and that a later attempt can avoid.
const REFUSALS: [&str; 5] = ["BUSY ", "CLUSTERDOWN ", "LOADING ", "NOREPLICAS ", "TRYAGAIN "];

/// Unpacks `tests/fixtures/FIXTURE.tar.gz` into `directory`.
pub fn extract(fixture: &str, directory: &Path) {
    let fixtures = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures");
    let archive = fixtures.join(format!("{fixture}.tar.gz"));
    let unpacked = run(Command::new("tar").arg("-xzf").arg(archive).arg("-C").arg(directory));
    assert!(unpacked.status.success(), "{unpacked:?}");
}

/// Unpacks `fixture` into a new temporary directory, as the data directory of node `n1`.
pub fn unpack_node(fixture: &str) -> TempDir {
    let dir = TempDir::new().expect("create a directory");
    let node = dir.path().join("n1");
    std::fs::create_dir(&node).expect("create a directory");
    extract(fixture, &node);
    dir
}

/// Starts the node in `dir`, with further lines in the `[cluster]` table.
pub fn start(dir: TempDir, engine: &'static str, settings: &str) -> Cluster {
    Cluster::start_custom(dir, 1, &format!("{LONG_LEASE}\n{settings}"), |_| engine, "fixture")
}

/// Starts a single-node cluster on this fixture.
pub fn open(fixture: &str, engine: &'static str) -> Cluster {
    start(unpack_node(fixture), engine, "")
}

/// Returns a stopped node without data, and the fixture's directory `backup` beside its config.
pub fn unpack_backup(fixture: &str) -> (Cluster, PathBuf) {
    let cluster = Cluster::stopped(1, &format!("{LONG_LEASE}\nredis_cluster = false"));
    extract(fixture, &cluster.file().with_file_name("."));
    let directory = cluster.file().with_file_name("backup");
    (cluster, directory)
}

/// Returns the files with this extension, oldest first.
pub fn files(directory: &Path, extension: &str) -> Vec<PathBuf> {
    let paths = std::fs::read_dir(directory).expect("list").map(|it| it.expect("a file").path());
    let mut paths: Vec<_> =
        paths.filter(|it| it.extension().is_some_and(|it| it == extension)).collect();
    paths.sort();
    paths
}

/// Kills the node, and removes its directory.
pub fn lose(cluster: &mut Cluster) {
    cluster.kill(0);
    std::fs::remove_dir_all(cluster.dir(0)).expect("remove the directory");
}

/// Waits until the node is the master, and connects to it.
pub fn connect(cluster: &Cluster) -> Client {
    Client::connect(cluster.address(cluster.master()), WAIT_TIMEOUT).expect("connect to the node")
}

/// Sends a command until it is not refused. `line` is quoted as for redis-cli.
#[track_caller]
pub fn call(client: &mut Client, line: &str) -> Reply {
    let words = split_words(line.as_bytes()).expect("balanced quotes");
    eventually(line, || {
        client.set_timeout(WAIT_TIMEOUT);
        match client.call(&words).expect("a reply") {
            Reply::Error(text) if REFUSALS.iter().any(|code| text.starts_with(code)) => None,
            reply => Some(reply),
        }
    })
}

/// Formats a reply with one line for each string, number or error, as redis-cli does for a pipe.
pub fn plain(reply: &Reply) -> String {
    match reply {
        Reply::Simple(text) | Reply::Error(text) => text.to_string(),
        Reply::Bulk(bytes) => String::from_utf8_lossy(bytes).into_owned(),
        Reply::Integer(number) => number.to_string(),
        Reply::Null | Reply::NullArray => String::new(),
        Reply::Array(replies) => replies.iter().map(plain).collect::<Vec<_>>().join("\n"),
        other => panic!("not a reply of RESP2: {other:?}"),
    }
}

/// Sends each line as a command on one new connection, and returns the last reply as [`plain`] text.
#[track_caller]
pub fn ask(cluster: &Cluster, lines: &str) -> String {
    let mut client = connect(cluster);
    let replies: Vec<Reply> = lines.lines().map(|line| call(&mut client, line)).collect();
    plain(replies.last().expect("there is a line"))
}
