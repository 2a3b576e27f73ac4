//! Creates, opens and removes the tables in an engine's directory.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::disk::Disk;
use crate::store::disk_budget::DiskBudget;
use crate::store::engine::span::separator;
use crate::store::engine::table::{Format, TableBuilder, TableFile};
use crate::store::rows::StoreError;
use crate::store::small_file::at;

/// A table ends only where it is this many times as large as the bound that ends it. Rows with a
/// long common prefix would otherwise fill the manifest.
const TABLE_PER_BOUND: u64 = 64;
/// This bounds the memory for the filter of an unfinished table.
const CHANGES_MAX: usize = 1 << 20;

/// What the manifest records about a table.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct TableInfo {
    pub number: u64,
    /// The size of the rows and values before they are encoded.
    pub changes_bytes: u64,
    pub tombstones: u64,
    /// See [`TableBuilder::finish`].
    details: Vec<u8>,
}

pub(super) struct Table {
    pub info: TableInfo,
    pub file: Arc<TableFile>,
}

impl Table {
    pub fn file_bytes(&self) -> u64 {
        self.file.file_bytes()
    }
}

/// Returns the number of the table with this file name.
pub(super) fn table_number(name: &str) -> Option<u64> {
    name.strip_suffix(".table")?.parse().ok()
}

pub(super) struct Files {
    pub disk: Arc<dyn Disk>,
    pub directory: PathBuf,
    pub format: Arc<Format>,
    pub budget: DiskBudget,
    /// The size of the tables in a small run. The other sizes of merging follow from it.
    pub table_bytes_min: u64,
}

impl Files {
    fn path(&self, table: u64) -> PathBuf {
        self.directory.join(format!("{table}.table"))
    }

    /// Returns the size of the tables in a run. A start takes longer with their number, and a merge
    /// needs more free space with their size, so both grow with the square root.
    pub fn table_bytes(&self, run_bytes: u64) -> u64 {
        run_bytes.saturating_mul(self.table_bytes_min / 4).isqrt().max(self.table_bytes_min)
    }

    pub fn open(&self, info: TableInfo) -> Result<Arc<Table>, StoreError> {
        let file = self.format.open(&self.path(info.number), info.number, &info.details)?;
        Ok(Arc::new(Table { info, file }))
    }

    pub fn remove(&self, table: &Table) -> Result<(), StoreError> {
        self.remove_file(table.info.number)?;
        table.file.forget()
    }

    /// Removes the file of a table, if it exists.
    pub fn remove_file(&self, table: u64) -> Result<(), StoreError> {
        let path = self.path(table);
        match self.disk.remove(&path) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(at(&path)(error).into()),
            _ => Ok(()),
        }
    }
}

/// An unfinished table. Its first change creates the file, and dropping it removes the file.
pub(super) struct TableWriter {
    files: Arc<Files>,
    builder: Option<TableBuilder>,
    info: TableInfo,
    /// It is 0 while there is no file to remove.
    changes: usize,
}

impl TableWriter {
    pub fn new(files: &Arc<Files>, number: u64) -> TableWriter {
        let info = TableInfo { number, ..TableInfo::default() };
        TableWriter { files: files.clone(), builder: None, info, changes: 0 }
    }

    pub fn bytes(&self) -> u64 {
        self.builder.as_ref().map_or(0, |builder| builder.bytes())
    }

    /// Returns the lower bound of the next table, if this one must end between these two rows.
    pub fn bound_if_full<'a>(
        &self,
        previous: &[u8],
        row: &'a [u8],
        bytes_max: u64,
    ) -> Option<&'a [u8]> {
        let is_full = self.bytes() >= bytes_max || self.changes >= CHANGES_MAX;
        let bound = is_full.then(|| separator(previous, row))?;
        (self.info.changes_bytes >= TABLE_PER_BOUND * bound.len() as u64).then_some(bound)
    }

    /// Adds a change, whose row must be above all earlier ones.
    pub fn push(&mut self, row: &[u8], value: Option<&[u8]>) -> Result<(), StoreError> {
        self.changes += 1;
        self.info.changes_bytes += (row.len() + value.map_or(0, <[u8]>::len)) as u64;
        self.info.tombstones += u64::from(value.is_none());
        let number = self.info.number;
        let builder = match &mut self.builder {
            Some(builder) => builder,
            None => {
                self.builder.insert(self.files.format.create(&self.files.path(number), number)?)
            }
        };
        builder.push(row, value)
    }

    /// Makes the table durable, and opens it. Returns `None` if it has no changes.
    pub fn finish(mut self) -> Result<Option<Arc<Table>>, StoreError> {
        let Some(builder) = self.builder.take() else { return Ok(None) };
        let table = self.files.open(TableInfo { details: builder.finish()?, ..self.info })?;
        self.changes = 0;
        Ok(Some(table))
    }
}

impl Drop for TableWriter {
    fn drop(&mut self) {
        if self.changes > 0 {
            // If this fails, the next start removes the file.
            let _ = self.files.remove_file(self.info.number);
        }
    }
}
