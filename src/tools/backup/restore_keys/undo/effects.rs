//! Enters the effects of each write into the ledger.

use std::hash::Hasher;

use bytes::Bytes;

use super::groups::ALONE;
use super::intent::{Intent, deliveries, entry_counts};
use super::ledger::Ledger;
use super::losses::{Losses, adds_data};
use super::record::{Later, NewValue, Record, WriteId};
use crate::backup::restore_keys::Selection;
use crate::backup::restore_keys::definitions::Names;
use crate::keyspace::{ChangedKey, Difference, Type, Version};

/// A longer string is data, and not the token of a lock.
const TOKEN_BYTES_MAX: u64 = 64;

/// What the selected writes have changed, and what others have done to those keys since.
pub(super) struct Effects {
    selection: Selection,
    pub ledger: Ledger,
    pub losses: Losses,
    /// The number of changed keys.
    pub keys: u64,
    /// The first key that a mere deletion has changed outside of the selection, with its database.
    pub omitted: Option<(u8, Bytes)>,
    /// The streams of feeds that the writes have changed.
    pub feeds: Names,
    /// The indexes that they have dropped.
    pub indexes: Names,
    /// If it is set, it collects the keys that an undo has restored just after a client deleted them.
    pub revived: Option<Vec<(u8, Bytes, Version)>>,
}

impl Effects {
    pub fn new(selection: Selection, ledger: Ledger, losses: Losses) -> Effects {
        let (feeds, indexes) = (Names::new(), Names::new());
        Effects { selection, ledger, losses, keys: 0, omitted: None, feeds, indexes, revived: None }
    }

    /// Adds a write that is to be undone. `report` gets the number of keys so far, now and then.
    pub fn add_selected(
        &mut self,
        write: WriteId,
        intent: &Intent,
        difference: &Difference,
        report: &dyn Fn(u64),
    ) -> anyhow::Result<()> {
        let lost = difference.lost_indexes()?.into_iter();
        self.indexes.extend(lost.filter(|(db, _)| self.selection.has_database(*db)));
        let group = if intent.is_bulk_deletion { ALONE } else { self.ledger.groups.add()? };
        let (mut first, mut omitted, mut has_several, mut stores) = (None, None, false, false);
        let mut creates = false;
        let mut note_key = |db: u8, name: &[u8]| {
            let (first_db, first_name) = first.get_or_insert_with(|| (db, name.to_vec()));
            has_several |= (*first_db, &first_name[..]) != (db, name);
        };
        difference.each_key(&mut |key| {
            let owned = || (key.db, Bytes::copy_from_slice(key.name));
            let is_selected = self.selection.contains(key.db, key.name);
            if key.is_feed {
                self.feeds.extend(is_selected.then(owned));
                return self
                    .ledger
                    .edit(key.db, key.name, |it| it.note_change(write, Later::Edited));
            }
            note_key(key.db, key.name);
            stores |= key.after.is_some();
            let is_new = key.after.is_some() && key.before.row_of(key.name)?.is_none();
            creates |= is_new;
            if !is_selected {
                self.losses.note_change(intent, &key)?;
                omitted.get_or_insert_with(owned);
                return Ok(());
            }
            if self.keys % 1000 == 999 {
                report(self.keys + 1);
            }
            if key.after.is_some() && !is_new && intent.has_input {
                self.losses.note_overwrite(&difference.views(key.db).1, &key)?;
            }
            self.losses.compare_deleted(&key)?;
            self.add_changed(write, group, &key)
        })?;
        self.ledger.groups.get(group).has_input |= stores && intent.has_input;
        let copied = intent.copied.iter().filter(|_| stores).map(|key| (*key, None));
        let read =
            intent.read.iter().filter(|_| creates).map(|(key, it)| (*key, Some(it.finish())));
        for ((db, name), calls) in copied.chain(read) {
            let (before, after) = difference.views(db);
            let row = before.row_of(name)?;
            let Some((header, content)) = &row else { continue };
            // A lock that a script only checks is meant to disappear.
            let is_lock = header.gone_ms() != 0
                && header.kind == Type::String
                && header.size <= TOKEN_BYTES_MAX
                && !intent.stored.contains(&content[..]);
            if calls.is_some() && is_lock || row != after.row_of(name)? {
                continue;
            }
            if self.add_source(write, group, db, name, calls)? {
                note_key(db, name);
            }
        }
        if has_several && stores && group != ALONE {
            let group = self.ledger.groups.get(group);
            group.moves = true;
            group.mixes_ttls |= !intent.is_swap;
            group.is_cut |= omitted.is_some();
        } else if self.omitted.is_none() {
            self.omitted = omitted;
        }
        Ok(())
    }

    /// Adds a key from which `write` may have copied, and returns whether it has joined the group. A
    /// repeated `read` copies nothing new, so scripts that only share a setting stay independent.
    fn add_source(
        &mut self,
        write: WriteId,
        group: u32,
        db: u8,
        name: &[u8],
        read: Option<u64>,
    ) -> anyhow::Result<bool> {
        let source = Record { is_source: true, ..Record::new(write, group) };
        let record = self.ledger.get(db, name)?.unwrap_or(source);
        if read.is_some() && read == record.read && record.later == Later::Nothing {
            return Ok(false);
        }
        let group = self.ledger.groups.join(record.group, group);
        self.ledger.set(db, name, &Record { group, read, ..record }).map(|()| true)
    }

    fn add_changed(&mut self, write: WriteId, group: u32, key: &ChangedKey) -> anyhow::Result<()> {
        let known = self.ledger.get(key.db, key.name)?;
        self.keys += u64::from(known.is_none_or(|it| it.is_source));
        let mut record = match known {
            // The key does not depend on the writes that are already undone.
            None | Some(Record { is_undone: true, .. }) => {
                Record { old: self.ledger.save(key)?, ..Record::new(write, group) }
            }
            Some(source @ Record { is_source: true, .. }) => Record {
                old: self.ledger.save(key)?,
                later: if source.later > Later::Edited { Later::Edited } else { Later::Nothing },
                ..Record::new(write, source.group)
            },
            // What another write has stored in between is lost now, so that write settles nothing.
            Some(known) => Record { later: known.later.min(Later::Edited), ..known },
        };
        if let Some(after) = key.after {
            let before = key.before.row_of(key.name)?.map(|(header, _)| header);
            record.has_additions |= adds_data(before, after);
        }
        record.new = key.after.map(|header| NewValue::of(header, key.before.clock()));
        record.group = self.ledger.groups.join(record.group, group);
        let group = self.ledger.groups.get(record.group);
        group.has_old_values |= record.old.is_some();
        if let (None, None, Some(header)) = (known, record.old, key.after) {
            let bytes = u32::try_from(header.size + key.name.len() as u64).unwrap_or(u32::MAX);
            group.created_bytes = group.created_bytes.saturating_add(bytes);
        }
        self.ledger.set(key.db, key.name, &record)
    }

    /// Adds a write that stays.
    pub fn add_other(
        &mut self,
        write: WriteId,
        intent: &Intent,
        difference: &Difference,
    ) -> anyhow::Result<()> {
        let is_undo = !intent.markers.is_empty();
        for (&(db, name), _) in intent.named.iter().filter(|(_, it)| **it == Later::Deleted) {
            self.ledger.edit(db, name, |it| {
                if !is_undo {
                    self.losses.note_use(it);
                }
                it.note_deletion(write);
            })?;
        }
        for (db, range) in &intent.ranges {
            self.ledger.edit_range(*db, range, &|record| {
                if record.later < Later::Deleted {
                    record.note_change(write, Later::Deleted);
                }
            })?;
        }
        difference.each_key(&mut |key| {
            if !is_undo && !key.is_feed {
                self.losses.note_change(intent, &key)?;
            }
            let Some(mut record) = self.ledger.get(key.db, key.name)? else { return Ok(()) };
            if !is_undo {
                self.losses.note_use(&record);
            }
            match (intent.named.get(&(key.db, key.name)), key.after) {
                (_, None) if record.is_source => record.note_change(write, Later::Deleted),
                (Some(Later::Nothing), Some(header)) if delivers_nothing(&key, difference)? => {
                    let mut new = NewValue::of(header, key.before.clock());
                    new.polled = entry_counts(key.before, key.name)?;
                    record.new = Some(new);
                }
                (named, _)
                    if record.is_source
                        && (named.is_none() || intent.reduced.contains(&(key.db, key.name))) =>
                {
                    record.note_change(write, Later::Overwritten);
                }
                (named, _) => {
                    let later = named.map_or(Later::Edited, |it| Later::Edited.max(*it));
                    record.note_change(write, later);
                }
            }
            self.ledger.set(key.db, key.name, &record)
        })?;
        for (db, marker) in &intent.markers {
            let Some(mut record) = self.ledger.get(*db, marker.name)? else { continue };
            if marker.is_copy {
                record.is_copied |= marker.undone == record.first;
            } else {
                let after = difference.views(*db).1;
                let header = after.row_of(marker.name)?.map(|(header, _)| header);
                // A RESTORE that fails does not roll its transaction back.
                if header.is_some_and(|it| it.version.index != write.0) {
                    continue;
                }
                if let (Some(revived), Some(header)) = (&mut self.revived, header)
                    && record.later >= Later::Deleted
                    && marker.undone == record.first
                    && !self.ledger.groups.get(record.group).moves
                {
                    revived.push((*db, Bytes::copy_from_slice(marker.name), header.version));
                }
                record.note_undo(marker.undone, header.map(|it| NewValue::of(it, after.clock())));
            }
            self.ledger.set(*db, marker.name, &record)?;
        }
        Ok(())
    }
}

fn delivers_nothing(key: &ChangedKey, difference: &Difference) -> anyhow::Result<bool> {
    let (before, after) = difference.views(key.db);
    Ok(deliveries(&before, key.name)? == deliveries(&after, key.name)?)
}
