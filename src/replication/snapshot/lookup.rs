//! Reads a snapshot's rows in any order, through its block index.

use std::ops::Range;

use bytes::Bytes;
use parking_lot::RwLock;

use super::blocks::Blocks;
use super::unpacked::Unpacking;
use super::{ReadAt, SnapshotError, SnapshotFooter, SnapshotReader};

/// The size of the cache of blocks, unless the caller chooses one.
const CACHE_BYTES: u64 = 16 << 20;

/// The rows of one block that reads leave out.
#[derive(Clone, Default)]
struct Hidden {
    count: usize,
    /// One bit for each row. They are unused once `count` includes all rows.
    bits: Vec<u64>,
}

impl Hidden {
    fn has(&self, place: usize) -> bool {
        self.bits.get(place / 64).is_some_and(|word| (word >> (place % 64)) & 1 == 1)
    }
}

/// A snapshot that is open for lookups. It holds the block index in memory, and verifies each block that
/// it reads.
pub struct SnapshotLookup<F> {
    blocks: Blocks<F>,
    hidden: RwLock<Vec<Hidden>>,
}

impl<F: ReadAt> SnapshotLookup<F> {
    /// Reads the block index.
    pub fn new(reader: SnapshotReader<F>) -> Result<SnapshotLookup<F>, SnapshotError> {
        Blocks::open(reader, CACHE_BYTES, None).map(SnapshotLookup::of)
    }

    /// Like [`SnapshotLookup::new`], for any number of lookups. The blocks that do not fit into a cache
    /// of `cache_bytes` are unpacked into a file, so that none is read more than twice.
    pub fn unpacking(
        reader: SnapshotReader<F>,
        cache_bytes: u64,
        unpacking: Unpacking,
    ) -> Result<SnapshotLookup<F>, SnapshotError> {
        Blocks::open(reader, cache_bytes, Some(unpacking)).map(SnapshotLookup::of)
    }

    fn of(blocks: Blocks<F>) -> SnapshotLookup<F> {
        let hidden = RwLock::new(vec![Hidden::default(); blocks.index.len()]);
        SnapshotLookup { blocks, hidden }
    }

    /// Returns the footer.
    pub fn footer(&self) -> &SnapshotFooter {
        self.blocks.reader.footer()
    }

    /// Returns the first row of each block, and the block's size in the file.
    pub(crate) fn blocks(&self) -> impl Iterator<Item = (&[u8], u64)> {
        self.blocks.index.iter().map(|it| (&it.first[..], it.stored.end - it.stored.start))
    }

    /// Returns the row's value, or `None` if the row does not exist.
    pub fn get(&self, row: &[u8]) -> Result<Option<Bytes>, SnapshotError> {
        Ok(self.find(row)?.map(|(_, _, value)| value))
    }

    /// Visits the rows with `first <= row < end` in ascending order, or descending if `reverse` is
    /// set, until `visit` returns false. `visit` may read other rows.
    pub fn scan(
        &self,
        first: &[u8],
        end: Option<&[u8]>,
        reverse: bool,
        visit: &mut dyn FnMut(&[u8], &Bytes) -> bool,
    ) -> Result<(), SnapshotError> {
        let mut numbers = self.blocks_within(first, end);
        while let Some(number) = next(&mut numbers, reverse) {
            if self.is_all_hidden(number) {
                continue;
            }
            let (block, hidden) = (self.blocks.whole(number)?, self.hidden.read()[number].clone());
            let mut places = block.places(first, end);
            while let Some(place) = next(&mut places, reverse) {
                if !hidden.has(place) && !visit(block.row(place), &block.value(place)) {
                    return Ok(());
                }
            }
        }
        Ok(())
    }

    /// Leaves a row out of all later reads.
    pub fn hide(&self, row: &[u8]) -> Result<(), SnapshotError> {
        if let Some((number, place, _)) = self.find(row)? {
            self.hide_places(number, place..place + 1);
        }
        Ok(())
    }

    /// Leaves the rows with `first <= row < end` out of all later reads. It reads at most two blocks.
    pub fn hide_range(&self, first: &[u8], end: Option<&[u8]>) -> Result<(), SnapshotError> {
        let numbers = self.blocks_within(first, end);
        for number in numbers.clone() {
            if number == numbers.start || number + 1 == numbers.end {
                self.hide_places(number, self.blocks.whole(number)?.places(first, end));
            } else {
                self.hidden.write()[number].count = self.blocks.index[number].rows;
            }
        }
        Ok(())
    }

    fn hide_places(&self, number: usize, places: Range<usize>) {
        let (rows, mut all) = (self.blocks.index[number].rows, self.hidden.write());
        let hidden = &mut all[number];
        hidden.bits.resize(rows.div_ceil(64), 0);
        for place in places {
            if hidden.count < rows && !hidden.has(place) {
                hidden.bits[place / 64] |= 1 << (place % 64);
                hidden.count += 1;
            }
        }
    }

    fn is_all_hidden(&self, number: usize) -> bool {
        self.hidden.read()[number].count == self.blocks.index[number].rows
    }

    /// Returns the number of a row's block, its place there, and its value.
    fn find(&self, row: &[u8]) -> Result<Option<(usize, usize, Bytes)>, SnapshotError> {
        let number = self.blocks_up_to(row).checked_sub(1);
        let Some(number) = number.filter(|it| !self.is_all_hidden(*it)) else { return Ok(None) };
        let (before, part) = self.blocks.part_with(number, row)?;
        let place = part.find(row).filter(|place| !self.hidden.read()[number].has(before + place));
        Ok(place.map(|place| (number, before + place, part.value(place))))
    }

    /// Returns the number of blocks that start at or before `row`.
    fn blocks_up_to(&self, row: &[u8]) -> usize {
        self.blocks.index.partition_point(|block| block.first <= row)
    }

    /// Returns the numbers of the blocks that can have rows with `first <= row < end`.
    fn blocks_within(&self, first: &[u8], end: Option<&[u8]>) -> Range<usize> {
        let (index, start) = (&self.blocks.index, self.blocks_up_to(first).saturating_sub(1));
        match end {
            Some(end) if end <= first => 0..0,
            Some(end) => start..index.partition_point(|block| block.first < end),
            None => start..index.len(),
        }
    }
}

fn next(range: &mut Range<usize>, reverse: bool) -> Option<usize> {
    if reverse { range.next_back() } else { range.next() }
}
