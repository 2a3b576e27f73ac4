//! Scripts that all nodes know by their names, and what a view knows of the script that reads it.
//!
//! ```text
//! row:    space 0, tag `S`, SHA1 in hexadecimal digits
//! value:  the script
//! row:    space 0, tag `Q`; not there without scripts
//! value:  how many there are, u64 big-endian
//! ```

use std::cell::{Cell, RefCell};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use bytes::Bytes;

use super::counted::Held;
use super::{Keyspace, ReadError, View};
use crate::store::{Rows, RowsMut, StoreError};

const PREFIX: [u8; 5] = [0, 0, 0, 0, b'S'];
const PREFIX_END: [u8; 5] = [0, 0, 0, 0, b'S' + 1];
const COUNT_ROW: [u8; 5] = [0, 0, 0, 0, b'Q'];

/// The script that reads a view.
#[derive(Default)]
pub(super) struct ScriptState {
    /// Which of its commands runs, from 1; 0: none.
    pub command: Cell<u64>,
    killed: RefCell<Option<Arc<AtomicBool>>>,
    /// See [`View::note_write`].
    met_write: Cell<bool>,
}

/// How many scripts are loaded.
pub fn script_count(rows: &dyn Rows) -> Result<u64, StoreError> {
    let Some(row) = rows.get(&COUNT_ROW)? else { return Ok(0) };
    let damaged = |_| StoreError::Damaged(format!("the count of scripts {row:?}"));
    row[..].try_into().map(u64::from_be_bytes).map_err(damaged)
}

fn row(name: &[u8]) -> Vec<u8> {
    [&PREFIX, name].concat()
}

impl View<'_> {
    /// Runs a script's command with this number, from 1. Each has a [`View::seed`] of its own.
    pub fn for_script<T>(&self, command: u64, run: impl FnOnce() -> T) -> T {
        self.script.command.set(command);
        let result = run();
        self.script.command.set(0);
        result
    }

    /// Whether the command that reads is a script's.
    pub fn is_for_script(&self) -> bool {
        self.script.command.get() > 0
    }

    /// Records that a write command was tried on this view, so the result must not come from a stale state.
    pub fn note_write(&self) {
        self.script.met_write.set(true);
    }

    /// See [`View::note_write`].
    pub fn met_write(&self) -> bool {
        self.script.met_write.get()
    }

    /// The next script on this view ends once this is true.
    pub fn set_kill_flag(&self, killed: Arc<AtomicBool>) {
        self.script.killed.replace(Some(killed));
    }

    /// See [`View::set_kill_flag`].
    pub fn take_kill_flag(&self) -> Option<Arc<AtomicBool>> {
        self.script.killed.take()
    }

    /// The script of this name.
    pub fn script(&self, name: &[u8]) -> Result<Option<Bytes>, ReadError> {
        self.spend(1)?;
        Ok(self.rows.get(&row(name))?)
    }
}

impl Keyspace<'_> {
    /// Runs a script, and undoes it if that fails. Unlike an undone part it uses up no versions and ids either: how
    /// often a script is attempted, and how far it gets, differs between nodes.
    pub fn attempt<T, E>(&mut self, run: impl FnOnce(&mut Self) -> Result<T, E>) -> Result<T, E> {
        let (database, counters) =
            (self.database, (self.version, self.collections, self.expired_fields));
        let touched = self.touching.changed.keys.len();
        let (checkpoint, written) =
            (self.rows.budget.checkpoint(), self.rows.budget.suspend_rows());
        self.begin_part();
        self.rows.held = Some(Held::default());
        let result = run(self);
        self.rows.held = None;
        self.rows.budget.resume_rows(written, result.is_ok());
        if result.is_ok() {
            self.keep_part();
        } else {
            self.undo_part();
            self.rows.budget.restore(&checkpoint);
            self.touching.changed.keys.truncate(touched);
            (self.version, self.collections, self.expired_fields) = counters;
        }
        self.database = database;
        result
    }

    /// The work of the entry so far, in steps of an [`super::Allowance`]. What a script that may write adds to it is
    /// the same on every node.
    pub fn steps(&self) -> u64 {
        self.rows.budget.steps()
    }

    /// Of the long values that the running script has written, each as it is now: a short command can make one.
    pub fn held_bytes(&self) -> u64 {
        self.rows.held.as_ref().map_or(0, |held| held.bytes as u64)
    }

    /// Rows that the running script has deleted.
    pub fn deletions(&self) -> u64 {
        self.rows.held.as_ref().map_or(0, |held| held.deletions)
    }

    /// A script has written and published so much, which stays in memory until the entry ends.
    pub fn add_script_bytes(&mut self, bytes: u64) {
        self.script_bytes += bytes;
    }

    /// What was added since the last call.
    pub fn take_script_bytes(&mut self) -> u64 {
        std::mem::take(&mut self.script_bytes)
    }

    /// The seed of the next item's first script that may write; each further one has the next number. `None`: they have
    /// the entry's.
    pub fn seed_scripts(&mut self, seed: Option<u64>) {
        self.script_seed = seed;
    }

    /// See [`Keyspace::seed_scripts`].
    pub fn next_script_seed(&mut self) -> u64 {
        let seed = self.script_seed.unwrap_or_else(|| self.view().seed());
        self.script_seed = Some(seed.wrapping_add(1));
        seed
    }

    /// From now on the script has this name.
    pub fn keep_script(&mut self, name: &[u8], script: &Bytes) -> Result<(), StoreError> {
        let row = row(name);
        if self.rows.get(&row)?.is_none() {
            let count = script_count(&self.rows)? + 1;
            self.rows.put(&COUNT_ROW, count.to_be_bytes().to_vec().into());
            self.rows.put(&row, script.clone());
        }
        Ok(())
    }

    /// No script has a name any more.
    pub fn forget_scripts(&mut self) -> Result<(), StoreError> {
        let mut names = Vec::new();
        self.rows.scan(&PREFIX, Some(&PREFIX_END), false, &mut |row, _| {
            names.push(row.to_vec());
            true
        })?;
        names.iter().for_each(|row| self.rows.delete(row));
        self.rows.delete(&COUNT_ROW);
        Ok(())
    }
}
