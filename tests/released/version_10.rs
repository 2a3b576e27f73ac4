//! The data of cluster version 10, which has standby nodes, takeovers, and users that are kept in a database.
//!
//! `tests/fixtures/make-version-10` has made `cluster-version-10-regions` with a build shortly before the release
//! 0.10.0. The standby n2 has taken over. n1 is fenced, and has one write that n2 lacks.

use tempfile::TempDir;
use test_support::{Cluster, eventually};

use crate::common::{ask, extract, plain};
use crate::reopening::{assert_reply, remove_store};
use crate::tool::succeeds;

fn unpack() -> Cluster {
    let dir = TempDir::new().expect("create a directory");
    extract("cluster-version-10-regions", dir.path());
    let mut cluster =
        Cluster::stopped_in(dir, 2, "lease = \"5s\"\nredis_cluster = false").without_bootstrap();
    cluster.set_each_node_settings(&["", "role = \"standby\""]);
    cluster
}

#[test]
fn the_successor_has_its_data_and_users_with_or_without_its_store() {
    for keeps_store in [true, false] {
        let mut cluster = unpack();
        if !keeps_store {
            remove_store(cluster.dir(1));
        }
        cluster.start_node(1);
        assert_reply(&cluster, "AUTH team secret\nMGET before lost saved logged", "1  3 4");
        let refusal = ask(&cluster, "AUTH team secret\nSELECT 1");
        assert!(refusal.starts_with("NOPERM"), "{refusal}");
    }
}

#[test]
fn the_old_node_stays_fenced_and_returns_with_its_lost_write() {
    let mut cluster = unpack();
    cluster.start_node(0);
    let reply = eventually("the node has started", || {
        let reply = plain(&cluster.call(0, &["GET", "lost"]).ok()?);
        (!reply.starts_with("LOADING")).then_some(reply)
    });
    assert!(reply.starts_with("CLUSTERDOWN") && reply.contains("fenced"), "{reply}");
    cluster.start_node(1);
    assert_eq!(cluster.master(), 1);
    succeeds(&cluster, "standby return --config cluster.toml", &["committed SET lost 2"]);
}
