//! Reads a snapshot's rows in any order, through its block index and a cache of blocks.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::sync::Arc;

use bytes::Bytes;

use super::format::Fields;
use super::reader::index_entry;
use super::{ReadAt, SnapshotError, SnapshotFooter, SnapshotReader};

/// The size of the cache. It always keeps the last block that was read, however large that is.
const CACHE_BYTES: usize = 16 << 20;

/// A row's key and value.
type Row = (Bytes, Bytes);

/// A block's entry in the index.
struct Indexed {
    offset: u64,
    rows: u32,
    first: Bytes,
}

/// The decoded rows of one block.
struct Block {
    number: usize,
    bytes: usize,
    rows: Vec<Row>,
}

/// A snapshot that is open for lookups. It holds the block index in memory.
pub struct SnapshotLookup<F> {
    reader: SnapshotReader<F>,
    index: Vec<Indexed>,
    /// The most recently used block comes first.
    cache: RefCell<VecDeque<Arc<Block>>>,
}

impl<F: ReadAt> SnapshotLookup<F> {
    /// Reads the block index.
    pub fn new(reader: SnapshotReader<F>) -> Result<SnapshotLookup<F>, SnapshotError> {
        let encoded = Bytes::from(reader.read_index()?);
        let (mut fields, mut index) = (Fields(&encoded), Vec::new());
        while !fields.0.is_empty() {
            let (offset, rows, first) = index_entry(&mut fields)?;
            index.push(Indexed { offset, rows, first: encoded.slice_ref(first) });
        }
        Ok(SnapshotLookup { reader, index, cache: RefCell::default() })
    }

    /// Returns the footer.
    pub fn footer(&self) -> &SnapshotFooter {
        self.reader.footer()
    }

    /// Returns the first row of each block, and the block's size in the file.
    pub(crate) fn blocks(&self) -> impl Iterator<Item = (&[u8], u64)> {
        let ends =
            self.index.iter().skip(1).map(|it| it.offset).chain([self.footer().index_offset]);
        self.index.iter().zip(ends).map(|(it, end)| (&it.first[..], end.saturating_sub(it.offset)))
    }

    /// Returns the row's value, or `None` if the row does not exist.
    pub fn get(&self, row: &[u8]) -> Result<Option<Bytes>, SnapshotError> {
        let Some(number) = self.blocks_up_to(row).checked_sub(1) else { return Ok(None) };
        let block = self.block(number)?;
        let found = block.rows.binary_search_by(|(key, _)| key[..].cmp(row));
        Ok(found.ok().map(|at| block.rows[at].1.clone()))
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
        let blocks_end = end.map_or(self.index.len(), |end| self.blocks_up_to(end));
        let mut numbers = self.blocks_up_to(first).saturating_sub(1)..blocks_end;
        while let Some(number) = next(&mut numbers, reverse) {
            let block = self.block(number)?;
            let rows_before = |bound: &[u8]| block.rows.partition_point(|(key, _)| key < bound);
            let mut places = rows_before(first)..end.map_or(block.rows.len(), rows_before);
            while let Some(place) = next(&mut places, reverse) {
                let (key, value) = &block.rows[place];
                if !visit(key, value) {
                    return Ok(());
                }
            }
        }
        Ok(())
    }

    /// Returns the number of blocks that start at or before `row`.
    fn blocks_up_to(&self, row: &[u8]) -> usize {
        self.index.partition_point(|block| block.first <= row)
    }

    fn block(&self, number: usize) -> Result<Arc<Block>, SnapshotError> {
        let mut cache = self.cache.borrow_mut();
        let place = cache.iter().position(|block| block.number == number);
        let block = match place.and_then(|place| cache.remove(place)) {
            Some(block) => block,
            None => {
                let block = self.read_block(number)?;
                let mut bytes = block.bytes;
                cache.retain(|cached| {
                    bytes += cached.bytes;
                    bytes <= CACHE_BYTES
                });
                Arc::new(block)
            }
        };
        cache.push_front(block.clone());
        Ok(block)
    }

    fn read_block(&self, number: usize) -> Result<Block, SnapshotError> {
        let Indexed { offset, rows, .. } = self.index[number];
        let rows = self.reader.rows_at(offset, rows.into()).take(rows as usize);
        let rows: Vec<Row> = rows.collect::<Result<_, _>>()?;
        let bytes = rows.iter().map(|(key, value)| key.len() + value.len() + size_of::<Row>());
        Ok(Block { number, bytes: bytes.sum(), rows })
    }
}

fn next(range: &mut std::ops::Range<usize>, reverse: bool) -> Option<usize> {
    if reverse { range.next_back() } else { range.next() }
}
