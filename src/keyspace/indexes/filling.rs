//! Adds the documents that existed before an index, in bounded steps and in the order of their keys.
//!
//! Writes update the index meanwhile, wherever their keys are. Queries do not use it until it is
//! complete.

use super::directory::encode;
use super::layout::Cursor;
use crate::keyspace::limits::meter::steps_of;
use crate::keyspace::row_keys::PREFIX_BYTES;
use crate::keyspace::{KeyRange, Keyspace, Stored, next_key};
use crate::store::{Rows, RowsMut, StoreError};

/// The most keys that one step examines. All nodes must use the same value, as for the next ones.
const KEYS_MAX: usize = 1000;
/// One step loads no further keys once it has this many bytes of them.
const LOADED_BYTES_MAX: usize = 2 << 20;
/// One step examines no further keys once it has done this much work.
const STEPS_MAX: u64 = 10_000;

impl Keyspace<'_> {
    /// Does one step of filling the oldest incomplete index, if there is one.
    pub fn continue_filling(&mut self) -> Result<(), StoreError> {
        let oldest = self.indexes.directory.all().iter().position(|listed| listed.is_filling);
        oldest.map_or(Ok(()), |position| self.fill_some(position))
    }

    /// Does one step of filling the index at this position in the directory.
    pub(super) fn fill_some(&mut self, position: usize) -> Result<(), StoreError> {
        let listed = &self.indexes.directory.all()[position];
        let (space, index) = (listed.database_space, listed.open(&*self.rows.unmetered)?);
        let mut cursor = Cursor::read(&self.rows, index.space)?;
        let (mut keys, mut bytes, mut is_last) = (Vec::new(), 0, true);
        for prefix in &index.prefixes {
            let mut range = KeyRange::of_prefix(prefix);
            if range.end.as_ref().is_some_and(|end| *end <= cursor.next) {
                continue;
            }
            range.first =
                range.first.max(if keys.is_empty() { cursor.next.clone() } else { vec![] });
            let Some((from, to)) = range.rows(space).filter(|_| is_last) else { continue };
            self.rows.skipped_by_scans().inspect(|rows| rows.charge_scan(&from, &to, self.meter()));
            self.meter().spend(steps_of(&from));
            self.rows.scan(&from, Some(&to), false, &mut |row, value| {
                is_last = keys.len() < KEYS_MAX && bytes < LOADED_BYTES_MAX;
                if is_last {
                    bytes += row.len() + value.len();
                    keys.push((row[PREFIX_BYTES..].to_vec(), value.clone()));
                }
                is_last
            })?;
        }
        let (steps_before, mut last) = (self.meter().steps(), None);
        for (key, row) in &keys {
            if self.meter().steps() - steps_before >= STEPS_MAX {
                is_last = false;
                break;
            }
            let stored = Stored::decode(row.clone())?;
            if stored.header.kind == index.kind() {
                self.update_index(&index, space, key, true, Some(&stored))?;
            }
            (cursor.examined, last) = (cursor.examined + 1, Some(key));
        }
        if let Some(last) = last.filter(|_| !is_last) {
            cursor.next = next_key(last);
            self.rows.put(&index.space.cursor_row(), encode(&cursor));
            return Ok(());
        }
        self.rows.delete(&index.space.cursor_row());
        let mut all = self.listed_indexes();
        all[position].is_filling = false;
        self.store_directory(all);
        Ok(())
    }
}
