//! Loads the keys that queued log entries will change, while the store waits for a slow disk.
//!
//! Each entry loads its own keys in parallel. That is not enough, because clients that get their
//! replies one at a time also fill entries with one command each.

use std::collections::BTreeMap;
use std::sync::mpsc;

use bytes::Bytes;

use crate::command::batch::Batch;
use crate::command::batch_keys::first_keys;
use crate::keyspace::View;
use crate::paxos::{Entry, Value};
use crate::store::{Loads, Missed, Rows, Store};

/// The number of keys that are loaded at once. The first entry waits for all of them.
const KEYS_MAX: usize = 256;

/// Loads the first keys that `entries` name into the row cache, and waits for them. Returns the
/// number of entries that this covers. Errors are ignored, because applying meets them again.
pub(super) fn load_keys<'a>(store: &Store, entries: impl Iterator<Item = &'a Entry>) -> usize {
    let mut by_database: BTreeMap<u8, Vec<Bytes>> = BTreeMap::new();
    let (mut covered, mut keys) = (0, 0);
    for entry in entries {
        if keys >= KEYS_MAX {
            break;
        }
        covered += 1;
        let Value::Batch(batch) = &entry.value else { continue };
        let Ok(batch) = Batch::open(batch) else { continue };
        for (database, key) in first_keys(batch, KEYS_MAX - keys) {
            by_database.entry(database).or_default().push(key);
            keys += 1;
        }
    }
    let (rows, mut loads) = (store.read(), Loads::default());
    rows.defer_slow_reads(&loads);
    for (database, keys) in &by_database {
        if let Ok(view) = View::open(&rows, *database, 0, 0) {
            view.touch(keys.iter().map(|key| &key[..]));
        }
    }
    let missed = rows.load_for_writes(&mut loads);
    drop(rows);
    if missed == Missed::Loading {
        let (sender, finished) = mpsc::channel::<()>();
        loads.when_finished(move || drop(sender));
        // The call returns when the sender is dropped.
        let _ = finished.recv();
    }
    covered
}
