//! Decides whether the deletion of a missing key enters the log.
//!
//! An undo must not restore a key that a client has deleted after the mistake had removed it. One such deletion in
//! the log tells it that. So a connection logs the first, and no repeat until the key has existed again, which the
//! journal of WATCH shows. Other connections log their own, because an undo may select only the writes of this one.

use std::collections::BTreeMap;

use resp::Reply;

use crate::command::apply::{Ending, ItemOutcome};
use crate::command::scripting::state::ScriptState;
use crate::keyspace::created_since;
use crate::store::{Rows, StoreError};

/// A connection forgets its keys once it has more.
const KEYS_MAX: usize = 256;
/// It also does so if the journal has grown by more pages, whose search would cost about as much as a log entry.
const JOURNAL_PAGES_MAX: u64 = 16;
/// A request with a larger reply always enters the log.
const REPLY_BYTES_MAX: usize = 16 << 10;

/// A request that enters the log only for its deletions, with the reply of its dry run.
pub struct FirstDeletion {
    keys: Vec<u64>,
    has_script: bool,
    reply: Reply,
}

/// The missing keys whose deletion a connection has logged, by their hashes in the journal.
#[derive(Default)]
pub struct MissedDeletions {
    /// The value says whether only a script has. Its logged run may have taken another branch than its dry run, so
    /// only scripts rely on that.
    logged: BTreeMap<u64, bool>,
    /// The length of the journal up to which its creations have been removed from `logged`.
    journal_length: u64,
    /// The first item of the current batch.
    in_batch: Option<Box<FirstDeletion>>,
}

impl MissedDeletions {
    /// Returns whether a request whose dry run on `rows` has changed nothing must enter the log nevertheless.
    /// `first` then gets what [`MissedDeletions::expect`] needs.
    pub fn need_log(
        &mut self,
        rows: &dyn Rows,
        scripts: &ScriptState,
        has_script: bool,
        reply: impl FnOnce() -> Reply,
        first: &mut Option<Box<FirstDeletion>>,
    ) -> Result<bool, StoreError> {
        let keys = scripts.take_missed_deletions();
        if keys.is_empty() {
            return Ok(false);
        }
        let pages_max = if self.logged.is_empty() { 0 } else { JOURNAL_PAGES_MAX };
        let (length, created) = created_since(rows, self.journal_length, pages_max)?;
        self.journal_length = length;
        match created {
            Some(created) => created.iter().for_each(|key| _ = self.logged.remove(key)),
            None => self.logged.clear(),
        }
        let is_logged =
            |key| self.logged.get(key).is_some_and(|by_script| has_script || !by_script);
        if keys.iter().all(is_logged) {
            return Ok(false);
        }
        let reply = Some(reply()).filter(|it| it.memory_bytes() <= REPLY_BYTES_MAX);
        *first = reply.map(|reply| Box::new(FirstDeletion { keys, has_script, reply }));
        Ok(true)
    }

    /// Records the request that has just joined the batch, which now has `count` items.
    pub fn expect(&mut self, first: Option<Box<FirstDeletion>>, count: u32) {
        if count == 1 {
            self.in_batch = first;
        }
    }

    /// Takes the outcome of the batch's first item. A script that replies otherwise than in its dry run may not
    /// have reached its deletions.
    pub fn settle(&mut self, outcome: Option<&ItemOutcome>) {
        let Some(first) = self.in_batch.take() else { return };
        if outcome
            .is_some_and(|it| matches!(&it.ending, Ending::Applied(reply) if *reply == first.reply))
        {
            if self.logged.len() + first.keys.len() > KEYS_MAX {
                self.logged.clear();
            }
            for key in first.keys {
                *self.logged.entry(key).or_insert(true) &= first.has_script;
            }
        }
    }
}
