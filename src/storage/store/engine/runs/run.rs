//! A run: tables whose ranges follow each other, so that it has at most one change for a row.

use std::sync::Arc;

use bytes::Bytes;

use super::table::Table;
use crate::store::engine::span::Seek;
use crate::store::engine::table::Probe;
use crate::store::rows::StoreError;

/// A table in a run. Its range ends where that of the next one begins, and it has no rows above.
#[derive(Clone)]
pub(super) struct Member {
    pub low: Bytes,
    /// The table may have rows below `low`, which a merge has moved. They count as absent.
    pub is_clipped: bool,
    pub table: Arc<Table>,
}

impl Member {
    pub fn new(low: Bytes, table: Arc<Table>) -> Member {
        Member { low, is_clipped: false, table }
    }
}

/// The tables in ascending order. No file is removed while a clone of its run exists.
#[derive(Clone, Default)]
pub(super) struct Run(pub Arc<[Member]>);

impl Run {
    /// Returns the position of the table that covers `seek`, unless that lies below all tables.
    pub fn position(&self, seek: Seek) -> Option<usize> {
        self.0.partition_point(|member| seek.reaches(&member.low)).checked_sub(1)
    }

    /// Returns the upper bound of the table at a position.
    pub fn high(&self, at: usize) -> Option<&Bytes> {
        self.0.get(at + 1).map(|member| &member.low)
    }

    pub fn table_for(&self, row: &[u8]) -> Option<&Table> {
        self.position(Seek::From(row)).map(|at| &*self.0[at].table)
    }

    pub fn tables(&self) -> impl Iterator<Item = &Arc<Table>> {
        self.0.iter().map(|member| &member.table)
    }

    pub fn file_bytes(&self) -> u64 {
        self.tables().map(|table| table.file_bytes()).sum()
    }

    /// Returns the run without the tables whose whole range lies in `first <= row < end`.
    pub fn without(&self, first: &[u8], end: Option<&[u8]>) -> Run {
        let is_within = |at: usize| {
            *first <= self.0[at].low
                && end.is_none_or(|end| self.high(at).is_some_and(|high| **high <= *end))
        };
        Run((0..self.0.len()).filter(|at| !is_within(*at)).map(|at| self.0[at].clone()).collect())
    }
}

pub(super) fn tables_of(runs: &[Run]) -> impl Iterator<Item = &Arc<Table>> {
    runs.iter().flat_map(Run::tables)
}

/// Returns whether a tombstone for `row` may hide anything in the `older` runs.
pub(super) fn may_hide(older: &[Run], row: &[u8]) -> Result<bool, StoreError> {
    let probe = Probe::new(row);
    for table in older.iter().filter_map(|run| run.table_for(row)) {
        if table.file.may_hold(probe)? {
            return Ok(true);
        }
    }
    Ok(false)
}
