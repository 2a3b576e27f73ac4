//! Fields of hashes that expire.
//!
//! A hash that has any has two more trees (`keyspace::tree`); without any it has neither:
//!
//! ```text
//! second tree: a field's name, its deadline u64      in the order of hashes
//! third tree:  deadline u64 and name as one string   in the order of bytes
//! ```
//!
//! So a field's deadline, the first one, and how many have come are each found in logarithmic time. A field whose
//! deadline is not after the log's clock is absent, whether it is still stored or not.
//!
//! To whoever watches a hash, a field that expires is a change: it adds one to the place of the hash's version
//! ([`View::version`]). Clock entries that delete fields write that version. So nobody can tell whether a field
//! was deleted.

use std::collections::HashSet;

use bytes::{Buf, Bytes};

use super::allowance::ReadError;
use super::collection::Collection;
use super::elements::{ELEMENTS_OF_STEP, Elements, FIELDS, SCORES};
use super::header::is_past;
use super::{FieldDeadlines, Header, Stored, Type, Version, View};
use crate::keyspace::tree::{Action, Found, Root, Seek};
use crate::store::StoreError;

/// Trees of a hash with expiring fields.
pub(super) const DEADLINES: usize = 1;
pub(super) const BY_DEADLINE: usize = 2;

const DEADLINE_BYTES: usize = 8;

/// Comes behind all deadlines: none is that late.
const BEHIND_ALL: &[u8] = &[0xff];

fn deadline_of(bytes: &[u8]) -> Result<u64, StoreError> {
    let deadline = bytes.first_chunk::<DEADLINE_BYTES>();
    let deadline = deadline.ok_or_else(|| StoreError::Damaged("a field's deadline".into()))?;
    Ok(u64::from_be_bytes(*deadline))
}

/// Comes behind all fields whose deadline has come when a clock shows this.
fn after(clock_ms: u64) -> [u8; DEADLINE_BYTES] {
    (clock_ms + 1).to_be_bytes()
}

pub(super) fn by_deadline(deadline_ms: u64, field: &[u8]) -> Vec<u8> {
    [&deadline_ms.to_be_bytes(), field].concat()
}

/// Stored fields of a hash whose deadlines have come for a reader.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Expired {
    /// By the log's clock: they are absent.
    gone: u64,
    /// There are more by the present time, see [`View::met_due`].
    due: bool,
}

impl Elements<'_, '_> {
    pub(super) fn count_expired(&self) -> Result<Expired, ReadError> {
        let tree = self.tree(BY_DEADLINE, SCORES);
        let gone = tree.rank(&after(self.view().clock().now_ms))?;
        Ok(Expired { gone, due: tree.rank(&after(self.view().now_ms()))? > gone })
    }

    /// Stored fields that are absent. To be asked by who answers for all fields.
    pub(super) fn gone(&self) -> u64 {
        if self.expired.due {
            self.view().note_due();
        }
        self.expired.gone
    }

    /// The names of those.
    pub(super) fn gone_names(&self) -> Result<HashSet<Bytes>, ReadError> {
        let (gone, mut names) = (self.gone(), HashSet::new());
        if gone == 0 {
            return Ok(names);
        }
        self.view().spend(gone / ELEMENTS_OF_STEP + 1)?;
        self.tree(BY_DEADLINE, SCORES).scan(0, false, &mut |mut found| {
            found.name.advance(DEADLINE_BYTES.min(found.name.len()));
            names.insert(found.name);
            Ok((names.len() as u64) < gone)
        })?;
        Ok(names)
    }

    /// Whether a stored field is there.
    pub(super) fn shows(&self, field: &[u8]) -> Result<bool, ReadError> {
        if self.expired.gone == 0 && !self.expired.due {
            return Ok(true);
        }
        Ok(!self.view().has_come(self.deadline_ms(field)?))
    }

    /// A field's deadline, by the log's clock in ms since the epoch; 0: it has none.
    pub fn deadline_ms(&self, field: &[u8]) -> Result<u64, ReadError> {
        if !self.has_deadlines() {
            return Ok(0);
        }
        let found = self.tree(DEADLINES, FIELDS).find(field)?;
        Ok(found.map_or(Ok(0), |found| deadline_of(&found.value))?)
    }

    /// Whether any field has a deadline.
    pub fn has_deadlines(&self) -> bool {
        self.kind() == Type::Hash && self.trees() > 1
    }

    /// Places in which fields are stored; those of absent ones are free.
    pub fn places(&self) -> u64 {
        self.count() + self.expired.gone
    }

    /// The field in one of the places; `None`: it is free.
    pub fn at_place(&self, place: u64) -> Result<Option<Found>, ReadError> {
        self.view().spend(1)?;
        let mut at = None;
        self.first().scan(place, false, &mut |found| {
            at = Some(found);
            Ok(false)
        })?;
        match at {
            Some(found) if self.shows(&found.name)? => Ok(Some(found)),
            _ => Ok(None),
        }
    }
}

impl View<'_> {
    /// The version of a key that was found, expired fields counted as changes.
    pub fn version_of(&self, stored: &Stored) -> Result<Version, ReadError> {
        let version = stored.header.version;
        let FieldDeadlines { first_ms, counted_ms, .. } = stored.header.fields;
        if !self.has_come(first_ms) {
            return Ok(version);
        }
        let hash = self.elements(stored)?;
        let counted = hash.tree(BY_DEADLINE, SCORES).rank(&after(counted_ms))?;
        Ok(later(version, hash.gone() - counted))
    }
}

/// The version after so many fields have expired. No other change has it: what changes the hash after their
/// deadlines is a later entry.
fn later(version: Version, expired: u64) -> Version {
    let expired = u32::try_from(expired).unwrap_or(u32::MAX);
    Version { place: version.place.saturating_add(expired), ..version }
}

impl Collection<'_, '_> {
    fn has_deadlines(&self) -> bool {
        self.kind == Type::Hash && self.trees.len() > 1
    }

    /// A field's deadline, by the log's clock in ms since the epoch; 0: it has none.
    pub fn deadline_ms(&self, field: &[u8]) -> Result<u64, StoreError> {
        if !self.has_deadlines() {
            return Ok(0);
        }
        let found = self.reader(DEADLINES, FIELDS, |reader| reader.find(field))?;
        found.map_or(Ok(0), |found| deadline_of(&found.value))
    }

    /// Whether a field is absent though it may be stored.
    pub(super) fn is_expired(&self, field: &[u8]) -> Result<bool, StoreError> {
        Ok(is_past(self.deadline_ms(field)?, self.keyspace.clock_ms()))
    }

    /// Gives a field that is there another deadline (0: none); one not after the log's clock deletes it.
    pub fn set_deadline(&mut self, field: &[u8], deadline_ms: u64) -> Result<(), StoreError> {
        match is_past(deadline_ms, self.keyspace.clock_ms()) {
            true => self.remove(field).map(drop),
            false => self.put_deadline(field, deadline_ms),
        }
    }

    pub(super) fn put_deadline(
        &mut self,
        field: &[u8],
        deadline_ms: u64,
    ) -> Result<(), StoreError> {
        let old_ms = self.deadline_ms(field)?;
        if old_ms == deadline_ms {
            return Ok(());
        }
        if self.trees.len() == 1 {
            self.trees.extend([Root::default(), Root::default()]);
        }
        if old_ms != 0 {
            let old = by_deadline(old_ms, field);
            self.change(BY_DEADLINE, SCORES, Seek::Name(&old), Action::Remove)?;
        }
        if deadline_ms != 0 {
            let new = by_deadline(deadline_ms, field);
            self.change(BY_DEADLINE, SCORES, Seek::Name(&new), Action::Set(&[]))?;
            let deadline = Action::Set(&deadline_ms.to_be_bytes());
            self.change(DEADLINES, FIELDS, Seek::Name(field), deadline)?;
            return Ok(());
        }
        self.change(DEADLINES, FIELDS, Seek::Name(field), Action::Remove)?;
        if self.trees[DEADLINES].node.is_empty() {
            self.trees.truncate(DEADLINES);
        }
        Ok(())
    }

    /// Gives a field another value. It keeps its deadline, if it is there.
    pub fn update(&mut self, field: &[u8], value: &[u8]) -> Result<(), StoreError> {
        if self.is_expired(field)? {
            self.forget(field)?;
        }
        self.change_first(Seek::Name(field), Action::Set(value)).map(drop)
    }

    /// What the header says of the fields.
    pub(super) fn field_deadlines(&self) -> Result<FieldDeadlines, StoreError> {
        if !self.has_deadlines() {
            return Ok(FieldDeadlines::default());
        }
        let (first, last) = (self.deadline_at_end(false)?, self.deadline_at_end(true)?);
        let expiring = self.reader(BY_DEADLINE, SCORES, |reader| reader.rank(BEHIND_ALL))?;
        let (first_ms, counted_ms) = (first.map_or(0, |(deadline_ms, _)| deadline_ms), 0);
        let last_ms = last.filter(|_| expiring == self.count()).map_or(0, |(last_ms, _)| last_ms);
        Ok(FieldDeadlines { first_ms, last_ms, counted_ms })
    }

    /// The first deadline or the last one, and the field that has it.
    fn deadline_at_end(&self, last: bool) -> Result<Option<(u64, Bytes)>, StoreError> {
        let mut found = None;
        self.reader(BY_DEADLINE, SCORES, |reader| {
            reader.scan(0, last, &mut |element| {
                let deadline_ms = deadline_of(&element.name)?;
                found = Some((deadline_ms, element.name.slice(DEADLINE_BYTES..)));
                Ok(false)
            })
        })?;
        Ok(found)
    }

    /// Deletes expired fields, at most `limit`, and writes the hash as [`Collection::finish`] does, with the
    /// version that it has for readers already. Some field must be there.
    pub(super) fn forget_expired(mut self, limit: usize) -> Result<usize, StoreError> {
        let clock_ms = self.keyspace.clock_ms();
        if let Some(Header { version, fields, .. }) = self.old {
            let rank = |bytes| self.reader(BY_DEADLINE, SCORES, |reader| reader.rank(bytes));
            let expired = rank(&after(clock_ms))? - rank(&after(fields.counted_ms))?;
            self.keyspace.version = later(version, expired);
        }
        let mut deleted = 0;
        while deleted < limit && self.has_deadlines() {
            let first = self.deadline_at_end(false)?;
            let Some((_, field)) = first.filter(|(first_ms, _)| *first_ms <= clock_ms) else {
                break;
            };
            self.forget(&field)?;
            deleted += 1;
        }
        if deleted > 0 {
            self.note("hexpired");
        }
        self.finish()?;
        Ok(deleted)
    }
}
