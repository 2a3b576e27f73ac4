//! The runs of one moment, through which all reads go.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use bytes::Bytes;
use parking_lot::RwLock;

use super::cursor::Cursor;
use super::format::Probe;
use super::run::{Run, tables_of};
use super::span::Span;
use crate::store::engine::EngineRows;
use crate::store::rows::StoreError;

/// The rows of the engine, or of a snapshot of it.
pub struct Version {
    /// Oldest first. The lock is never held during a read from the disk.
    runs: RwLock<Arc<[Run]>>,
    /// How often `runs` has been replaced.
    replacements: AtomicU64,
    /// How often scans have skipped a tombstone.
    pub skips: Arc<AtomicU64>,
}

impl Version {
    pub(super) fn new(runs: Arc<[Run]>) -> Version {
        let (replacements, skips) = Default::default();
        Version { runs: RwLock::new(runs), replacements, skips }
    }

    pub(super) fn runs(&self) -> Arc<[Run]> {
        self.runs.read().clone()
    }

    pub(super) fn replace(&self, runs: Vec<Run>) {
        *self.runs.write() = runs.into();
        self.replacements.fetch_add(1, Relaxed);
    }

    pub fn snapshot(&self) -> Version {
        Version { skips: self.skips.clone(), ..Version::new(self.runs()) }
    }
}

impl EngineRows for Version {
    fn get(&self, row: &[u8]) -> Result<Option<Bytes>, StoreError> {
        let probe = Probe::new(row);
        for table in self.runs().iter().rev().filter_map(|run| run.table_for(row)) {
            if let Some(value) = table.file.get(probe)? {
                return Ok(value);
            }
        }
        Ok(None)
    }

    fn scan(
        &self,
        first: &[u8],
        end: Option<&[u8]>,
        reverse: bool,
        visit: &mut dyn FnMut(&[u8], Bytes) -> bool,
    ) -> Result<(), StoreError> {
        let (first, end) = (Bytes::copy_from_slice(first), end.map(Bytes::copy_from_slice));
        let mut span = Span { first, end, reverse };
        let mut replacements = self.replacements.load(Relaxed);
        let mut cursor = Cursor::new(&self.runs(), span.clone())?;
        while cursor.row().is_some() {
            let (row, value) = cursor.change()?;
            match value {
                Some(value) if !visit(row, Bytes::copy_from_slice(value)) => break,
                Some(_) => {}
                None => _ = self.skips.fetch_add(1, Relaxed),
            }
            if reverse || replacements == self.replacements.load(Relaxed) {
                cursor.advance()?;
            } else {
                // A long scan moves on to the new runs, so that the old files can be removed.
                span.first = [row, &[0]].concat().into();
                replacements = self.replacements.load(Relaxed);
                cursor = Cursor::new(&self.runs(), span.clone())?;
            }
        }
        Ok(())
    }

    fn release_below(&self, row: &[u8]) {
        let before = self.runs();
        let runs: Vec<Run> = before.iter().map(|run| run.without(&[], Some(row))).collect();
        if tables_of(&runs).count() < tables_of(&before).count() {
            self.replace(runs);
        }
    }
}
