//! Charges every row that a log entry reads or writes to the work and memory budget. Scans do not
//! count tombstones, so all nodes arrive at the same numbers.

use bytes::Bytes;
use xxhash_rust::xxh3::xxh3_64;

use super::budget::Budget;
use super::read_quota::steps_of;
use crate::store::{Derived, RowList, Rows, RowsMut, StoreError};

/// The shortest value that counts towards a script's limit on written bytes. Shorter values need no
/// tracking, because the limits on arguments and work already bound their total size.
const TRACKED_BYTES_MIN: usize = 256;

/// Tracks the size of the long values that a script has written. The latest value of each row stays
/// in memory until the log entry is fully applied.
#[derive(Default)]
pub(in crate::keyspace) struct ScriptWrites {
    /// The length of each value, by the hash of its row key.
    lengths: foldhash::HashMap<u64, usize>,
    pub bytes: usize,
    /// The number of deleted rows, whose tombstones also stay in memory until the log entry is
    /// fully applied.
    pub deletions: u64,
}

impl ScriptWrites {
    fn set(&mut self, row: &[u8], length: usize) {
        self.bytes -= self.lengths.remove(&xxh3_64(row)).unwrap_or(0);
        if length >= TRACKED_BYTES_MIN {
            self.lengths.insert(xxh3_64(row), length);
            self.bytes += length;
        }
    }
}

/// Row access for one log entry, which charges each read and write to a work and memory budget.
pub(in crate::keyspace) struct MeteredRows<'a> {
    /// Access to the rows without charging `budget`. A `View` reads through this field, because it
    /// accounts for its reads itself.
    pub unmetered: &'a mut dyn RowsMut,
    pub budget: Budget,
    /// Tracks the size of the values that the running script has written. It is `None` if no script
    /// is running.
    pub script_writes: Option<ScriptWrites>,
}

impl MeteredRows<'_> {
    fn count(&self, value: &[u8]) {
        self.budget.spend(steps_of(value));
    }
}

impl Rows for MeteredRows<'_> {
    fn get(&self, row: &[u8]) -> Result<Option<Bytes>, StoreError> {
        let value = self.unmetered.get(row)?;
        self.count(value.as_deref().unwrap_or_default());
        self.budget.check().map(|()| value)
    }

    fn peek(&self, row: &[u8], look: &mut dyn FnMut(&[u8])) -> Result<(), StoreError> {
        self.count(&[]);
        self.budget.check()?;
        self.unmetered.peek(row, &mut |value| {
            // Charge for the whole value even though only part of it is used, because all of it may
            // be read from disk. Cluster version 1 charges a fixed amount per row, regardless of
            // its size.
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
        self.unmetered.scan(first, end, reverse, &mut |row, value| {
            self.count(value);
            self.budget.exceeded().is_none() && visit(row, value)
        })?;
        self.budget.check()
    }
}

impl RowsMut for MeteredRows<'_> {
    fn put(&mut self, row: &[u8], value: Bytes) {
        self.count(&value);
        self.budget.write_row(row, Some(value.len()));
        self.script_writes.iter_mut().for_each(|script_writes| script_writes.set(row, value.len()));
        self.unmetered.put(row, value);
    }

    fn delete(&mut self, row: &[u8]) {
        self.count(&[]);
        self.budget.write_row(row, None);
        if let Some(script_writes) = &mut self.script_writes {
            script_writes.set(row, 0);
            script_writes.deletions += 1;
        }
        self.unmetered.delete(row);
    }

    fn expect(&mut self, rows: &RowList) {
        self.unmetered.expect(rows);
    }

    fn declare_empty(&mut self, first: Bytes, last: Bytes) {
        self.unmetered.declare_empty(first, last);
    }

    fn derived(&self) -> Derived {
        self.unmetered.derived()
    }

    fn retire_space(&mut self, space: u32) {
        self.unmetered.retire_space(space);
    }

    fn begin_savepoint(&mut self) {
        self.unmetered.begin_savepoint();
    }

    fn release_savepoint(&mut self) {
        self.unmetered.release_savepoint();
    }

    fn rollback_savepoint(&mut self) {
        self.unmetered.rollback_savepoint();
    }
}
