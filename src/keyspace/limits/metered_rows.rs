//! Charges every row that an entry reads or writes to the budget. Scans count only rows that exist,
//! so all nodes arrive at the same numbers.

use bytes::Bytes;
use xxhash_rust::xxh3::xxh3_64;

use super::allowance::steps_of;
use super::budget::Budget;
use crate::store::{RowList, Rows, RowsMut, StoreError};

/// Shorter values are not tracked, because the arguments and steps needed to write them already
/// bound their total.
const HELD_BYTES_MIN: usize = 256;

/// The long values that a script has written. The entry keeps the latest value of each row in
/// memory.
#[derive(Default)]
pub(super) struct Held {
    /// The length of each value, by the hash of its row key.
    lengths: foldhash::HashMap<u64, usize>,
    pub bytes: usize,
    /// The number of deleted rows, which the entry also keeps in memory.
    pub deletions: u64,
}

impl Held {
    fn set(&mut self, row: &[u8], length: usize) {
        self.bytes -= self.lengths.remove(&xxh3_64(row)).unwrap_or(0);
        if length >= HELD_BYTES_MIN {
            self.lengths.insert(xxh3_64(row), length);
            self.bytes += length;
        }
    }
}

/// The rows of an entry, with the budget that their use is charged to.
pub(super) struct Counted<'a> {
    /// Direct access for views, which count their own steps.
    pub uncounted: &'a mut dyn RowsMut,
    pub budget: Budget,
    /// `None` unless a script is running.
    pub held: Option<Held>,
}

impl Counted<'_> {
    fn count(&self, value: &[u8]) {
        self.budget.spend(steps_of(value));
    }
}

impl Rows for Counted<'_> {
    fn get(&self, row: &[u8]) -> Result<Option<Bytes>, StoreError> {
        let value = self.uncounted.get(row)?;
        self.count(value.as_deref().unwrap_or_default());
        self.budget.check().map(|()| value)
    }

    fn peek(&self, row: &[u8], look: &mut dyn FnMut(&[u8])) -> Result<(), StoreError> {
        self.count(&[]);
        self.budget.check()?;
        self.uncounted.peek(row, &mut |value| {
            // The whole value may come from the disk. Cluster version 1 charges only the row.
            if self.budget.is_enforced() {
                self.budget.spend(steps_of(value) - 1);
            }
            look(value);
        })
    }

    fn scan(
        &self,
        first: &[u8],
        end: Option<&[u8]>,
        reverse: bool,
        visit: &mut dyn FnMut(&[u8], &Bytes) -> bool,
    ) -> Result<(), StoreError> {
        self.uncounted.scan(first, end, reverse, &mut |row, value| {
            self.count(value);
            self.budget.exceeded().is_none() && visit(row, value)
        })?;
        self.budget.check()
    }
}

impl RowsMut for Counted<'_> {
    fn put(&mut self, row: &[u8], value: Bytes) {
        self.count(&value);
        self.budget.write_row(row, Some(value.len()));
        self.held.iter_mut().for_each(|held| held.set(row, value.len()));
        self.uncounted.put(row, value);
    }

    fn delete(&mut self, row: &[u8]) {
        self.count(&[]);
        self.budget.write_row(row, None);
        if let Some(held) = &mut self.held {
            held.set(row, 0);
            held.deletions += 1;
        }
        self.uncounted.delete(row);
    }

    fn expect(&mut self, rows: &RowList) {
        self.uncounted.expect(rows);
    }

    fn stays_empty(&mut self, first: Bytes, last: Bytes) {
        self.uncounted.stays_empty(first, last);
    }

    fn retire_space(&mut self, space: u32) {
        self.uncounted.retire_space(space);
    }

    fn begin_part(&mut self) {
        self.uncounted.begin_part();
    }

    fn keep_part(&mut self) {
        self.uncounted.keep_part();
    }

    fn undo_part(&mut self) {
        self.uncounted.undo_part();
    }
}
