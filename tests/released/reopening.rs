//! The steps that the tests of each cluster version share.

use std::path::Path;

use test_support::{Cluster, eventually};

use crate::common::{ask, open};

/// The expected state of a fixture's node.
pub trait Expected: Sized {
    /// Returns the state that the release has left.
    fn released() -> Self;

    /// Asserts that the node has this state.
    fn check(&self, cluster: &Cluster);

    /// Makes the same changes to the node and to this state.
    fn change(&mut self, cluster: &Cluster);

    /// Checks the released contents, writes on top of them, and checks that the log replays those writes.
    fn check_and_continue(cluster: &mut Cluster) {
        let mut contents = Self::released();
        contents.check(cluster);
        contents.change(cluster);
        contents.check(cluster);
        assert!(cluster.stop(0).success());
        let rebuilds = |cluster: &Cluster| cluster.log(0).matches("rebuilding the store").count();
        let before = rebuilds(cluster);
        cluster.start_node(0);
        contents.check(cluster);
        assert_eq!(rebuilds(cluster), before, "the new store opens as it is");
        cluster.kill(0);
        remove_store(cluster.dir(0));
        cluster.start_node(0);
        contents.check(cluster);
    }
}

pub fn remove_store(node: &Path) {
    std::fs::remove_dir_all(node.join("store")).expect("remove the store");
}

/// Starts the fixture's node, and asserts that it rebuilds the store because of its format.
pub fn open_and_rebuild(fixture: &str, engine: &'static str) -> Cluster {
    let cluster = open(fixture, engine);
    cluster.wait_for_log(0, "ready for");
    let log = cluster.log(0);
    assert!(log.contains(&format!("the previous run used the engine {engine}")), "{log}");
    cluster
}

/// Waits until the replay of the log has written the snapshot at `index`, and returns its hash.
pub fn snapshot_hash(cluster: &Cluster, index: u64) -> String {
    let report = eventually("the last snapshot is written again", || {
        cluster.report(0).filter(|report| report.number("head_index") == Some(index))
    });
    report.text("head_hash").to_owned()
}

/// Returns the index and the hash of the release's last snapshot.
pub fn last_snapshot(node: &Path) -> (u64, String) {
    let text = std::fs::read_to_string(node.join("last-snapshot.txt")).expect("read");
    let field = |name: &str| {
        text.lines().find_map(|line| line.strip_prefix(name)).expect("the field").to_owned()
    };
    (field("head_index:").parse().expect("a number"), field("head_hash:"))
}

/// Asserts that the replay of the log writes that snapshot again.
pub fn check_replay(cluster: &Cluster, fixture: &str) {
    let (index, hash) = last_snapshot(cluster.dir(0));
    assert_eq!(snapshot_hash(cluster, index), hash, "{fixture}");
}

pub fn words(all: impl Iterator<Item = String>) -> String {
    all.collect::<Vec<_>>().join(" ")
}

#[track_caller]
pub fn assert_reply(cluster: &Cluster, lines: &str, expected: &str) {
    assert_eq!(ask(cluster, lines).replace('\n', " ").trim_end(), expected.trim_end(), "{lines}");
}
