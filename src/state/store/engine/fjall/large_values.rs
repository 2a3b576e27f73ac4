//! Keeps the large values of a table's keys in a second file, so that reading the headers skips them.
//!
//! The file has only the values, one after another, and is written and removed with its table. The table
//! has a [`Pointer`] in place of each.

use std::fs::File;
use std::io::{self, BufWriter, Write};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use bytes::Bytes;
use lsm_tree::{Error, InternalValue, ValueType};
use serde::{Deserialize, Serialize};

use super::long_keys::is_long;
use crate::store::disk_budget::DiskBudget;
use crate::store::engine::checksum::stored_prefix;
use crate::store::portion::Portion;

/// A value of this size would fill a block of the table.
const LARGE_BYTES: usize = 4096;

pub(super) fn path_beside(table: &Path) -> PathBuf {
    table.with_extension("table-values")
}

#[derive(Serialize, Deserialize)]
pub(super) struct Pointer {
    offset: u64,
    pub length: usize,
    checksum: u32,
    prefix: Bytes,
}

impl Pointer {
    /// Returns the pointer that an item holds in place of its value, if any.
    pub fn of(item: &InternalValue) -> lsm_tree::Result<Option<Pointer>> {
        let is_pointer = item.key.value_type == ValueType::Indirection;
        let pointer = is_pointer.then(|| postcard::from_bytes(&item.value)).transpose();
        pointer.map_err(|_| Error::InvalidHeader("a pointer to a large value"))
    }

    pub fn prefix(&self) -> Portion {
        Portion { bytes: self.prefix.clone(), length: self.length }
    }

    pub fn read(&self, file: &File) -> io::Result<Bytes> {
        let mut value = vec![0; self.length];
        file.read_exact_at(&mut value, self.offset)?;
        if crc32c::crc32c(&value) != self.checksum {
            return Err(io::Error::other("a large value fails its checksum"));
        }
        Ok(value.into())
    }
}

/// The large values of an unfinished table. The first one creates the file.
pub(super) struct ValueWriter {
    path: PathBuf,
    file: Option<BufWriter<File>>,
    pub bytes: u64,
}

impl ValueWriter {
    pub fn new(table: &Path) -> ValueWriter {
        ValueWriter { path: path_beside(table), file: None, bytes: 0 }
    }

    /// Appends a value if it belongs here, and returns the item that points to it.
    pub fn take(&mut self, row: &[u8], value: &[u8]) -> io::Result<Option<InternalValue>> {
        let is_large = value.len() >= LARGE_BYTES && !is_long(row);
        let Some(prefix) = stored_prefix(row, value).filter(|_| is_large) else { return Ok(None) };
        let file = match &mut self.file {
            Some(file) => file,
            None => self.file.insert(BufWriter::with_capacity(
                DiskBudget::SLICE_BYTES_MIN as usize,
                File::create_new(&self.path)?,
            )),
        };
        file.write_all(value)?;
        let (checksum, prefix) = (crc32c::crc32c(value), Bytes::copy_from_slice(prefix));
        let pointer = Pointer { offset: self.bytes, length: value.len(), checksum, prefix };
        self.bytes += value.len() as u64;
        let pointer = postcard::to_stdvec(&pointer).expect("a vector takes any length");
        Ok(Some(InternalValue::from_components(row, pointer, 0, ValueType::Indirection)))
    }

    pub fn sync(&mut self) -> io::Result<()> {
        let Some(file) = &mut self.file else { return Ok(()) };
        file.flush()?;
        file.get_ref().sync_data()
    }
}
