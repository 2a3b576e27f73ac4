//! What an engine provides: the format of a table, which is an immutable file of sorted changes.
//!
//! Every read must verify the bytes that it uses, and report a mismatch as [`StoreError::Damaged`].

use std::path::{Path, PathBuf};
use std::sync::Arc;

use xxhash_rust::xxh3::xxh3_64;

use super::span::Span;
use crate::store::portion::{Part, Portion};
use crate::store::rows::StoreError;

/// A row with the hash that the filters of all tables use for it.
#[derive(Clone, Copy)]
pub struct Probe<'a> {
    pub row: &'a [u8],
    pub hash: u64,
}

impl Probe<'_> {
    pub fn new(row: &[u8]) -> Probe<'_> {
        Probe { row, hash: xxh3_64(row) }
    }
}

/// Creates and opens tables. No number is used twice while the engine is open.
pub trait Format: Send + Sync {
    /// Creates the file of a table. The caller removes it if the table is not finished.
    fn create(&self, path: &Path, number: u64) -> Result<Box<dyn TableBuilder>, StoreError>;

    /// Opens a table with the result of [`TableBuilder::finish`], and reads very little of it.
    fn open(
        &self,
        path: &Path,
        number: u64,
        details: &[u8],
    ) -> Result<Arc<dyn TableFile>, StoreError>;

    /// Returns the path of a second file that the table at `path` may have.
    fn second_file(&self, _path: &Path) -> Option<PathBuf> {
        None
    }

    fn cached_bytes(&self) -> u64;
}

/// Writes a table, and syncs it in the slices of the disk budget.
pub trait TableBuilder: Send {
    /// Returns about how large the file is so far.
    fn bytes(&self) -> u64;

    /// Adds a change, whose row is above all earlier ones.
    fn push(&mut self, row: &[u8], value: Option<&[u8]>) -> Result<(), StoreError>;

    /// Syncs the table, which has at least one change. Returns the details that the manifest keeps.
    fn finish(self: Box<Self>) -> Result<Vec<u8>, StoreError>;
}

pub trait TableFile: Send + Sync {
    fn file_bytes(&self) -> u64;

    /// Returns `false` only if the table has no change for the row.
    fn may_hold(&self, probe: Probe) -> Result<bool, StoreError>;

    /// Looks up a row. Returns `None` if the table lacks it, and `Some(None)` for a tombstone.
    fn get(&self, probe: Probe, part: Part) -> Result<Option<Option<Portion>>, StoreError>;

    /// Returns a cursor before the first change of a span, which is not empty.
    fn cursor(self: Arc<Self>, span: Span) -> Result<Box<dyn TableCursor>, StoreError>;

    /// Frees the descriptor and the memory of a table whose file has been removed.
    fn forget(&self) -> Result<(), StoreError>;
}

pub trait TableCursor: Send {
    /// Moves to the next change, and returns whether there is one. The other methods need one.
    fn advance(&mut self) -> Result<bool, StoreError>;

    fn row(&self) -> &[u8];

    /// Returns about the size of the row and its value, without reading anything.
    fn change_bytes(&self) -> u64;

    /// Returns the value's prefix, if that saves reading the value.
    fn prefix(&self) -> Option<Portion>;

    /// Returns the row and its value, which may have to be read first.
    fn change(&mut self) -> Result<(&[u8], Option<&[u8]>), StoreError>;
}
