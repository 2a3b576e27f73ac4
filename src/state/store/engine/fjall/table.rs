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

use super::large_values::{Pointer, path_beside};
use super::long_keys::{self, decode, is_long};
use super::{FjallFormat, guarded};
use crate::store::engine::runs::format::{Probe, TableCursor, TableFile};
use crate::store::engine::runs::span::Span;
use crate::store::portion::{Part, Portion};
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
    large_values_bytes: u64,
}

impl Details {
    pub fn of(file: &File, long_rows: u32, large_values_bytes: u64) -> io::Result<Details> {
        let file_bytes = file.metadata()?.len();
        let mut tail = vec![0; file_bytes.min(TAIL_BYTES) as usize];
        file.read_exact_at(&mut tail, file_bytes.saturating_sub(TAIL_BYTES))?;
        Ok(Details {
            file_bytes,
            tail_checksum: crc32c::crc32c(&tail),
            long_rows,
            large_values_bytes,
        })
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
        let values = (&*path_beside(path), details.large_values_bytes);
        for (path, bytes) in [(path, details.file_bytes), values] {
            if bytes > 0 && fs::metadata(path)?.len() != bytes {
                let text = format!("{} has the wrong length", path.display());
                return Err(io::Error::other(text).into());
            }
        }
        let (path, id) = (path.to_owned(), (0, number).into());
        Ok(Table { format, path, id, details, loaded: OnceLock::new() })
    }

    fn load(&self) -> lsm_tree::Result<&lsm_tree::Table> {
        if let Some(table) = self.loaded.get() {
            return Ok(table);
        }
        let path = self.path.clone();
        let Details { long_rows, large_values_bytes, .. } = self.details;
        if Details::of(&File::open(&path)?, long_rows, large_values_bytes)? != self.details {
            return Err(io::Error::other(format!("{} fails its checksum", path.display())).into());
        }
        let FjallFormat { cache, descriptors, .. } = self.format.clone();
        // lsm-tree never compares the checksum of a whole file.
        let unused = Checksum::from_raw(0);
        let table =
            lsm_tree::Table::recover(path, unused, 0, 0, cache, Some(descriptors), false, false)?;
        Ok(self.loaded.get_or_init(|| table))
    }

    fn read_large(&self, pointer: &Pointer) -> lsm_tree::Result<Bytes> {
        let descriptors = &self.format.descriptors;
        if let Some(file) = descriptors.access_for_blob_file(&self.id) {
            return Ok(pointer.read(&file)?);
        }
        let file = Arc::new(File::open(path_beside(&self.path))?);
        descriptors.insert_for_blob_file(self.id, file.clone());
        Ok(pointer.read(&file)?)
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
        self.details.file_bytes + self.details.large_values_bytes
    }

    fn may_hold(&self, probe: Probe) -> Result<bool, StoreError> {
        if is_long(probe.row) {
            return Ok(self.details.long_rows > 0);
        }
        guarded(|| self.passes_filter(probe))
    }

    fn get(
        &self,
        Probe { row, hash }: Probe,
        part: Part,
    ) -> Result<Option<Option<Portion>>, StoreError> {
        // The value is copied, because it would keep its whole block alive.
        let copy = |(_, value): (Slice, Option<Slice>)| {
            value.as_deref().map(Bytes::copy_from_slice).map(Portion::whole)
        };
        guarded(|| {
            if is_long(row) {
                let first = self.first_from(self.bound(row)?)?;
                return Ok(first.filter(|(found, _)| **found == *row).map(copy));
            }
            let Some(item) = self.load()?.get(row, SeqNo::MAX, hash)? else { return Ok(None) };
            Ok(Some(match Pointer::of(&item)? {
                Some(pointer) if part == Part::Prefix => Some(pointer.prefix()),
                Some(pointer) => Some(Portion::whole(self.read_large(&pointer)?)),
                None => copy(decode(item)?),
            }))
        })
    }

    fn cursor(self: Arc<Self>, span: Span) -> Result<Box<dyn TableCursor>, StoreError> {
        let items = guarded(|| -> lsm_tree::Result<BoxedIterator> {
            let end = span.end.as_ref().map(|end| self.bound(end)).transpose()?;
            let first = Bound::Included(self.bound(&span.first)?);
            let items = self.load()?.range((first, end.map_or(Bound::Unbounded, Bound::Excluded)));
            Ok(if span.reverse { Box::new(items.rev()) } else { Box::new(items) })
        })?;
        let (row, value, pointer, large_value) = Default::default();
        Ok(Box::new(Cursor { table: self, items, row, value, pointer, large_value }))
    }

    fn forget(&self) -> Result<(), StoreError> {
        self.format.descriptors.remove_for_table(&self.id);
        self.format.descriptors.remove_for_blob_file(&self.id);
        Ok(())
    }
}

struct Cursor {
    table: Arc<Table>,
    items: BoxedIterator<'static>,
    row: Slice,
    value: Option<Slice>,
    /// It is set if the value is large, and is read only on demand.
    pointer: Option<Pointer>,
    large_value: Bytes,
}

impl TableCursor for Cursor {
    fn advance(&mut self) -> Result<bool, StoreError> {
        guarded(|| {
            let Some(item) = self.items.next().transpose()? else { return Ok(false) };
            self.pointer = Pointer::of(&item)?;
            (self.row, self.value) = decode(item)?;
            Ok(true)
        })
    }

    fn row(&self) -> &[u8] {
        &self.row
    }

    fn change_bytes(&self) -> u64 {
        let large_bytes = self.pointer.as_ref().map_or(0, |pointer| pointer.length);
        (self.row.len() + self.value.as_deref().map_or(0, <[u8]>::len) + large_bytes) as u64
    }

    fn prefix(&self) -> Option<Portion> {
        self.pointer.as_ref().map(Pointer::prefix)
    }

    fn change(&mut self) -> Result<(&[u8], Option<&[u8]>), StoreError> {
        let Some(pointer) = &self.pointer else { return Ok((&self.row, self.value.as_deref())) };
        self.large_value = guarded(|| self.table.read_large(pointer))?;
        Ok((&self.row, Some(&self.large_value)))
    }
}
