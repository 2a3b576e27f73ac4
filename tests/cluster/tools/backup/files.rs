//! The released format of backups, and damage to it.
//!
//! `tests/fixtures/backup-1.tar.gz` has format 1. It begins with the empty state, and has entries,
//! a second snapshot and further entries. Its last writes are FLUSHALL and `SET after flush`.
//! Its file `before-flush` has the index and a time just before those.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;

use arakoon::backup::storage::Directory;
use arakoon::backup::{Backup, Until};
use arakoon::disk::RealDisk;
use resp::Reply;
use test_support::{Cluster, run};

use super::{BACK_UP, RESTORE, arakoon, ask};

/// Returns a stopped node, and the fixture's directory beside its config.
pub fn unpack(fixture: &str) -> (Cluster, PathBuf) {
    let cluster = Cluster::stopped(1, "redis_cluster = false");
    let directory = cluster.file().with_file_name("backup");
    let archive =
        Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("tests/fixtures/{fixture}.tar.gz"));
    let beside = cluster.file().with_file_name(".");
    assert!(
        run(Command::new("tar").arg("-xzf").arg(archive).arg("-C").arg(beside)).status.success()
    );
    (cluster, directory)
}

/// Returns the files with this extension, oldest first.
pub fn files(directory: &Path, extension: &str) -> Vec<PathBuf> {
    let paths = std::fs::read_dir(directory).expect("list").map(|it| it.expect("a file").path());
    let mut paths: Vec<_> =
        paths.filter(|it| it.extension().is_some_and(|it| it == extension)).collect();
    paths.sort();
    paths
}

#[test]
fn a_backup_of_format_1_is_restored() {
    let (mut cluster, _) = unpack("backup-1");
    let moment =
        std::fs::read_to_string(cluster.file().with_file_name("before-flush")).expect("read");
    let (index, time) = moment.trim().split_once(' ').expect("an index and a time");
    let by_index = format!("restore --from backup --dir single --until {index}");
    arakoon(&cluster, &by_index).succeeds_with(&["Restored 5 keys"]);
    arakoon(&cluster, "restore --from backup --dir last").succeeds_with(&["Restored 1 key "]);
    let too_late = format!("{RESTORE} --until 2999-01-01T00:00");
    arakoon(&cluster, &too_late).fails_with(&["taken as UTC", "does not cover", "it covers 20"]);
    assert!(!cluster.dir(0).exists());
    arakoon(&cluster, &format!("{RESTORE} --until {time}"))
        .succeeds_with(&[&format!("(index {index})")]);
    cluster.start_all();
    assert_eq!(ask(&cluster, &["GET", "string"]), Reply::bulk("second"));
    let call = |arguments: &[&str]| cluster.redis_cli(0, arguments);
    assert_eq!(call(&["LRANGE", "list", "0", "-1"]), "a\nb\nc");
    assert_eq!(call(&["HGET", "hash", "field"]), "value");
    assert_eq!(call(&["PEXPIRETIME", "expiring"]), "4102444800000");
    assert_eq!(call(&["-n", "3", "GET", "other"]), "database");
    assert_eq!(call(&["FCALL", "answer", "0"]), "42");
    assert_eq!(call(&["ACL", "USERS"]), "app\ndefault");
}

#[test]
fn the_writes_of_the_released_format_are_listed() {
    let (cluster, _) = unpack("backup-1");
    arakoon(&cluster, "history --from backup --key after").succeeds_with(&[
        "FLUSHALL",
        " after\n",
        "Listed 2 writes",
    ]);
}

#[test]
fn every_flipped_byte_and_every_truncation_is_detected() {
    damage_bytes("backup-1", 1);
}

#[test]
fn damage_is_detected_without_the_private_key() {
    damage_bytes("backup-4", 7);
}

/// Flips every `step`th byte of each file in turn, and truncates the file there.
fn damage_bytes(fixture: &str, step: usize) {
    let (_cluster, directory) = unpack(fixture);
    let is_intact = || {
        Backup::open(Directory::at(Arc::new(RealDisk), &directory))
            .is_ok_and(|it| it.verify(&mut |_| ()).is_empty())
    };
    let all = [
        files(&directory, "snapshot"),
        files(&directory, "entries"),
        vec![directory.join("manifest")],
    ];
    for path in all.concat() {
        let original = std::fs::read(&path).expect("read");
        // The manifest does not need its final newline.
        for offset in (0..original.len() - usize::from(path.ends_with("manifest"))).step_by(step) {
            let mut flipped = original.clone();
            flipped[offset] ^= 0x10;
            for damaged in [&flipped[..], &original[..offset]] {
                std::fs::write(&path, damaged).expect("write");
                assert!(!is_intact(), "{} at byte {offset}", path.display());
            }
        }
        std::fs::remove_file(&path).expect("remove");
        assert!(!is_intact(), "{} is missing", path.display());
        std::fs::write(&path, original).expect("write");
        assert!(is_intact());
    }
    let manifest = std::fs::read_to_string(directory.join("manifest")).expect("read");
    std::fs::write(
        directory.join("manifest"),
        format!("\u{feff}{}", manifest.replace('\n', " \r\n")),
    )
    .expect("write");
    assert!(is_intact(), "only the line ends have changed");
}

#[test]
fn a_failed_restore_leaves_no_node_that_starts() {
    let (mut cluster, directory) = unpack("backup-1");
    let last = files(&directory, "entries").pop().expect("a file of entries");
    let original = std::fs::read(&last).expect("read");
    std::fs::write(&last, &original[..original.len() - 1]).expect("write");
    let name = last.file_name().and_then(|it| it.to_str()).expect("a name");
    arakoon(&cluster, "backup --verify backup").fails_with(&[name, "at byte", "truncated"]);
    arakoon(&cluster, RESTORE).fails_with(&[name, "truncated"]);
    let (status, log) = cluster.refuses_to_start(0);
    assert!(!status.success() && log.contains("did not finish"), "{log}");

    // An older snapshot stands in for a damaged one.
    std::fs::write(&last, original).expect("write");
    std::fs::write(files(&directory, "snapshot").pop().expect("a snapshot"), "").expect("write");
    arakoon(&cluster, RESTORE).succeeds_with(&["older snapshot", "Restored 1 key "]);
    cluster.start_all();
    assert_eq!(ask(&cluster, &["GET", "after"]), Reply::bulk("flush"));
}

#[test]
fn a_directory_with_other_files_or_a_newer_format_is_refused() {
    let (mut cluster, directory) = unpack("backup-1");
    let manifest = std::fs::read_to_string(directory.join("manifest")).expect("read");
    std::fs::write(directory.join("manifest"), manifest.replacen(" 1 ", " 5 ", 1)).expect("write");
    arakoon(&cluster, RESTORE).fails_with(&["format version 5", "newer release"]);
    arakoon(&cluster, BACK_UP).fails_with(&["format version 5"]);
    std::fs::create_dir(directory.with_file_name("other")).expect("create the directory");
    std::fs::write(directory.with_file_name("other/manifest"), "cargo").expect("write");
    arakoon(&cluster, "backup --config cluster.toml --to other").fails_with(&["holds other files"]);

    // The files of another cluster's backup stay, even if it has lost its manifest.
    std::fs::remove_file(directory.join("manifest")).expect("remove");
    let before = [files(&directory, "snapshot"), files(&directory, "entries")];
    cluster.start_all();
    arakoon(&cluster, &format!("{BACK_UP} --keep 1ms")).fails_with(&["another cluster"]);
    assert_eq!([files(&directory, "snapshot"), files(&directory, "entries")], before);
}

#[test]
fn times_are_read_as_people_write_them() {
    let expected = "2031-05-17T14:02:00.000Z";
    for text in [
        expected,
        "2031-05-17T14:02:00Z",
        "2031-05-17t14:02z",
        "2031-05-17 14:02",
        " 2031-05-17 14:02:00 UTC",
        "2031-05-17T16:02+02:00",
        "2031-05-17 08:32:00 -0530",
        "2031-05-18T00:02+10",
    ] {
        assert_eq!(
            text.parse::<Until>().map(|it| it.to_string()).as_deref(),
            Ok(expected),
            "{text}"
        );
    }
    for text in [
        "",
        "14:02",
        "2031-05-17",
        "2031-02-30T14:02",
        "2031-05-17T14:02+25:00",
        "-1",
        "2031-05-17 14:02 CET",
    ] {
        assert!(text.parse::<Until>().is_err(), "{text}");
    }
}

#[test]
fn export_and_restore_warn_of_an_open_import() {
    let cluster = Cluster::single_node();
    ask(&cluster, &["AK.IMPORT", "BEGIN", "1", "source"]);
    let export = format!("export --connect {} --file dump.rdb", cluster.address(0));
    arakoon(&cluster, &export).succeeds_with(&["WARNING: left out whatever the open import"]);
    arakoon(&cluster, BACK_UP).succeeds_with(&[]);
    arakoon(&cluster, "restore --from backup --dir restored")
        .succeeds_with(&["WARNING: an import was open"]);
}
