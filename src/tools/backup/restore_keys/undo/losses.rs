//! Notices when data disappears that a client may have read, and then stored with a selected write.
//!
//! The log does not show what a client has read, and a copy can have any form. So contents are not compared:
//! once any older key is deleted or loses elements, every value from a client may be the only copy.
//!
//! Overwritten strings are the exception, because they are the most common mistake. They count only if one of them
//! equals a deleted string.

use std::collections::HashSet;
use std::hash::{DefaultHasher, Hash, Hasher};

use super::intent::Intent;
use super::record::Record;
use crate::keyspace::{ChangedKey, Header, Type, View};

/// Shorter strings, such as flags and counters, are often equal by chance.
const STRING_BYTES_MIN: u64 = 8;
/// The keyspace may store a longer string in pages.
const UNPAGED_BYTES_MAX: u64 = 16 << 10;

pub(super) struct Losses {
    /// The index of the last selected write, which cannot have copied from a key that was created later.
    last_index: u64,
    pub has_any: bool,
    /// Both [`hashes`] of each string that has overwritten another.
    strings: HashSet<u64>,
    /// Whether a key was deleted that had one of those strings, but not from such an overwrite.
    pub has_string: bool,
}

impl Losses {
    pub fn new(last_index: u64) -> Losses {
        Losses { last_index, has_any: false, strings: HashSet::new(), has_string: false }
    }

    /// Notes the value with which a selected write has overwritten a key.
    pub fn note_overwrite(&mut self, after: &View, key: &ChangedKey) -> anyhow::Result<()> {
        self.strings.extend(hashes(after, key)?.into_iter().flatten());
        Ok(())
    }

    /// Compares a deleted string with those values. A selected deletion counts too, because a later write
    /// can prevent its undo.
    pub fn compare_deleted(&mut self, key: &ChangedKey) -> anyhow::Result<()> {
        if key.after.is_none()
            && !self.strings.is_empty()
            && let Some([value, named]) = hashes(key.before, key)?
        {
            self.has_string |= self.strings.contains(&value) && !self.strings.contains(&named);
        }
        Ok(())
    }

    /// Notes a change that is not undone.
    pub fn note_change(&mut self, intent: &Intent, key: &ChangedKey) -> anyhow::Result<()> {
        self.compare_deleted(key)?;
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

/// Returns the hash of a string, and that of the string with its key. Only the length counts for a string that
/// is long enough to have pages, so that equal strings have equal hashes in either layout.
fn hashes(view: &View, key: &ChangedKey) -> anyhow::Result<Option<[u64; 2]>> {
    let row = view.row_of(key.name)?;
    let string = row.filter(|(it, _)| it.kind == Type::String && it.size >= STRING_BYTES_MIN);
    Ok(string.map(|(header, content)| {
        let mut hasher = DefaultHasher::new();
        let is_short = header.size <= UNPAGED_BYTES_MAX;
        (header.size, is_short.then_some(content)).hash(&mut hasher);
        let value = hasher.finish();
        (key.db, key.name).hash(&mut hasher);
        [value, hasher.finish()]
    }))
}

/// Returns whether a change has created a value, or has added elements to one.
pub(super) fn adds_data(before: Option<Header>, after: Header) -> bool {
    before.is_none_or(|before| {
        let has_grown = after.size > before.size || after.created != before.created;
        after.kind != before.kind || after.kind != Type::String && has_grown
    })
}
