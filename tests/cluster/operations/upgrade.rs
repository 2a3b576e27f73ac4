//! Cluster versions on real nodes: bootstrap, rolling upgrade, rollback, and the refusal of an old
//! binary.
//!
//! `ARAKOON_RELEASED` names the binary of an earlier release; `.ci/soak` builds one for each
//! release. Tests that need this binary report that they are skipped if it is not given.

use std::path::PathBuf;
use std::process::Command;

use arakoon_state::keyspace::CLUSTER_VERSION;
use tempfile::TempDir;
use test_support::{Cluster, eventually, program, released_program, report_skipped, run};

/// Waits until a node has applied this cluster version.
pub fn wait_for_version(cluster: &Cluster, member_id: usize, version: u16) {
    eventually(&format!("cluster version {version}"), || {
        (cluster.report(member_id)?.number("cluster_version")? == u64::from(version)).then_some(())
    });
}

/// Waits until the output of `arakoon status` contains `text`.
fn wait_for_status(cluster: &Cluster, text: &str) {
    eventually(text, || {
        let output = run(Command::new(program()).args(["status", "--config"]).arg(cluster.file()));
        String::from_utf8_lossy(&output.stdout).contains(text).then_some(())
    });
}

/// A cluster that was bootstrapped by an earlier release, with a counter key that detects lost
/// writes.
struct Upgrading {
    cluster: Cluster,
    released: PathBuf,
    acknowledged: u64,
}

impl Upgrading {
    fn start() -> Option<Upgrading> {
        let Some(released) = released_program() else {
            report_skipped("set ARAKOON_RELEASED to the program of an earlier release");
            return None;
        };
        let dir = TempDir::new().expect("create a directory");
        let cluster = Cluster::start_with_program(dir, 3, "", &released);
        let mut upgrading = Upgrading { cluster, released, acknowledged: 0 };
        upgrading.write();
        Some(upgrading)
    }

    /// Increments the counter, and checks that no acknowledged increment was lost.
    fn write(&mut self) {
        let count = eventually("a write is acknowledged", || {
            let reply = self.cluster.redis_cli(self.cluster.master_now()?, &["incr", "count"]);
            reply.parse::<u64>().ok()
        });
        assert!(count > self.acknowledged, "{} were acknowledged, now {count}", self.acknowledged);
        self.acknowledged = count;
    }

    /// Restarts the nodes one at a time with the executable `program`, and makes a write after each
    /// restart.
    fn roll(&mut self, member_count: std::ops::Range<usize>, program: PathBuf) {
        for member_id in member_count {
            self.cluster.switch_program(member_id, &program);
            self.write();
        }
    }

    /// Returns the cluster version of the earlier release. Call it before any node is upgraded.
    fn released_version(&self) -> u16 {
        let report = eventually("a report", || self.cluster.report(self.cluster.master()));
        // INFO has the version only from version 2 on. Hashes came with version 1.
        let has_hashes = || self.cluster.redis_cli(self.cluster.master(), &["hlen", "none"]) == "0";
        report.number("cluster_version").unwrap_or_else(|| has_hashes().into()) as u16
    }

    fn upgrade_command(&self) -> String {
        self.cluster.redis_cli(self.cluster.master(), &["ak.upgrade"])
    }
}

#[test]
fn a_new_cluster_has_the_highest_version() {
    let cluster = Cluster::start();
    (0..3).for_each(|member_id| wait_for_version(&cluster, member_id, CLUSTER_VERSION));
    let status =
        format!("Cluster version {0}; highest supported: n1 {0}, n2 {0}, n3 {0}.", CLUSTER_VERSION);
    wait_for_status(&cluster, &status);
    assert_eq!(cluster.redis_cli(cluster.master(), &["ak.upgrade"]), CLUSTER_VERSION.to_string());
}

#[test]
fn old_and_new_nodes_serve_together_and_take_over_from_each_other() {
    let Some(mut it) = Upgrading::start() else { return };
    let released_version = it.released_version();
    // Upgrade the master last, as the manual says. Kill the master in each iteration, so that the
    // old and new releases take over from each other.
    for _ in 0..3 {
        let old = |member_id: &usize| it.cluster.program(*member_id) == it.released;
        let master = it.cluster.master();
        let next = (0..3).filter(old).find(|member_id| *member_id != master).unwrap_or(master);
        it.roll(next..next + 1, program());
        let master = it.cluster.master();
        it.cluster.kill(master);
        it.write();
        it.cluster.start_node(master);
        it.cluster.wait_until_healthy();
        it.write();
    }
    // A cluster of version 0 moves to version 1 without any delay. Every other upgrade starts only
    // after ten minutes.
    (0..3).for_each(|member_id| wait_for_version(&it.cluster, member_id, released_version.max(1)));
    if released_version < CLUSTER_VERSION {
        wait_for_status(&it.cluster, &format!("Upgrade: version {CLUSTER_VERSION} begins in 9m"));
    }
    assert_eq!(it.upgrade_command(), CLUSTER_VERSION.to_string());
    it.write();
}

#[test]
fn a_rollback_works_until_the_raise_and_is_refused_after_it() {
    let Some(mut it) = Upgrading::start() else { return };
    let released_version = it.released_version();
    // A cluster at version 0 moves to version 1 as soon as its last node is upgraded. In that case,
    // leave one node on the old release, so that the others can still be rolled back.
    let is_version_0 = released_version == 0;
    let upgraded = if is_version_0 { 0..2 } else { 0..3 };
    it.roll(upgraded.clone(), program());
    it.roll(upgraded, it.released.clone());
    if released_version == CLUSTER_VERSION {
        // There is no raise, so a rollback is never refused.
        return;
    }

    it.roll(0..2, program());
    let obstacle = format!("n3 supports only version {released_version}");
    wait_for_status(
        &it.cluster,
        &format!("Upgrade: version {CLUSTER_VERSION} is blocked because {obstacle}."),
    );
    // The cluster version must not be raised while a node is down. Even if that node was upgraded,
    // it may restart with the old binary.
    if !is_version_0 {
        it.roll(2..3, program());
    }
    it.cluster.stop(2);
    eventually("the raise is refused", || {
        let expected = format!(
            "TRYAGAIN AK.UPGRADE needs cluster version {CLUSTER_VERSION}, but n3 is not connected"
        );
        it.upgrade_command().starts_with(&expected).then_some(())
    });
    it.cluster.set_program(2, &program());
    it.cluster.start_node(2);
    eventually("the raise", || (it.upgrade_command() == CLUSTER_VERSION.to_string()).then_some(()));
    (0..3).for_each(|member_id| wait_for_version(&it.cluster, member_id, CLUSTER_VERSION));

    it.cluster.stop(2);
    it.cluster.set_program(2, &it.released);
    let (exit, output) = it.cluster.refuses_to_start(2);
    let refusal = format!("has format version {}", 2 * CLUSTER_VERSION - 1);
    assert!(!exit.success() && output.contains(&refusal), "{exit}: {output}");

    // With an empty data directory the old release starts, but the other nodes refuse to admit it.
    std::fs::remove_dir_all(it.cluster.dir(2)).expect("the node has a directory");
    it.cluster.start_node(2);
    eventually("the old node is refused", || it.cluster.log(2).contains(&obstacle).then_some(()));
    it.write();
    assert_eq!(it.cluster.exit_status(2), None);
    assert_eq!(eventually("a report", || it.cluster.report(2)).number("last_index"), Some(0));
    it.roll(2..3, program());
}
