//! Notices when data disappears that a client may have read, and then stored with a selected write.
//!
//! The log does not show what a client has read, and a copy can have any form. So contents are not compared:
//! once any older key is deleted or loses elements, every value from a client may be the only copy.

use super::intent::Intent;
use super::record::Record;
use crate::keyspace::{ChangedKey, Header, Type};

pub(super) struct Losses {
    /// The index of the last selected write, which cannot have copied from a key that was created later.
    last_index: u64,
    pub has_any: bool,
}

impl Losses {
    pub fn new(last_index: u64) -> Losses {
        Losses { last_index, has_any: false }
    }

    /// Notes a change that is not undone.
    pub fn note_change(&mut self, intent: &Intent, key: &ChangedKey) -> anyhow::Result<()> {
        if self.has_any {
            return Ok(());
        }
        let Some((before, _)) = key.before.row_of(key.name)? else { return Ok(()) };
        let removes = key.after.is_none_or(|after| {
            before.kind.is_collection()
                && (after.size < before.size || intent.reduced.contains(&(key.db, key.name)))
        });
        self.has_any = removes && before.created.index <= self.last_index;
        Ok(())
    }

    /// Notes that another write has reached a key. If a selected write has deleted it, it does not return.
    pub fn note_use(&mut self, record: &Record) {
        self.has_any |= record.old.is_some() && record.new.is_none();
    }
}

/// Returns whether a change has created a value, or has added elements to one.
pub(super) fn adds_data(before: Option<Header>, after: Header) -> bool {
    before.is_none_or(|before| {
        let has_grown = after.size > before.size || after.created != before.created;
        after.kind != before.kind || after.kind != Type::String && has_grown
    })
}
