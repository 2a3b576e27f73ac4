//! Notices when data disappears that a client may have read, and then stored with a selected write.
//!
//! The log does not show what a client has read, and a copy can have any form. So contents are not compared:
//! once any older key is deleted or loses elements, every value from a client may be the only copy.
//!
//! Overwritten strings are the exception, because they are the most common mistake. They count only if one of them
//! equals a deleted string.

use std::collections::HashMap;
use std::hash::{DefaultHasher, Hash, Hasher};

use super::intent::Intent;
use super::record::Record;
use crate::keyspace::{ChangedKey, Header, Type, View};

/// Shorter strings, such as flags and counters, are often equal by chance.
const STRING_BYTES_MIN: u64 = 8;

pub(super) struct Losses {
    /// The index of the last selected write, which cannot have copied from a key that was created later.
    last_index: u64,
    pub has_any: bool,
    /// The hash of each string that has overwritten another, with the first log index that has stored it.
    strings: HashMap<u64, u64>,
    /// Whether a key that had one of those strings earlier was deleted.
    pub has_string: bool,
}

impl Losses {
    pub fn new(last_index: u64) -> Losses {
        Losses { last_index, has_any: false, strings: HashMap::new(), has_string: false }
    }

    /// Notes the value with which a selected write has overwritten a key.
    pub fn note_overwrite(&mut self, after: &View, name: &[u8]) -> anyhow::Result<()> {
        if let Some((hash, index)) = hash_and_index(after, name)? {
            self.strings.entry(hash).or_insert(index);
        }
        Ok(())
    }

    /// Notes a change that is not undone.
    pub fn note_change(&mut self, intent: &Intent, key: &ChangedKey) -> anyhow::Result<()> {
        if key.after.is_none()
            && !self.strings.is_empty()
            && let Some((hash, index)) = hash_and_index(key.before, key.name)?
        {
            self.has_string |= self.strings.get(&hash).is_some_and(|stored| index < *stored);
        }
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

/// Returns the hash of a string, and the index of its last write. A string in pages has the hash of its length.
fn hash_and_index(view: &View, name: &[u8]) -> anyhow::Result<Option<(u64, u64)>> {
    let row = view.row_of(name)?;
    let string = row.filter(|(it, _)| it.kind == Type::String && it.size >= STRING_BYTES_MIN);
    Ok(string.map(|(header, content)| {
        let mut hasher = DefaultHasher::new();
        (header.size, Some(content).filter(|it| it.len() as u64 == header.size)).hash(&mut hasher);
        (hasher.finish(), header.version.index)
    }))
}

/// Returns whether a change has created a value, or has added elements to one.
pub(super) fn adds_data(before: Option<Header>, after: Header) -> bool {
    before.is_none_or(|before| {
        let has_grown = after.size > before.size || after.created != before.created;
        after.kind != before.kind || after.kind != Type::String && has_grown
    })
}
