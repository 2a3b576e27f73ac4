//! Reads the changes of several runs together, in either direction.

use std::ops::Range;

use bytes::Bytes;

use super::run::Run;
use crate::store::engine::span::{Seek, Span};
use crate::store::engine::table::TableCursor;
use crate::store::portion::{Part, Portion};
use crate::store::rows::StoreError;

/// A cursor on one of a run's changes.
struct RunCursor {
    /// The position of the run, which is higher for a newer one.
    run: usize,
    table: usize,
    /// The tables that are still to be read.
    tables: Range<usize>,
    changes: Box<TableCursor>,
}

/// A cursor on the newest change of each row in some runs.
pub(super) struct Cursor {
    /// Oldest first.
    runs: Vec<Run>,
    span: Span,
    /// The runs that have changes left. The one whose change comes next is last.
    order: Vec<RunCursor>,
    /// The size of the changes that the cursor has passed, including hidden ones.
    pub passed_bytes: u64,
}

impl Cursor {
    pub fn new(runs: &[Run], span: Span) -> Result<Cursor, StoreError> {
        let runs = if span.ends_above(&span.first) { runs } else { &[] };
        let mut cursor = Cursor { runs: runs.to_vec(), span, order: Vec::new(), passed_bytes: 0 };
        for (at, run) in runs.iter().enumerate() {
            let first = run.position(Seek::From(&cursor.span.first)).unwrap_or(0);
            let last = run.position(Seek::Below(cursor.span.end.as_deref()));
            cursor.enter(at, first..last.map_or(0, |last| last + 1))?;
        }
        Ok(cursor)
    }

    /// Continues a run with the first of these tables that has a change in the span.
    fn enter(&mut self, run: usize, mut tables: Range<usize>) -> Result<(), StoreError> {
        while let Some(table) = self.span.take(&mut tables) {
            let member = &self.runs[run].0[table];
            let first = (&self.span.first).max(&member.low).clone();
            let mut changes = Box::new(TableCursor::new(
                member.table.file.clone(),
                Span { first, ..self.span.clone() },
            )?);
            if changes.advance()? {
                self.insert(RunCursor { run, table, tables, changes });
                break;
            }
        }
        Ok(())
    }

    fn insert(&mut self, cursor: RunCursor) {
        let row = cursor.changes.row();
        let is_later = |other: &RunCursor| {
            let order = other.changes.row().cmp(row);
            let order = if self.span.reverse { order.reverse() } else { order };
            order.then(cursor.run.cmp(&other.run)).is_gt()
        };
        // The largest run usually has the next change again, so the search begins at the end.
        let at = self.order.iter().rposition(is_later).map_or(0, |later| later + 1);
        self.order.insert(at, cursor);
    }

    fn advance_run(&mut self, mut cursor: RunCursor) -> Result<(), StoreError> {
        self.passed_bytes += cursor.changes.change_bytes();
        if !cursor.changes.advance()? {
            return self.enter(cursor.run, cursor.tables);
        }
        self.insert(cursor);
        Ok(())
    }

    /// Returns the current row, or `None` at the end.
    pub fn row(&self) -> Option<&[u8]> {
        self.order.last().map(|next| next.changes.row())
    }

    /// Returns the current row and its value. The cursor must not be at its end.
    pub fn change(&mut self) -> Result<(&[u8], Option<&[u8]>), StoreError> {
        self.order.last_mut().expect("the cursor is on a row").changes.change()
    }

    /// Like [`Cursor::change`], but returns a copy of `part` of the value.
    pub fn portion(&mut self, part: Part) -> Result<(&[u8], Option<Portion>), StoreError> {
        let changes = &mut self.order.last_mut().expect("the cursor is on a row").changes;
        if part == Part::Prefix
            && let Some(prefix) = changes.prefix()
        {
            return Ok((changes.row(), Some(prefix)));
        }
        let (row, value) = changes.change()?;
        Ok((row, value.map(Bytes::copy_from_slice).map(Portion::whole)))
    }

    /// Moves to the next row.
    pub fn advance(&mut self) -> Result<(), StoreError> {
        let Some(newest) = self.order.pop() else { return Ok(()) };
        while let Some(older) = self.order.pop_if(|next| next.changes.row() == newest.changes.row())
        {
            self.advance_run(older)?;
        }
        self.advance_run(newest)
    }

    /// Returns the next row of any run but the oldest.
    pub fn next_newer_row(&self) -> Option<&[u8]> {
        self.order.iter().rfind(|next| next.run > 0).map(|next| next.changes.row())
    }

    /// Returns the position of the table with a run's next change, or the run's length at its end.
    pub fn table_in(&self, run: usize) -> usize {
        let next = self.order.iter().find(|next| next.run == run);
        next.map_or(self.runs[run].0.len(), |next| next.table)
    }
}
