//! Notices when others delete a key whose data a selected write may have copied without naming a source.
//!
//! A client's copy shows only as an equal value, and a script that updates keys may or may not store what
//! it has read. Both are guesses, so they join no groups, and hold one back only in a strict undo.

use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hash, Hasher};

use bytes::Bytes;

use super::ledger::{Ledger, Origin};
use crate::export::FoundKey;
use crate::keyspace::{Header, Type, View};

/// Shorter strings, such as flags and counters, are often equal by chance.
const STRING_BYTES_MIN: u64 = 8;
/// Larger values count as equal if their types and sizes are.
const COMPARED_BYTES_MAX: usize = 1 << 20;

/// A summary of the origins in the ledger, with which most deletions need no look-up.
#[derive(Default)]
pub(super) struct Copies {
    /// The index of the last write that has an origin, or 0.
    last_index: u64,
    /// The sizes of the stored values.
    sizes: BTreeSet<u64>,
    has_reads: bool,
}

impl Copies {
    /// Notes the value that a write has stored. Of equal values one is enough, so the last counts.
    pub fn add_value(
        &mut self,
        ledger: &mut Ledger,
        origin: Origin,
        view: &View,
        name: &[u8],
    ) -> anyhow::Result<()> {
        let Some((header, content)) = view.row_of(name)? else { return Ok(()) };
        if header.kind == Type::String && header.size < STRING_BYTES_MIN {
            return Ok(());
        }
        self.last_index = origin.index;
        self.sizes.insert(header.size);
        ledger.add_origin(hash_of_value(view, name, &header, &content)?, 0, origin)
    }

    /// Notes that a script has read a key, with the calls whose hash is `calls`.
    pub fn add_read(
        &mut self,
        ledger: &mut Ledger,
        origin: Origin,
        key: (u8, &[u8]),
        calls: u64,
    ) -> anyhow::Result<()> {
        (self.last_index, self.has_reads) = (origin.index, true);
        ledger.add_origin(hash_of(key), calls, origin)
    }

    /// Notes that a key of `view` is being deleted, or else that an undo has restored it.
    pub fn note(
        &self,
        ledger: &mut Ledger,
        view: &View,
        (db, name): (u8, &[u8]),
        is_deleted: bool,
    ) -> anyhow::Result<()> {
        if self.last_index == 0 {
            return Ok(());
        }
        let Some((header, content)) = view.row_of(name)? else { return Ok(()) };
        if is_deleted && header.created.index > self.last_index {
            return Ok(());
        }
        if self.has_reads {
            ledger.mark_origins(hash_of((db, name)), is_deleted.then_some(header.created.index))?;
        }
        if self.sizes.contains(&header.size) {
            // A client can read a value only after the entry that has written it.
            let since = is_deleted.then_some(header.version.index + 1);
            ledger.mark_origins(hash_of_value(view, name, &header, &content)?, since)?;
        }
        Ok(())
    }
}

fn hash_of_value(
    view: &View,
    name: &[u8],
    header: &Header,
    content: &Bytes,
) -> anyhow::Result<u64> {
    let key = FoundKey { view, name, header, content, delay_ms: 0 };
    Ok(hash_of((header.kind.name(), header.size, key.dump(COMPARED_BYTES_MAX)?)))
}

fn hash_of(value: impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}
