//! `tests/fixtures/backup-1.tar.gz` has format 1. It begins with the empty state, and has entries,
//! a second snapshot and further entries. Its last writes are FLUSHALL and `SET after flush`.
//! Its file `before-flush` has the index and a time just before those.

use super::RESTORE;
use crate::common::{ask, unpack_backup};
use crate::tool::{fails, succeeds};

#[test]
fn a_backup_of_format_1_is_restored() {
    let (mut cluster, _) = unpack_backup("backup-1");
    let moment =
        std::fs::read_to_string(cluster.file().with_file_name("before-flush")).expect("read");
    let (index, time) = moment.trim().split_once(' ').expect("an index and a time");
    let by_index = format!("restore --from backup --dir single --until {index}");
    succeeds(&cluster, &by_index, &["Restored 5 keys"]);
    succeeds(&cluster, "restore --from backup --dir last", &["Restored 1 key "]);
    let too_late = format!("{RESTORE} --until 2999-01-01T00:00");
    fails(&cluster, &too_late, &["taken as UTC", "does not cover", "it covers 20"]);
    assert!(!cluster.dir(0).exists());
    succeeds(&cluster, &format!("{RESTORE} --until {time}"), &[&format!("(index {index})")]);
    cluster.start_all();
    assert_eq!(ask(&cluster, "GET string"), "second");
    assert_eq!(ask(&cluster, "LRANGE list 0 -1"), "a\nb\nc");
    assert_eq!(ask(&cluster, "HGET hash field"), "value");
    assert_eq!(ask(&cluster, "PEXPIRETIME expiring"), "4102444800000");
    assert_eq!(ask(&cluster, "SELECT 3\nGET other"), "database");
    assert_eq!(ask(&cluster, "FCALL answer 0"), "42");
    assert_eq!(ask(&cluster, "ACL USERS"), "app\ndefault");
}

#[test]
fn the_writes_of_the_released_format_are_listed() {
    let (cluster, _) = unpack_backup("backup-1");
    succeeds(
        &cluster,
        "history --from backup --key after",
        &["FLUSHALL", " after\n", "Listed 2 writes"],
    );
}
