//! The Bloom filter of a table, which lets about one in 250 absent rows pass.
//!
//! A row sets eight bits in one line of 64 bytes. The lines are stored in pages, so a lookup reads
//! one page however large the filter is.

use xxhash_rust::xxh3::xxh3_64;

pub(super) const PAGE_BYTES: usize = 4096;
const LINE_BYTES: usize = 64;
const BITS_PER_ROW: usize = 12;

/// The hash of a row, which all filters use.
#[derive(Clone, Copy)]
pub(super) struct RowHash(pub u64);

impl RowHash {
    pub fn of(row: &[u8]) -> RowHash {
        RowHash(Probe::new(row).hash)
    }

    /// Returns the offset of the row's line in a filter of this size.
    pub fn line_at(self, filter_bytes: usize) -> usize {
        ((u128::from(self.0) * (filter_bytes / LINE_BYTES) as u128) >> 64) as usize * LINE_BYTES
    }

    /// Returns the byte and the mask of the row's bit in one of the eight words of its line.
    fn bit(self, word: usize) -> (usize, u8) {
        let bit = (self.0 >> (6 * word)) as usize % 64;
        (8 * word + bit / 8, 1 << (bit % 8))
    }

    /// Returns whether the row's bits are set in the line with which `bytes` begin.
    pub fn is_in(self, bytes: &[u8]) -> bool {
        (0..8).all(|word| {
            let (byte, mask) = self.bit(word);
            bytes.get(byte).is_none_or(|byte| byte & mask != 0)
        })
    }
}

pub(super) fn build(rows: &[RowHash]) -> Vec<u8> {
    let mut filter = vec![0; (rows.len() * BITS_PER_ROW / 8 + 1).next_multiple_of(LINE_BYTES)];
    for row in rows {
        let line_at = row.line_at(filter.len());
        for word in 0..8 {
            let (byte, mask) = row.bit(word);
            filter[line_at + byte] |= mask;
        }
    }
    filter
}

#[test]
fn all_present_rows_and_few_others_pass() {
    let hashes: Vec<_> = (0..200_000_u32).map(|row| RowHash::of(&row.to_be_bytes())).collect();
    let (present, absent) = hashes.split_at(100_000);
    let filter = build(present);
    let passes = |row: &&RowHash| row.is_in(&filter[row.line_at(filter.len())..]);
    assert_eq!(present.iter().filter(passes).count(), present.len());
    assert!(absent.iter().filter(passes).count() < 500);
}

/// A row with the hash that the filters of all tables use for it.
#[derive(Clone, Copy)]
pub(in crate::store::engine) struct Probe<'a> {
    pub row: &'a [u8],
    pub hash: u64,
}

impl Probe<'_> {
    pub fn new(row: &[u8]) -> Probe<'_> {
        Probe { row, hash: xxh3_64(row) }
    }
}
