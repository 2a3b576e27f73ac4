//! The backups of the release 047b05e6.
//!
//! `tests/fixtures/backup-2.tar.gz` has a node's directory `n1`, and two backups of that node:
//! `backup` was written to a directory, and `prefix` has the objects of a bucket. The snapshot holds
//! a memory limit, an index and one JSON document. The log after it adds a hash and a second
//! document, and changes that.

use tempfile::TempDir;
use test_support::{Cluster, eventually};

use super::{ask, extract, lose};

/// Starts the fixture's node. The backups are beside its config.
pub fn start() -> Cluster {
    let dir = TempDir::new().expect("create a directory");
    extract("backup-2", dir.path());
    super::start(dir, "sled", "")
}

/// Verifies and continues the backup at `place`, and restores its old and its new end.
///
/// `succeeds` runs `arakoon` with the words of a line, asserts that it succeeds and prints the
/// phrases, and returns its output.
pub fn check(
    mut cluster: Cluster,
    place: &str,
    succeeds: impl Fn(&Cluster, &str, &[&str]) -> String,
) {
    succeeds(&cluster, &format!("backup --verify {place}"), &["All files are intact"]);
    succeeds(&cluster, &format!("restore --from {place} --dir old"), &["Restored 3 keys"]);
    assert_eq!(
        ask(&cluster, r#"JSON.SET book:3 $ '{"title":"Paxos made new","year":2031}'"#),
        "OK"
    );
    let back_up = format!("backup --config cluster.toml --to {place}");
    let continued = succeeds(&cluster, &back_up, &["complete and verified"]);
    assert!(!continued.contains("WARNING"), "{continued}");
    for (until, found) in [("", "2\nbook:2\nbook:3"), (" --until 11", "1\nbook:2")] {
        lose(&mut cluster);
        let restore = format!("restore --from {place} --config cluster.toml --node n1{until}");
        succeeds(&cluster, &restore, &["Restored"]);
        cluster.start_all();
        let search = "FT.SEARCH books 'paxos @year:[2007 +inf]' NOCONTENT SORTBY year";
        eventually(found, || (ask(&cluster, search) == found).then_some(()));
        assert_eq!(ask(&cluster, "CONFIG GET maxmemory"), "maxmemory\n67108864");
        assert_eq!(ask(&cluster, "HGET hash field"), "value");
    }
}
