//! Tests that snapshots are read back as written, and that all damage is detected.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use proptest::prelude::*;

use super::*;

fn meta() -> SnapshotMeta {
    SnapshotMeta {
        cluster_id: "demo".into(),
        index: 42,
        ballot: SnapshotBallot { round: 7, node: 2, incarnation: 9 },
        members: vec![1, 9, 3],
        member_list: Vec::new(),
        keys: 5,
        stamp_ms: 1_700_000_000_000,
    }
}

fn write(rows: &BTreeMap<Vec<u8>, Vec<u8>>) -> (Vec<u8>, SnapshotSummary) {
    let mut file = Vec::new();
    let mut writer = SnapshotWriter::new(&mut file, meta()).expect("starts");
    for (row, value) in rows {
        writer.push(row, value).expect("takes a row");
    }
    let summary = writer.finish().expect("finishes");
    assert_eq!(summary.file_bytes, file.len() as u64);
    (file, summary)
}

fn read(file: Vec<u8>) -> Result<BTreeMap<Vec<u8>, Vec<u8>>, SnapshotError> {
    let received = receive(&file, 1 + file.len() / 7);
    let read = SnapshotReader::open(file).and_then(|snapshot| {
        snapshot.verify()?;
        snapshot.rows().map(|row| row.map(|(row, value)| (row.to_vec(), value.to_vec()))).collect()
    });
    assert!(read.as_ref().ok() == received.as_ref().ok(), "the two ways to verify disagree");
    read
}

/// Returns the rows of a file that arrives in pieces of `piece_bytes`.
fn receive(file: &[u8], piece_bytes: usize) -> Result<BTreeMap<Vec<u8>, Vec<u8>>, SnapshotError> {
    let (mut incoming, mut rows) = (IncomingSnapshot::new(file.len() as u64), BTreeMap::new());
    for piece in file.chunks(piece_bytes) {
        incoming.push(piece, &mut |row, value| drop(rows.insert(row.to_vec(), value.to_vec())))?;
    }
    incoming.finish().map(|_| rows)
}

/// Returns rows that fill at least three blocks. One row is larger than a block.
fn sample() -> BTreeMap<Vec<u8>, Vec<u8>> {
    let mut random = fastrand::Rng::with_seed(1);
    let mut rows: BTreeMap<_, _> = (0..3_000_u32)
        .map(|number| {
            let value = (0..random.usize(0..100)).map(|_| random.u8(0..4)).collect();
            (number.to_be_bytes().to_vec(), value)
        })
        .collect();
    rows.insert(b"big".to_vec(), vec![1; 200_000]);
    rows.insert(vec![], vec![]);
    rows
}

#[test]
fn read_back_as_written() {
    for rows in [BTreeMap::new(), BTreeMap::from([(vec![1], vec![2])]), sample()] {
        let (file, summary) = write(&rows);
        let snapshot = SnapshotReader::open(file.clone()).expect("opens");
        assert_eq!(snapshot.footer().meta, meta());
        assert_eq!(snapshot.footer().hash, summary.hash);
        assert_eq!(snapshot.footer().rows, rows.len() as u64);
        assert_eq!(receive(&file, 1).expect("verifies"), rows);
        assert_eq!(read(file).expect("verifies"), rows);
    }
}

#[test]
fn lookups_and_scans_agree_with_the_rows() {
    let rows = sample();
    let reader = SnapshotReader::open(write(&rows).0).expect("opens");
    let lookup = SnapshotLookup::new(reader).expect("has an index");
    for (row, value) in &rows {
        assert_eq!(lookup.get(row).expect("reads").as_deref(), Some(&value[..]));
        assert_eq!(lookup.get(&[&row[..], &[0]].concat()).expect("reads"), None);
    }
    let bounds: Vec<_> = rows.keys().step_by(500).cloned().chain([vec![255; 9]]).collect();
    let ends = bounds.iter().map(|end| Some(&end[..])).chain([None]);
    for (first, end) in ends.flat_map(|end| bounds.iter().map(move |first| (first, end))) {
        let is_inside = |row: &&Vec<u8>| *row >= first && end.is_none_or(|end| row[..] < *end);
        let mut expected: Vec<_> = rows.keys().filter(is_inside).cloned().collect();
        for reverse in [false, true] {
            let mut found = Vec::new();
            let visit = &mut |row: &[u8], _: &bytes::Bytes| {
                found.push(row.to_vec());
                true
            };
            lookup.scan(first, end, reverse, visit).expect("reads");
            assert!(found == expected, "{first:?}..{end:?}, reverse: {reverse}");
            expected.reverse();
        }
    }
}

/// A file that counts the bytes that are read from it.
struct Counted(Vec<u8>, Arc<AtomicUsize>);

impl ReadAt for Counted {
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        self.1.fetch_add(buffer.len(), Relaxed);
        self.0.read_at(buffer, offset)
    }

    fn length(&self) -> io::Result<u64> {
        self.0.length()
    }
}

/// Opens a file for lookups, with a cache that holds no block.
fn unpacking<F: ReadAt>(file: F, patience: Duration) -> Result<SnapshotLookup<F>, SnapshotError> {
    let unpacking = Unpacking { file: tempfile::tempfile().expect("a file"), patience };
    SnapshotLookup::unpacking(SnapshotReader::open(file)?, 1, unpacking)
}

#[test]
fn unpacked_blocks_agree_with_the_rows_that_are_not_hidden() {
    for (patience, passes_max) in [(Duration::MAX, 2), (Duration::ZERO, 1)] {
        let (mut rows, mut random) = (sample(), fastrand::Rng::with_seed(1));
        let (file, read) = (write(&rows).0, Arc::<AtomicUsize>::default());
        let lookup = unpacking(Counted(file.clone(), read.clone()), patience).expect("opens");
        for step in 0..2000 {
            let number = random.u32(..3100);
            let [row, end] =
                [number, number + random.u32(..40)].map(|it| it.to_be_bytes().to_vec());
            let (row, end) = if step == 1900 { (vec![0], b"c".to_vec()) } else { (row, end) };
            assert_eq!(
                lookup.get(&row).expect("reads").as_deref(),
                rows.get(&row).map(|it| &it[..])
            );
            if step % 100 == 0 {
                lookup.hide_range(&row, Some(&end)).expect("reads");
                rows.retain(|it, _| !(&row..&end).contains(&it));
            } else if step % 3 == 0 {
                lookup.hide(&row).expect("reads");
                rows.remove(&row);
            } else if step % 10 == 1 {
                let mut expected = rows.range(row.clone()..end.clone());
                let visit = &mut |row: &[u8], value: &bytes::Bytes| {
                    assert_eq!(expected.next_back(), Some((&row.to_vec(), &value.to_vec())));
                    true
                };
                lookup.scan(&row, Some(&end), true, visit).expect("reads");
                assert_eq!(expected.next(), None);
            }
        }
        assert!(read.load(Relaxed) <= passes_max * file.len());
    }
}

#[test]
fn a_lookup_in_a_damaged_or_misplaced_block_fails() {
    let rows: BTreeMap<_, _> = (0..3_u8).map(|it| (vec![it], vec![it + 7; 70_000])).collect();
    let file = write(&rows).0;
    let fails = |file: Vec<u8>| {
        let Ok(lookup) = unpacking(file, Duration::MAX) else { return true };
        let failures = rows.iter().filter(|(row, value)| {
            lookup.get(row).map(|found| assert_eq!(found.as_deref(), Some(&value[..]))).is_err()
        });
        failures.count() > 0
    };
    assert!(!fails(file.clone()));
    for offset in (0..file.len()).step_by(7) {
        let mut flipped = file.clone();
        flipped[offset] ^= 0x10;
        assert!(fails(flipped), "at byte {offset}");
    }
    // The blocks have the same size, and each keeps a valid checksum.
    let end = SnapshotReader::open(file.clone()).expect("opens").footer().index_offset as usize;
    let mut rotated = file;
    rotated[format::HEADER_BYTES..end].rotate_left((end - format::HEADER_BYTES) / 3);
    assert!(fails(rotated));
}

#[test]
fn rows_are_found_from_any_row_on() {
    let rows = sample();
    let snapshot = SnapshotReader::open(write(&rows).0).expect("opens");
    for first in rows.keys().step_by(97).cloned().chain([vec![0, 0, 3, 3, 0], vec![255; 9]]) {
        let found: Vec<_> = snapshot
            .rows_from(&first)
            .expect("finds")
            .map(|row| row.expect("reads").0.to_vec())
            .collect();
        let expected: Vec<_> = rows.range(first.clone()..).map(|(row, _)| row.clone()).collect();
        assert!(found == expected, "from {first:?}: {} of {}", found.len(), expected.len());
    }
}

#[test]
fn the_hash_distinguishes_row_from_value() {
    let hash =
        |row: &[u8], value: &[u8]| write(&BTreeMap::from([(row.to_vec(), value.to_vec())])).1.hash;
    assert_ne!(hash(b"ab", b"c"), hash(b"a", b"bc"));
}

#[test]
fn every_flipped_bit_is_found() {
    let rows = (0..40_u8).map(|number| (vec![number], vec![number; 5])).collect();
    let (file, _) = write(&rows);
    for bit in 0..file.len() * 8 {
        let mut damaged = file.clone();
        damaged[bit / 8] ^= 1 << (bit % 8);
        assert!(read(damaged).is_err(), "bit {bit} of {}", file.len() * 8);
    }
}

#[test]
fn every_truncation_and_extension_is_found() {
    let (file, _) = write(&(0..40_u8).map(|number| (vec![number], vec![])).collect());
    for length in 0..file.len() {
        assert!(read(file[..length].to_vec()).is_err(), "cut to {length}");
    }
    let mut longer = file.clone();
    longer.push(0);
    assert!(read(longer).is_err());
}

#[test]
fn a_newer_format_version_is_reported() {
    let (mut file, _) = write(&BTreeMap::new());
    file[8] = 2;
    assert!(matches!(SnapshotReader::open(file), Err(SnapshotError::Version(2))));
}

#[test]
#[should_panic(expected = "does not ascend")]
fn the_writer_panics_on_rows_out_of_order() {
    let mut writer = SnapshotWriter::new(Vec::new(), meta()).expect("starts");
    writer.push(b"b", b"").expect("takes a row");
    let _ = writer.push(b"a", b"");
}

/// Recomputes the checksums of a damaged file, so that the reader reaches the checks after them.
fn repair_checksums(file: &mut [u8]) {
    let length = file.len();
    let footer_bytes = u32::from_le_bytes([
        file[length - 16],
        file[length - 15],
        file[length - 14],
        file[length - 13],
    ]) as usize;
    let Some(start) = (length - 16).checked_sub(footer_bytes) else { return };
    let checksum = crc32c::crc32c(&file[start..length - 16]);
    file[length - 12..length - 8].copy_from_slice(&checksum.to_le_bytes());
    let (stored, raw) = (&file[12..16], &file[16..20]);
    let (stored, raw) = (
        u32::from_le_bytes(stored.try_into().expect("4 bytes")),
        u32::from_le_bytes(raw.try_into().expect("4 bytes")),
    );
    if let Some(block) = file.get(24..24_usize.saturating_add(stored as usize)) {
        let checksum = format::block_checksum(stored, raw, block);
        file[20..24].copy_from_slice(&checksum.to_le_bytes());
    }
}

proptest! {
    #[test]
    fn garbage_is_refused_without_a_panic(bytes in prop::collection::vec(any::<u8>(), 0..400)) {
        prop_assert!(read(bytes).is_err());
    }

    /// Reading a snapshot with corrupt fields but valid checksums must cause neither a panic nor a
    /// huge allocation.
    #[test]
    fn damage_with_valid_checksums_never_panics(
        changes in prop::collection::vec((any::<prop::sample::Index>(), any::<u8>()), 1..6),
    ) {
        let (file, _) = write(&(0..40_u8).map(|number| (vec![number], vec![number])).collect());
        let mut damaged = file.clone();
        for (offset, byte) in changes {
            let offset = offset.index(damaged.len());
            damaged[offset] = byte;
        }
        repair_checksums(&mut damaged);
        if let Ok(snapshot) = SnapshotReader::open(damaged) {
            let _ = snapshot.verify();
            let _ = snapshot.rows().count();
            if let Ok(rows) = snapshot.rows_from(&[20]) {
                let _ = rows.count();
            }
        }
    }
}
