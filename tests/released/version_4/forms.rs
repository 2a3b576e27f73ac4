//! The fixtures hold each feature in the form of cluster version 4, so the other tests read those forms.
//! `docs/internals/formats.md` specifies the bytes.

use std::path::{Path, PathBuf};

use memchr::memmem;
use tempfile::TempDir;

use super::FIXTURES;
use super::contents::{EARLY_SCRIPT, LATE_SCRIPT};
use crate::common::{extract, files, unpack_node};
use crate::rows::{Rows, rows, values};

/// Returns the tags of the metadata row's optional fields.
fn metadata_tags(rows: &Rows) -> Vec<u8> {
    let row = values(rows, true, b"M")[0];
    assert_eq!(row[0], 1, "the format of the metadata");
    let (mut fields, mut tags) = (&row[1 + 8 + 4 + 16 * 28..], Vec::new());
    while let [tag, low, rest @ ..] = fields {
        // No length has more than two bytes.
        let is_long = *low >= 0x80;
        let length = usize::from(low & 0x7f) + if is_long { usize::from(rest[0]) << 7 } else { 0 };
        tags.push(*tag);
        fields = &rest[usize::from(is_long) + length..];
    }
    tags
}

fn check_snapshot(snapshot: &Path, scripts: &[&str]) {
    let rows = rows(snapshot);
    let cluster = values(&rows, true, b"C");
    assert_eq!(cluster[0][1..3], 4u16.to_be_bytes(), "the cluster version");
    assert_eq!(cluster.len(), 2, "the cluster and its origin");
    let tags = metadata_tags(&rows);
    assert!([3, 4, 6, 7, 8, 9].iter().all(|tag| tags.contains(tag)), "{tags:?}");
    for (key, page_bits) in [("Ktext", 16), ("Kbits", 13)] {
        let row = values(&rows, false, key.as_bytes())[0];
        assert_eq!(row[0] & 0x7f, 0x21, "the type of {key}");
        let header_bytes = if row[0] & 0x80 == 0 { 29 } else { 41 };
        assert_eq!(row[header_bytes + 12], page_bits, "the page size of {key}");
    }
    let slots: Vec<&[u8]> = values(&rows, true, b"Z").iter().map(|it| &it[40..]).collect();
    assert_eq!(slots, Vec::from_iter(scripts.iter().map(|it| it.as_bytes())));
    assert!(values(&rows, false, b"W").len() > 200, "the heads of posting lists");
    assert!(!values(&rows, false, b"P").is_empty(), "the nodes of posting lists");
}

/// Each script runs three times. Its text is logged for the first run and for its slot, and the later runs
/// refer to the slot.
fn check_log(segments: &[PathBuf]) {
    let log: Vec<u8> = segments.iter().flat_map(|it| std::fs::read(it).expect("read")).collect();
    for (slot, script) in [(0, EARLY_SCRIPT), (1, LATE_SCRIPT)] {
        let count = |bytes: &[u8]| memmem::find_iter(&log, bytes).count();
        assert_eq!([count(script.as_bytes()), count(&[0x80, 0, slot, 40])], [2, 2], "slot {slot}");
    }
}

#[test]
fn the_nodes_have_the_forms_of_version_4() {
    for (fixture, _) in FIXTURES {
        let dir = unpack_node(fixture);
        let snapshots = files(&dir.path().join("n1/heads"), "head");
        let [first, last] = &snapshots[..] else { panic!("{fixture} has {snapshots:?}") };
        check_snapshot(first, &[EARLY_SCRIPT]);
        check_snapshot(last, &[EARLY_SCRIPT, LATE_SCRIPT]);
        check_log(&files(&dir.path().join("n1/log"), "log"));
    }
}

#[test]
fn the_backups_have_the_formats_3_and_4() {
    let dir = TempDir::new().expect("create a directory");
    extract("backup-3", dir.path());
    let [plain, encrypted] = ["backup", "encrypted"].map(|it| dir.path().join(it));
    let text = |file: &Path| std::fs::read_to_string(file).expect("read");
    assert!(text(&plain.join("manifest")).starts_with("arakoon-backup 3 "));
    assert!(text(&encrypted.join("manifest")).starts_with("arakoon-backup 4 "));
    let lists = files(&plain, "list");
    let items: String = lists.iter().chain([&plain.join("manifest")]).map(|it| text(it)).collect();
    assert!(!lists.is_empty() && items.contains(r#""lost":true"#));
    check_snapshot(&files(&plain, "snapshot").pop().expect("a snapshot"), &[EARLY_SCRIPT]);
    check_log(&files(&plain, "entries"));
}
