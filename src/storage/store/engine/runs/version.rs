//! The runs of one moment, through which all reads go.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Weak};

use bytes::Bytes;
use parking_lot::{Mutex, RwLock};

use super::cursor::Cursor;
use super::run::{Run, tables_of};
use crate::store::engine::span::Span;
use crate::store::engine::table::Probe;
use crate::store::engine::{EngineRows, Held};
use crate::store::portion::{Part, Portion};
use crate::store::rows::StoreError;

/// Each further run that a scan must open counts as this many skipped tombstones.
const SKIPS_PER_RUN: u64 = 16;

/// Oldest first. The lock is never held during a read from the disk.
type RunList = RwLock<Arc<[Run]>>;

/// What the readers of an engine and of its snapshots tell the writer.
#[derive(Default)]
pub(super) struct Readers {
    /// How often scans have skipped a tombstone.
    pub skips: AtomicU64,
    /// The runs of each snapshot. The next snapshot removes the entries of those that have ended.
    snapshots: Mutex<Vec<Weak<RunList>>>,
}

/// The rows of the engine, or of a snapshot of it.
pub struct Version {
    runs: Arc<RunList>,
    /// The engine's own runs, which differ from `runs` only in a snapshot.
    current: Weak<RunList>,
    /// How often `runs` has been replaced.
    replacements: AtomicU64,
    pub(super) readers: Arc<Readers>,
}

impl Version {
    pub(super) fn new(runs: Arc<[Run]>) -> Version {
        let (replacements, readers) = Default::default();
        let runs = Arc::new(RwLock::new(runs));
        Version { current: Arc::downgrade(&runs), runs, replacements, readers }
    }

    pub(super) fn runs(&self) -> Arc<[Run]> {
        self.runs.read().clone()
    }

    pub(super) fn replace(&self, runs: Vec<Run>) {
        *self.runs.write() = runs.into();
        self.replacements.fetch_add(1, Relaxed);
    }

    pub fn snapshot(&self) -> Version {
        let (readers, current) = (self.readers.clone(), self.current.clone());
        let snapshot = Version { readers, current, ..Version::new(self.runs()) };
        let mut snapshots = self.readers.snapshots.lock();
        snapshots.retain(|runs| runs.strong_count() > 0);
        snapshots.push(Arc::downgrade(&snapshot.runs));
        snapshot
    }

    /// Returns the size of the tables in `runs` that a snapshot keeps from being removed.
    pub(super) fn held_bytes(&self, runs: &[Run]) -> u64 {
        let snapshots: Vec<_> =
            self.readers.snapshots.lock().iter().filter_map(Weak::upgrade).collect();
        let mut numbers = BTreeSet::new();
        for snapshot in snapshots {
            numbers.extend(tables_of(&snapshot.read()).map(|table| table.info.number));
        }
        let held = tables_of(runs).filter(|table| numbers.contains(&table.info.number));
        held.map(|table| table.file_bytes()).sum()
    }
}

impl EngineRows for Version {
    fn get(&self, row: &[u8]) -> Result<Option<Bytes>, StoreError> {
        Ok(self.get_part(row, Part::Whole)?.map(|value| value.bytes))
    }

    fn get_part(&self, row: &[u8], part: Part) -> Result<Option<Portion>, StoreError> {
        let probe = Probe::new(row);
        for table in self.runs().iter().rev().filter_map(|run| run.table_for(row)) {
            if let Some(value) = table.file.get(probe, part)? {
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
        self.scan_part(first, end, reverse, Part::Whole, &mut |row, value| {
            value.is_none_or(|value| visit(row, value.bytes))
        })
    }

    fn scan_part(
        &self,
        first: &[u8],
        end: Option<&[u8]>,
        reverse: bool,
        part: Part,
        visit: &mut dyn FnMut(&[u8], Option<Portion>) -> bool,
    ) -> Result<(), StoreError> {
        let (first, end) = (Bytes::copy_from_slice(first), end.map(Bytes::copy_from_slice));
        let mut span = Span { first, end, reverse };
        let mut replacements = self.replacements.load(Relaxed);
        let mut cursor = Cursor::new(&self.runs(), span.clone())?;
        let further_runs = self.runs.read().len().saturating_sub(1) as u64;
        self.readers.skips.fetch_add(SKIPS_PER_RUN * further_runs, Relaxed);
        while cursor.row().is_some() {
            let (row, value) = cursor.portion(part)?;
            if value.is_none() {
                self.readers.skips.fetch_add(1, Relaxed);
            }
            if (value.is_some() || part == Part::WholeOrTombstone) && !visit(row, value) {
                break;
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

    fn held(&self) -> Held {
        let (runs, current) = (self.runs(), self.current.upgrade().map(|it| it.read().clone()));
        let listed: BTreeSet<u64> =
            current.iter().flat_map(|it| tables_of(it)).map(|table| table.info.number).collect();
        let replaced = tables_of(&runs).filter(|table| !listed.contains(&table.info.number));
        Held { files_bytes: replaced.map(|table| table.file_bytes()).sum(), memory_bytes: 0 }
    }

    fn release_below(&self, row: &[u8]) {
        let before = self.runs();
        let runs: Vec<Run> = before.iter().map(|run| run.without(&[], Some(row))).collect();
        if tables_of(&runs).count() < tables_of(&before).count() {
            self.replace(runs);
        }
    }
}
