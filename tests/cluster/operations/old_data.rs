//! The raise of old data, which must pass whatever else is wrong with a node.

use arakoon_state::keyspace::SERVING_VERSION;
use tempfile::TempDir;
use test_support::Cluster;

use super::upgrade::wait_for_version;
use crate::released::{ask, extract, start, unpack_node};
use crate::storage::full_disk::SmallDisk;

#[test]
fn the_users_of_the_config_are_stored_before_the_first_script() {
    let dir = unpack_node("cluster-version-1-fjall");
    std::fs::write(dir.path().join("users.acl"), "user ann on >secret ~a +@all").expect("write");
    let settings = "upgrade_after = \"never\"\n[auth]\nusers_file = \"users.acl\"";
    let cluster = start(dir, "fjall", settings);
    let write = |key| {
        ask(&cluster, &format!("AUTH ann secret\nEVAL \"return redis.call('set','{key}',1)\" 0"))
    };
    assert!(write("b").contains("ACL failure in script"));
    assert_eq!(write("a"), "OK");
    wait_for_version(&cluster, 0, SERVING_VERSION);
}

#[test]
fn the_raise_passes_a_full_disk_so_that_clients_can_delete() {
    let Some(disk) = SmallDisk::mount(100) else { return };
    let dir = TempDir::new_in(disk.path()).expect("create a directory");
    std::fs::create_dir(dir.path().join("n1")).expect("create a directory");
    extract("release-0.8.0-sled", &dir.path().join("n1"));
    disk.leave_free(2);
    let cluster = start(dir, "sled", "");
    wait_for_version(&cluster, 0, SERVING_VERSION);
    assert!(ask(&cluster, "SET new 1").starts_with("MISCONF"));
    assert_eq!(ask(&cluster, "FLUSHALL\nDBSIZE"), "0");
}

/// Version 1 has no entry that confirms a skip, so the raise must come first.
#[test]
fn a_panic_in_the_replay_delays_the_raise_until_the_operator_accepts_the_skip() {
    let mut cluster = Cluster::stopped_in(unpack_node("cluster-version-1-fjall"), 1, "");
    let config = std::fs::read_to_string(cluster.file()).expect("read the config");
    std::fs::write(cluster.file(), config.replace("\"test\"", "\"fixture\"")).expect("write");
    // The older snapshot leaves the command to the replay.
    std::fs::remove_file(cluster.dir(0).join("heads/000000000000003a.head")).expect("remove");
    cluster.plant("ARAKOON_PLANTED_PANIC", "weighted");
    cluster.start_node(0);
    cluster.wait_for_log(0, "--skip-failed-commands");
    wait_for_version(&cluster, 0, 1);
    cluster.stop(0);
    cluster.start_node_with_flag(0, "--skip-failed-commands");
    assert_eq!(ask(&cluster, "EXISTS weighted inter"), "1");
    wait_for_version(&cluster, 0, SERVING_VERSION);
}
