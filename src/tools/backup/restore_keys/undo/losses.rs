//! Notices when data disappears that a client may have read, and then stored with a selected write.
//!
//! The log does not show what a client has read, and a copy can have any form. So contents are not compared:
//! once any such data is gone, every value from a client may be its only copy, and the undo keeps them all.

use super::intent::Intent;
use super::record::Later;
use crate::keyspace::ChangedKey;

pub(super) struct Losses {
    /// The index of the last selected write, which cannot have copied from a key that was created later.
    last_index: u64,
    /// The time of day from which some data is gone.
    first_ms: u64,
}

impl Losses {
    pub fn new(last_index: u64) -> Losses {
        Losses { last_index, first_ms: u64::MAX }
    }

    pub fn any_at(&self, now_ms: u64) -> bool {
        self.first_ms <= now_ms
    }

    /// Notes that data is gone, or that an old value may not return.
    pub fn note(&mut self) {
        self.first_ms = 0;
    }

    /// Notes that an old value does not return after this time of day.
    pub fn note_expiry(&mut self, gone_ms: u64) {
        self.first_ms = self.first_ms.min(gone_ms);
    }

    /// Notes the change of a key by a write that stays.
    pub fn note_change(&mut self, intent: &Intent, key: &ChangedKey) -> anyhow::Result<()> {
        if self.first_ms == 0 {
            return Ok(());
        }
        let Some((before, _)) = key.before.row_of(key.name)? else { return Ok(()) };
        let id = (key.db, key.name);
        let removes = key.after.is_none_or(|after| {
            after.created != before.created
                || after.size < before.size
                || after.gone_ms() != 0 && before.gone_ms() == 0
                || before.kind.is_collection() && intent.reduced.contains(&id)
                || intent.named.get(&id).is_none_or(|it| *it > Later::Edited)
        });
        if removes && before.created.index <= self.last_index {
            self.note();
        }
        Ok(())
    }
}
