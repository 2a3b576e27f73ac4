//! Reads a table. lsm-tree verifies each block that it reads.

use std::fs::{self, File};
use std::io;
use std::ops::Bound;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use lsm_tree::file_accessor::FileAccessor;
use lsm_tree::table::block::BlockType;
use lsm_tree::table::filter::block::FilterBlock;
use lsm_tree::table::util::load_block;
use lsm_tree::table::{BlockHandle, IndexBlock};
use lsm_tree::{BoxedIterator, Checksum, CompressionType, Error, GlobalTableId, SeqNo, Slice};
use serde::{Deserialize, Serialize};

use super::long_keys::{self, decode, is_long};
use super::{FjallFormat, guarded};
use crate::store::engine::runs::format::{Probe, TableCursor, TableFile};
use crate::store::engine::runs::span::Span;
use crate::store::rows::StoreError;

/// This much of a file's end includes its list of sections. lsm-tree allocates memory for that list
/// before it verifies it, so damage there could end the process.
const TAIL_BYTES: u64 = 1024;

/// What the manifest keeps about a table.
#[derive(PartialEq, Serialize, Deserialize)]
pub(super) struct Details {
    file_bytes: u64,
    tail_checksum: u32,
    long_rows: u32,
}

impl Details {
    pub fn of(file: &File, long_rows: u32) -> io::Result<Details> {
        let file_bytes = file.metadata()?.len();
        let mut tail = vec![0; file_bytes.min(TAIL_BYTES) as usize];
        file.read_exact_at(&mut tail, file_bytes.saturating_sub(TAIL_BYTES))?;
        Ok(Details { file_bytes, tail_checksum: crc32c::crc32c(&tail), long_rows })
    }
}

pub(super) struct Table {
    format: FjallFormat,
    path: PathBuf,
    id: GlobalTableId,
    details: Details,
    /// The first read loads the lists of the index and filter partitions, so a start reads no table.
    loaded: OnceLock<lsm_tree::Table>,
}

impl Table {
    pub fn open(
        format: FjallFormat,
        path: &Path,
        number: u64,
        details: &[u8],
    ) -> lsm_tree::Result<Table> {
        let details: Details =
            postcard::from_bytes(details).map_err(|_| Error::InvalidHeader("a table's details"))?;
        if fs::metadata(path)?.len() != details.file_bytes {
            return Err(io::Error::other(format!("{} has the wrong length", path.display())).into());
        }
        let (path, id) = (path.to_owned(), (0, number).into());
        Ok(Table { format, path, id, details, loaded: OnceLock::new() })
    }

    fn load(&self) -> lsm_tree::Result<&lsm_tree::Table> {
        if let Some(table) = self.loaded.get() {
            return Ok(table);
        }
        let path = self.path.clone();
        if Details::of(&File::open(&path)?, self.details.long_rows)? != self.details {
            return Err(io::Error::other(format!("{} fails its checksum", path.display())).into());
        }
        let FjallFormat { cache, descriptors, .. } = self.format.clone();
        // lsm-tree never compares the checksum of a whole file.
        let unused = Checksum::from_raw(0);
        let table =
            lsm_tree::Table::recover(path, unused, 0, 0, cache, Some(descriptors), false, false)?;
        Ok(self.loaded.get_or_init(|| table))
    }

    /// Returns the first change at or above a stored key.
    fn first_from(&self, key: Slice) -> lsm_tree::Result<Option<(Slice, Option<Slice>)>> {
        self.load()?.range(key..).next().map(|item| decode(item?)).transpose()
    }

    /// Returns the key below which exactly the rows below `row` are stored.
    fn bound(&self, row: &[u8]) -> lsm_tree::Result<Slice> {
        if !is_long(row) {
            return Ok(row.into());
        }
        let (mut low, mut high) = (0, self.details.long_rows);
        while low < high {
            let middle = low.midpoint(high);
            match self.first_from(long_keys::key(row, middle))? {
                Some((found, _)) if *found < *row => low = middle + 1,
                _ => high = middle,
            }
        }
        Ok(long_keys::key(row, low))
    }

    /// Asks only the filter, for which lsm-tree has no call. It hashes rows as [`Probe`] does.
    fn passes_filter(&self, probe: Probe) -> lsm_tree::Result<bool> {
        let Some(partitions) = &self.load()?.regions.filter_tli else { return Ok(true) };
        let files = FileAccessor::DescriptorTable(self.format.descriptors.clone());
        let cache = &self.format.cache;
        let read = |handle: &BlockHandle, kind| {
            load_block(self.id, &self.path, &files, cache, handle, kind, CompressionType::None)
        };
        let partitions = IndexBlock::new(read(partitions, BlockType::Index)?);
        let mut handles = partitions.iter();
        handles.seek(probe.row, SeqNo::MAX);
        let Some(handle) = handles.next() else { return Ok(false) };
        let handle = BlockHandle::new(handle.offset, handle.size);
        FilterBlock::new(read(&handle, BlockType::Filter)?).maybe_contains_hash(probe.hash)
    }
}

impl TableFile for Table {
    fn file_bytes(&self) -> u64 {
        self.details.file_bytes
    }

    fn may_hold(&self, probe: Probe) -> Result<bool, StoreError> {
        if is_long(probe.row) {
            return Ok(self.details.long_rows > 0);
        }
        guarded(|| self.passes_filter(probe))
    }

    fn get(&self, Probe { row, hash }: Probe) -> Result<Option<Option<Bytes>>, StoreError> {
        let change = guarded(|| {
            if is_long(row) {
                return Ok(self.first_from(self.bound(row)?)?.filter(|(found, _)| **found == *row));
            }
            self.load()?.get(row, SeqNo::MAX, hash)?.map(decode).transpose()
        })?;
        // The value is copied, because it would keep its whole block alive.
        Ok(change.map(|(_, value)| value.as_deref().map(Bytes::copy_from_slice)))
    }

    fn cursor(self: Arc<Self>, span: Span) -> Result<Box<dyn TableCursor>, StoreError> {
        let items = guarded(|| -> lsm_tree::Result<BoxedIterator> {
            let end = span.end.as_ref().map(|end| self.bound(end)).transpose()?;
            let first = Bound::Included(self.bound(&span.first)?);
            let items = self.load()?.range((first, end.map_or(Bound::Unbounded, Bound::Excluded)));
            Ok(if span.reverse { Box::new(items.rev()) } else { Box::new(items) })
        })?;
        Ok(Box::new(Cursor { items, row: Slice::default(), value: None }))
    }

    fn forget(&self) -> Result<(), StoreError> {
        self.format.descriptors.remove_for_table(&self.id);
        Ok(())
    }
}

struct Cursor {
    items: BoxedIterator<'static>,
    row: Slice,
    value: Option<Slice>,
}

impl TableCursor for Cursor {
    fn advance(&mut self) -> Result<bool, StoreError> {
        guarded(|| {
            let Some(item) = self.items.next() else { return Ok(false) };
            (self.row, self.value) = decode(item?)?;
            Ok(true)
        })
    }

    fn row(&self) -> &[u8] {
        &self.row
    }

    fn change_bytes(&self) -> u64 {
        (self.row.len() + self.value.as_deref().map_or(0, <[u8]>::len)) as u64
    }

    fn change(&mut self) -> Result<(&[u8], Option<&[u8]>), StoreError> {
        Ok((&self.row, self.value.as_deref()))
    }
}
