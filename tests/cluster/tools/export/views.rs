//! An export reads a view of the store, with either engine.

use resp::Reply;
use test_support::{Client, Cluster, WAIT_TIMEOUT, eventually};

use super::{Server, ask, file, master};

/// Their values take more than twice the memtables, so the engine has more of them than a view may keep.
const KEYS: usize = 192;
const VALUE_BYTES: usize = 256 << 10;

/// Starts a node whose memtables are smaller than its data.
fn small_node(engine: &'static str) -> Cluster {
    let dir = tempfile::tempdir().expect("a directory");
    let mut cluster = Cluster::start_custom(dir, 1, "lease = \"5s\"", |_| engine, "test");
    cluster.stop(0);
    cluster.set_node_settings("memory = \"256MiB\"");
    cluster.start_node(0);
    cluster.wait_until_healthy();
    cluster
}

/// Fills the first `keys` keys with one letter.
fn fill(client: &mut Client, keys: usize, letter: char) {
    let value = letter.to_string().repeat(VALUE_BYTES);
    for key in 0..keys {
        eventually("the write is accepted", || {
            client.set_timeout(WAIT_TIMEOUT);
            let reply = client.call(&["SET", &format!("{key:02}"), &value]).expect("a reply");
            (reply == Reply::OK).then_some(())
        });
    }
}

/// Appends the next part of the connection's export, and returns whether more follow.
fn read_part(reader: &mut Client, exported: &mut Vec<u8>) -> Result<bool, String> {
    reader.set_timeout(WAIT_TIMEOUT);
    match reader.call(&["AK.EXPORT", "READ"]).expect("a reply") {
        Reply::Array(items) => match &items[..] {
            [_, _, _, Reply::Bulk(bytes)] => {
                exported.extend_from_slice(bytes);
                Ok(true)
            }
            _ => Ok(false),
        },
        other => Err(format!("{other:?}")),
    }
}

/// Begins an export, and returns its connection and its first bytes.
fn begin(cluster: &Cluster) -> (Client, Vec<u8>) {
    let (mut reader, mut exported) = (master(cluster), Vec::new());
    assert_eq!(ask(&mut reader, "AK.EXPORT START redis-7.0"), "+OK");
    while exported.is_empty() {
        assert_eq!(read_part(&mut reader, &mut exported), Ok(true));
    }
    (reader, exported)
}

#[test]
fn an_export_needs_no_snapshot_and_shows_its_first_moment() {
    for engine in ["sled", "sled-rows"] {
        let cluster = small_node(engine);
        let mut client = master(&cluster);
        let pairs = String::from_iter((0..2000).map(|it| format!(" {it} m{it}")));
        assert_eq!(ask(&mut client, &format!("ZADD z{pairs}")), ":2000");
        fill(&mut client, 32, 'a');
        let snapshots = cluster.log(0).matches("snapshot written").count();
        let (mut reader, mut exported) = begin(&cluster);
        assert_eq!(ask(&mut client, "ZREMRANGEBYRANK z 0 1500"), ":1501");
        fill(&mut client, 40, 'b');
        while read_part(&mut reader, &mut exported).expect("the export goes on") {}
        assert_eq!(cluster.log(0).matches("snapshot written").count(), snapshots);

        std::fs::write(file(&cluster, "dump.rdb"), exported).expect("write the file");
        let mut redis = Server::load(&cluster, "dump.rdb");
        for (line, reply) in [("DBSIZE", ":33"), ("ZCARD z", ":2000"), ("GETRANGE 31 0 0", "\"a\"")]
        {
            assert_eq!(redis.ask(line), reply, "{engine}: {line}");
        }
    }
}

#[test]
fn a_slow_reader_is_ended_before_it_keeps_much_memory() {
    let cluster = small_node("sled-rows");
    let mut client = master(&cluster);
    fill(&mut client, KEYS, 'a');
    let (mut reader, mut exported) = begin(&cluster);
    eventually("the export ends", || {
        // Each part restarts the limit for a stall.
        assert_eq!(read_part(&mut reader, &mut exported), Ok(true));
        fill(&mut client, KEYS, 'b');
        cluster.log(0).contains("read too slowly").then_some(())
    });
    let error = eventually("the error arrives", || read_part(&mut reader, &mut exported).err());
    assert!(error.contains("MiB of memory") && error.contains("read it faster"), "{error}");
    assert_eq!(ask(&mut reader, "AK.EXPORT START redis-7.0"), "+OK");
}
