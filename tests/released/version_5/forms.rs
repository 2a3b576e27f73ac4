//! The fixtures hold each feature in the form of cluster version 5, so the other tests read those forms.

use std::collections::BTreeSet;
use std::path::Path;

use super::FIXTURES;
use crate::common::{files, unpack_node};
use crate::reopening::last_snapshot;
use crate::rows::{rows, values};

fn take_varint(rest: &mut &[u8]) -> usize {
    let bytes = *rest;
    let last = bytes.iter().position(|byte| *byte < 0x80).expect("a varint");
    *rest = &bytes[last + 1..];
    bytes[..=last].iter().rfold(0_usize, |high, byte| (high << 7) | usize::from(byte & 0x7f))
}

/// Returns the size of the changes that an inner node of a tree of words buffers.
fn buffered_bytes(node: &[u8]) -> usize {
    let (mut rest, mut sum) = (&node[1..], 0);
    // Each child has a name, five numbers and a buffer.
    while !rest.is_empty() {
        let name_bytes = take_varint(&mut rest);
        rest = &rest[name_bytes..];
        for _ in 0..5 {
            take_varint(&mut rest);
        }
        let buffer_bytes = take_varint(&mut rest);
        rest = &rest[buffer_bytes..];
        sum += buffer_bytes;
    }
    sum
}

fn check_snapshot(snapshot: &Path) {
    let rows = rows(snapshot);
    assert_eq!(values(&rows, true, b"C")[0][1..3], 5u16.to_be_bytes(), "the cluster version");
    // These are a script's cursor, a page of the journal of creations, and a count of swaps.
    for prefix in ["H", "w\x00", "w\x01"] {
        assert!(!values(&rows, true, prefix.as_bytes()).is_empty(), "{prefix:?}");
    }
    let key = |name: &str| values(&rows, false, format!("K{name}").as_bytes())[0].to_vec();
    assert_eq!([key("small")[0] & 0x7f, key("large")[0] & 0x7f], [8, 8], "Bloom filters");
    assert!(key("hash").len() > 4000 && key("set").len() > 4000, "collections in one leaf");
    let nodes = values(&rows, false, b"N");
    let buffering = nodes.iter().filter(|node| node[0] > 0 && buffered_bytes(node) > 0);
    let levels: BTreeSet<u8> = buffering.map(|node| node[0]).collect();
    assert_eq!(levels, BTreeSet::from([1, 2]), "the levels with buffered changes");
}

/// Returns the first four bytes of the items of each batch above the index `flushed`, up to `last`.
fn unflushed_items(node: &Path, flushed: u64, last: u64) -> Vec<Vec<u8>> {
    let segments = files(&node.join("log"), "log");
    let log: Vec<u8> = segments.iter().flat_map(|it| std::fs::read(it).expect("read")).collect();
    // An entry has 30 bytes before its batch, which has version 1 or 2 and a header of 21 bytes.
    let batches = log.windows(55).filter(|it| it[25] == 1 && matches!(it[30], 1 | 2));
    let unflushed = batches.filter(|it| (flushed + 1..=last).contains(&index_at(it, 0)));
    unflushed.map(|it| it[51..].to_vec()).collect()
}

fn index_at(bytes: &[u8], offset: usize) -> u64 {
    u64::from_le_bytes(bytes[offset..offset + 8].try_into().expect("eight bytes"))
}

#[test]
fn the_nodes_have_the_forms_of_version_5() {
    for (fixture, _) in FIXTURES {
        let dir = unpack_node(fixture);
        let node = dir.path().join("n1");
        let snapshots = files(&node.join("heads"), "head");
        let [snapshot] = &snapshots[..] else { panic!("{fixture} has {snapshots:?}") };
        check_snapshot(snapshot);

        let control = std::fs::read(node.join("log/store.trust")).expect("read");
        let items = unflushed_items(&node, index_at(&control, 9), last_snapshot(&node).0);
        assert!(items.iter().any(|it| it[0] == 20), "an order for the jobs: {items:?}");
        assert!(items.iter().any(|it| it[0] == 21), "a returnable item: {items:?}");
        let has_answers = items.iter().any(|it| matches!(it[..], [13 | 21, _, _, 15]));
        assert!(has_answers, "the answers for a pipeline: {items:?}");
    }
}
