//! Nodes with the default sizes on small volumes, and the space that they give back.

use std::ops::Range;

use resp::Reply;
use tempfile::TempDir;
use test_support::{Cluster, WAIT_TIMEOUT, eventually};

use super::full_disk::SmallDisk;

/// The cluster comes first, so that its node ends before the disk is unmounted.
struct Node {
    cluster: Cluster,
    disk: SmallDisk,
    random: fastrand::Rng,
}

fn start_node(volume_mib: usize) -> Option<Node> {
    let disk = SmallDisk::mount(volume_mib)?;
    let directory = TempDir::new_in(disk.path()).expect("create a directory");
    let cluster = Cluster::start_custom(directory, 1, "lease = \"5s\"", |_| "sled", "test");
    Some(Node { cluster, disk, random: fastrand::Rng::with_seed(1) })
}

impl Node {
    /// Sets each key to `bytes` that do not compress. Returns the first error.
    fn set(&mut self, keys: &[usize], bytes: usize) -> Option<Reply> {
        let set = |key: &usize| {
            let mut value = vec![0; bytes];
            self.random.fill(&mut value);
            vec![b"SET".to_vec(), key.to_string().into_bytes(), value]
        };
        let commands: Vec<_> = keys.iter().map(set).collect();
        let mut client = self.cluster.connect(0).expect("connect");
        client.set_timeout(WAIT_TIMEOUT);
        client
            .pipeline(&commands)
            .expect("the replies")
            .into_iter()
            .find(|reply| *reply != Reply::OK)
    }

    /// Writes 32 keys for each of these MiB.
    fn fill(&mut self, mibs: Range<usize>) {
        for mib in mibs {
            let keys: Vec<usize> = (32 * mib..32 * (mib + 1)).collect();
            assert_eq!(self.set(&keys, 32 << 10), None, "MiB {mib}:\n{}", self.cluster.log(0));
        }
    }

    fn succeeds(&self, command: &[&str]) {
        assert_eq!(self.cluster.redis_cli(0, command), "OK", "{command:?}");
    }
}

#[test]
fn an_empty_node_works_on_128_mib_and_refuses_a_write_that_does_not_fit() {
    let Some(mut node) = start_node(128) else { return };
    node.fill(0..4);
    node.disk.leave_free(33);
    node.fill(0..1);
    let refusal = node.set(&[0], 16_700_000);
    assert!(
        matches!(&refusal, Some(Reply::Error(text)) if text.starts_with("MISCONF")),
        "{refusal:?}"
    );
    node.fill(0..1);
    node.succeeds(&["SAVE"]);
}

#[test]
fn a_cache_of_a_fifth_of_its_volume_refuses_no_write() {
    let Some(mut node) = start_node(256) else { return };
    node.succeeds(&["CONFIG", "SET", "maxmemory", "50mb", "maxmemory-policy", "allkeys-lru"]);
    node.fill(0..60);
    node.succeeds(&["SAVE"]);
    node.fill(60..300);
}

#[test]
fn overwrites_go_on_where_the_data_barely_fits() {
    const DATA_MIB: usize = 28;
    let Some(mut node) = start_node(128) else { return };
    for mib in 0..6 * DATA_MIB {
        let key = |key| {
            if mib < DATA_MIB { 256 * mib + key } else { node.random.usize(..256 * DATA_MIB) }
        };
        let keys: Vec<usize> = (0..256).map(key).collect();
        eventually("the writes are accepted", || node.set(&keys, 4096).is_none().then_some(()));
    }
}

#[test]
fn deleted_values_leave_the_store_the_snapshot_and_the_log() {
    let Some(mut node) = start_node(512) else { return };
    node.cluster.stop_all();
    node.cluster.set_settings("lease = \"5s\"\nlog_segment = \"1MiB\"\nlog_keep = \"1MiB\"");
    node.cluster.start_all();
    node.cluster.wait_until_healthy();
    node.fill(0..60);
    let keys = (0..32 * 60).map(|key| key.to_string());
    let delete: Vec<String> = std::iter::once("DEL".to_owned()).chain(keys).collect();
    let deleted = node.cluster.connect(0).and_then(|mut client| client.call(&delete));
    assert_eq!(deleted.expect("a reply"), Reply::Integer(32 * 60));
    // A graceful stop flushes the deletions, which otherwise takes half a minute.
    node.cluster.stop_all();
    node.cluster.start_all();
    eventually("the space is free", || (node.disk.used_bytes() < 25 << 20).then_some(()));
}

#[test]
fn the_snapshot_from_before_a_flush_stays_until_its_space_is_needed() {
    let Some(mut node) = start_node(1024) else { return };
    node.fill(0..40);
    node.succeeds(&["SAVE"]);
    node.succeeds(&["FLUSHALL"]);
    let mib_in = |node: &Node, folder| {
        let files = std::fs::read_dir(node.cluster.dir(0).join(folder)).expect("list the files");
        files.flatten().flat_map(|file| file.metadata()).map(|file| file.len()).sum::<u64>() >> 20
    };
    for _ in 0..2 {
        node.cluster.stop_all();
        node.cluster.start_all();
        node.cluster.wait_until_healthy();
        // A store at rest may keep 16 MiB of obsolete rows.
        eventually("the store shrinks", || (mib_in(&node, "store") < 20).then_some(()));
        // A snapshot that is due would be proposed before these writes.
        node.fill(0..2);
    }
    assert!(mib_in(&node, "heads") >= 40, "{}", node.cluster.log(0));
    node.disk.leave_free(80);
    eventually("the snapshot is replaced", || (mib_in(&node, "heads") < 5).then_some(()));
}
