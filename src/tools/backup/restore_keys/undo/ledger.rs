//! The keys that the selected writes have changed, with their old values, in a temporary store.
//!
//! ```text
//! row:    space 1, tag `K`, database u8, key     a `Record` in postcard's encoding
//! rows:   space 2 and above                      one old value each; see `View::copy_key`
//! ```

use std::path::Path;

use anyhow::{Context, bail};
use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::backup::restore_keys::{PIPELINE_BYTES, PIPELINE_COMMANDS};
use crate::directory::open;
use crate::export::FoundKey;
use crate::keyspace::{ChangedKey, ReplicatedClock, Version, View};
use crate::store::{BULK_TAG, EntryRows, FlushProgress, FrozenView, Rows, RowsMut, Store};

const RECORDS: [u8; 5] = [0, 0, 0, 1, BULK_TAG];
const RECORDS_END: [u8; 5] = [0, 0, 0, 1, BULK_TAG + 1];
/// The changes are handed to the store at this size, so that it can flush them.
const COMMIT_BYTES: usize = 256 << 10;

/// What the log says about one key.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(super) struct Record {
    /// The key before the first selected write that changed it, if it existed.
    old: Option<OldValue>,
    /// The key after the last such write, if it existed.
    new: Option<NewValue>,
    /// Whether another write has changed the key after the first selected one.
    has_other_write: bool,
}

#[derive(Clone, Copy, Serialize, Deserialize)]
struct OldValue {
    space: u32,
    /// The replicated clock at the write.
    clock_ms: u64,
    ahead_ms: i64,
}

#[derive(Clone, Copy, Serialize, Deserialize)]
struct NewValue {
    index: u64,
    /// The rest of the version, unless the expiry of a hash field can raise it.
    position: Option<u32>,
    /// The time of day at which the key expires.
    gone_ms: Option<u64>,
}

impl Record {
    /// Returns whether others have written the key, which has `version` at the time of day `now_ms`.
    pub fn is_written_since(&self, version: Version, now_ms: u64) -> bool {
        let is_as_left = match (self.new, version == Version::ABSENT) {
            (None, is_absent) => is_absent,
            (Some(new), true) => new.gone_ms.is_some_and(|gone_ms| gone_ms <= now_ms),
            (Some(new), false) => {
                new.index == version.index && new.position.is_none_or(|it| it == version.position)
            }
        };
        self.has_other_write || !is_as_left
    }

    pub fn had_value(&self) -> bool {
        self.old.is_some()
    }
}

/// A key with its record.
pub(super) struct Recorded {
    pub name: Bytes,
    pub record: Record,
}

/// Fills a [`Ledger`].
pub(super) struct LedgerWriter {
    store: Store,
    open: Option<EntryRows>,
    open_bytes: usize,
    /// The number of keys.
    pub keys: u32,
}

impl LedgerWriter {
    pub fn create(directory: &Path, memory_bytes: u64) -> anyhow::Result<LedgerWriter> {
        let created = std::fs::create_dir(directory);
        created.with_context(|| format!("cannot create {}", directory.display()))?;
        let store = open::temporary_store(directory, memory_bytes)?;
        Ok(LedgerWriter { store, open: None, open_bytes: 0, keys: 0 })
    }

    /// Records a change of a key, by a write that `is_selected` or by another one.
    pub fn record(&mut self, key: &ChangedKey, is_selected: bool) -> anyhow::Result<()> {
        let row = [&RECORDS[..], &[key.db], key.name].concat();
        let known = self.rows().get(&row)?.map(|it| postcard::from_bytes::<Record>(&it));
        let new = key.after.map(|header| NewValue {
            index: header.version.index,
            position: (header.fields.first_ms == 0).then_some(header.version.position),
            gone_ms: (header.gone_ms() != 0).then(|| key.before.clock().real_ms(header.gone_ms())),
        });
        let record = match (known.transpose()?, is_selected) {
            (None, false) | (Some(Record { has_other_write: true, .. }), _) => return Ok(()),
            (None, true) => Record { old: self.save(key)?, new, has_other_write: false },
            (Some(known), true) => Record { new, ..known },
            (Some(known), false) => Record { has_other_write: true, ..known },
        };
        self.put(&row, postcard::to_allocvec(&record)?.into())
    }

    pub fn finish(mut self) -> anyhow::Result<Ledger> {
        self.commit()?;
        Ok(Ledger { rows: self.store.freeze(), keys: self.keys.into() })
    }

    fn save(&mut self, key: &ChangedKey) -> anyhow::Result<Option<OldValue>> {
        if self.keys >= 4_000_000_000 {
            bail!("the writes have changed over 4 billion keys; select some with --db or --match");
        }
        self.keys += 1;
        let (space, mut saved) = (1 + self.keys, Ok(()));
        let exists = key.before.copy_key(key.name, space, &mut |row, value| {
            if saved.is_ok() {
                saved = self.put(row, value);
            }
        })?;
        let ReplicatedClock { now_ms: clock_ms, ahead_ms } = key.before.clock();
        saved.map(|()| exists.then_some(OldValue { space, clock_ms, ahead_ms }))
    }

    fn rows(&mut self) -> &mut EntryRows {
        self.open.get_or_insert_with(|| self.store.entry())
    }

    fn put(&mut self, row: &[u8], value: Bytes) -> anyhow::Result<()> {
        self.open_bytes += row.len() + value.len();
        self.rows().put(row, value);
        if self.open_bytes >= COMMIT_BYTES { self.commit() } else { Ok(()) }
    }

    fn commit(&mut self) -> anyhow::Result<()> {
        let Some(rows) = self.open.take() else { return Ok(()) };
        let index = self.store.applied() + 1;
        rows.commit(index);
        self.open_bytes = 0;
        while self.store.frozen_memtables() > 0 {
            match self.store.flush_step(&|| index)? {
                FlushProgress::DiskFull => bail!("the disk is full; pass another with --spool-dir"),
                step if step.worked() => {}
                _ => break,
            }
        }
        Ok(())
    }
}

pub(super) struct Ledger {
    rows: FrozenView,
    /// The number of keys.
    pub keys: u64,
}

impl Ledger {
    /// Visits all keys in order, as many of one database at a time as fit into a pipeline.
    pub fn each_batch(
        &self,
        visit: &mut dyn FnMut(u8, Vec<Recorded>) -> anyhow::Result<()>,
    ) -> anyhow::Result<()> {
        let (mut db, mut batch, mut bytes) = (0, Vec::new(), 0);
        let mut add = |row: &[u8], value: &Bytes| {
            let (&next_db, name) = row[RECORDS.len()..].split_first().context("a row is cut")?;
            if next_db != db || batch.len() >= PIPELINE_COMMANDS || bytes >= PIPELINE_BYTES {
                visit(db, std::mem::take(&mut batch))?;
                (db, bytes) = (next_db, 0);
            }
            bytes += name.len();
            let (name, record) = (Bytes::copy_from_slice(name), postcard::from_bytes(value)?);
            batch.push(Recorded { name, record });
            anyhow::Ok(())
        };
        let mut added = Ok(());
        self.rows.scan(&RECORDS, Some(&RECORDS_END), false, &mut |row, value| {
            added = add(row, value);
            added.is_ok()
        })?;
        added.and_then(|()| visit(db, batch))
    }

    /// Calls `read` with the old value of a key, unless it had none or that has expired by `now_ms`.
    pub fn with_old_value<T>(
        &self,
        key: &Recorded,
        now_ms: u64,
        renews_ttls: bool,
        read: impl FnOnce(FoundKey) -> anyhow::Result<T>,
    ) -> anyhow::Result<Option<T>> {
        let Some(OldValue { space, clock_ms, ahead_ms }) = key.record.old else { return Ok(None) };
        let clock = ReplicatedClock { now_ms: clock_ms, ahead_ms };
        let view = &View::of_copy(&self.rows, space, clock);
        let Some((header, content)) = &view.row_of(&key.name)? else { return Ok(None) };
        let delay_ms = if renews_ttls { now_ms.saturating_sub(clock.real_ms(clock_ms)) } else { 0 };
        let found = FoundKey { view, name: &key.name, header, content, delay_ms };
        (!found.has_expired(now_ms)?).then(|| read(found)).transpose()
    }
}
