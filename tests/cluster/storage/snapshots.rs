//! Snapshots, and the removal of what they replace, stay out of the clients' way.

use std::fs::File;
use std::io::Read;
use std::process::Command;
use std::time::{Duration, Instant};

use resp::Reply;
use test_support::{Cluster, eventually, run};

#[test]
fn writes_do_not_wait_for_the_removal_of_the_log() {
    let settings = "snapshot_every = \"1MiB\"\nlog_segment = \"64KiB\"\nlog_keep = \"0B\"";
    let mut cluster = Cluster::stopped(1, settings);
    let [library, gate, reached] =
        ["hung_removal.so", "gate", "reached"].map(|name| cluster.file().with_file_name(name));
    let source = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/cluster/storage/hung_removal.c");
    let built = run(Command::new("cc")
        .args([format!("-DGATE={gate:?}"), format!("-DREACHED={reached:?}")])
        .args(["-shared", "-fPIC", source, "-o"])
        .arg(&library));
    assert!(built.status.success(), "{built:?}");
    cluster.spawn(0, cluster.serve(0).env("LD_PRELOAD", library));
    let mut client = cluster.connect(cluster.master()).expect("connect");
    let value = "v".repeat(30_000);
    let mut write = || {
        for _ in 0..10 {
            assert_eq!(client.call(&["SET", "key", &value]).expect("write"), Reply::OK);
        }
    };
    std::fs::write(&gate, "").expect("create the file");
    eventually("a removal hangs", || {
        write();
        reached.exists().then_some(())
    });
    write();
}

/// A program that copies the node's directory can have that file open.
#[test]
fn a_replaced_snapshot_stays_whole_for_another_process() {
    let cluster = Cluster::single_node();
    let save = |key| {
        for words in [&["SET", key, "value"][..], &["SAVE"]] {
            assert_eq!(cluster.redis_cli(cluster.master(), words), "OK");
        }
    };
    save("first");
    let index = cluster.report(0).and_then(|report| report.number("head_index"));
    let path = cluster.dir(0).join(format!("heads/{:016x}.head", index.expect("a snapshot")));
    let (whole, mut file) = (std::fs::read(&path).expect("read"), File::open(&path).expect("open"));
    // The third snapshot begins only after the first is removed.
    ["second", "third"].into_iter().for_each(save);
    let mut copy = Vec::new();
    file.read_to_end(&mut copy).expect("read");
    assert!(!path.exists());
    assert_eq!(copy, whole);
}

#[test]
fn replicas_write_a_snapshot_in_turns_after_the_master() {
    // 17 MB make a turn of over 2 s.
    const TURN: Duration = Duration::from_secs(2);
    let cluster = Cluster::start_with("lease = \"5s\"");
    let master = cluster.master();
    let mut client = cluster.connect(master).expect("connect");
    let mut call = |words: &[&str]| {
        let reply = client.call(words).expect("call");
        assert!(!matches!(reply, Reply::Error(_)), "{reply:?}");
    };
    let (large, small) = ("v".repeat(1_000_000), "v".repeat(20_000));
    (0..17).for_each(|key| call(&["SET", &key.to_string(), &large]));
    let replicas = cluster.all_but(master);
    replicas.iter().for_each(|node| cluster.wait_until_caught_up(*node));
    let head = |node| cluster.report(node).and_then(|report| report.number("head_index"));
    let filled = cluster.report(master).and_then(|report| report.number("applied_index"));
    // A node at rest takes no turns.
    call(&["SET", "small", &small]);
    let (began, mut took) = (Instant::now(), [None; 3]);
    call(&["BGSAVE"]);
    eventually("all nodes have the snapshot", || {
        call(&["SET", "small", &small]);
        for node in (0..3).filter(|node| head(*node) >= filled) {
            took[node].get_or_insert(began.elapsed());
        }
        took.iter().all(Option::is_some).then_some(())
    });
    assert!(took[replicas[0]] > Some(TURN) && took[replicas[1]] > Some(2 * TURN), "{took:?}");
}
