//! The backups of the release 047b05e6.
//!
//! `tests/fixtures/backup-2.tar.gz` has a node's directory `n1`, and two backups of that node:
//! `backup` was written to a directory, and `prefix` has the objects of a bucket. The snapshot holds
//! a memory limit, an index and one JSON document. The log after it adds a hash and a second
//! document, and changes that.

use std::path::Path;
use std::process::Command;

use tempfile::TempDir;
use test_support::{Cluster, eventually, run, text};

use super::{Outcome, arakoon, ask, lose_all};

/// Starts the fixture's node. The backups are beside its config.
pub fn start() -> Cluster {
    let dir = TempDir::new().expect("create a directory");
    let archive = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/backup-2.tar.gz");
    assert!(
        run(Command::new("tar").arg("-xzf").arg(archive).arg("-C").arg(dir.path()))
            .status
            .success()
    );
    Cluster::start_custom(dir, 1, "", |_| "sled", "fixture")
}

/// Verifies and continues the backup at `place`, and restores its old and its new end.
pub fn check(mut cluster: Cluster, place: &str, run: impl Fn(&Cluster, &str) -> Outcome) {
    run(&cluster, &format!("backup --verify {place}")).succeeds_with(&["All files are intact"]);
    run(&cluster, &format!("restore --from {place} --dir old")).succeeds_with(&["Restored 3 keys"]);
    ask(&cluster, &["JSON.SET", "book:3", "$", r#"{"title":"Paxos made new","year":2031}"#]);
    let continued = run(&cluster, &format!("backup --config cluster.toml --to {place}"));
    continued.succeeds_with(&["complete and verified"]);
    assert!(!continued.has(&["WARNING"]), "{}", continued.text);
    for (until, found) in
        [("", r#"[:2, "book:2", "book:3"]"#), (" --until 11", r#"[:1, "book:2"]"#)]
    {
        lose_all(&mut cluster);
        run(&cluster, &format!("restore --from {place} --config cluster.toml --node n1{until}"))
            .succeeds_with(&["Restored"]);
        cluster.start_all();
        let search =
            ["FT.SEARCH", "books", "paxos @year:[2007 +inf]", "NOCONTENT", "SORTBY", "year"];
        eventually(found, || (text::of(&ask(&cluster, &search)) == found).then_some(()));
        assert_eq!(cluster.redis_cli(0, &["CONFIG", "GET", "maxmemory"]), "maxmemory\n67108864");
        assert_eq!(cluster.redis_cli(0, &["HGET", "hash", "field"]), "value");
    }
}

#[test]
fn a_released_backup_in_a_directory_is_restored_and_continued() {
    for place in ["backup", "prefix"] {
        check(start(), place, arakoon);
    }
}
