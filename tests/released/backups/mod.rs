//! The backups of each format, and new backups of released data.

mod damage;
mod encrypted;
mod format_1;

use resp::Reply;
use test_support::Cluster;

use crate::common::{backup_2, call, connect, lose, open, plain};
use crate::tool::succeeds;

const BACK_UP: &str = "backup --config cluster.toml --to backup";
const RESTORE: &str = "restore --from backup --config cluster.toml --node n1";

#[test]
fn a_released_backup_in_a_directory_is_restored_and_continued() {
    for place in ["backup", "prefix"] {
        backup_2::check(backup_2::start(), place, succeeds);
    }
}

/// Returns every key with its DUMP.
fn dumps(cluster: &Cluster) -> Vec<(String, Reply)> {
    let mut client = connect(cluster);
    let keys = plain(&call(&mut client, "KEYS *"));
    let dump = |key: &str| match call(&mut client, &format!("DUMP '{key}'")) {
        dump @ Reply::Bulk(_) => (key.to_owned(), dump),
        other => panic!("{key} has no dump: {other:?}"),
    };
    keys.lines().map(dump).collect()
}

/// The fixtures' logs have entries of the cluster versions 0 and 1.
#[test]
fn entries_of_older_cluster_versions_replay_as_they_ran() {
    for (fixture, engine) in [("version-0.1.0-sled", "sled"), ("cluster-version-1-fjall", "fjall")]
    {
        let mut cluster = open(fixture, engine);
        let before = dumps(&cluster);
        succeeds(&cluster, BACK_UP, &[]);
        lose(&mut cluster);
        succeeds(&cluster, RESTORE, &["Restored"]);
        cluster.start_all();
        assert!(!before.is_empty() && dumps(&cluster) == before, "{fixture}");
    }
}

/// Returns the option without which `restore` refuses a backup that has lost its manifest.
#[track_caller]
fn advised_until(cluster: &test_support::Cluster, restore: &str) -> String {
    let text = crate::tool::fails(cluster, restore, &["may have lost its end"]);
    text[text.rfind("--until ").expect(&text)..].trim().to_owned()
}
