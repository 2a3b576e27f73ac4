//! Loads the keys that queued log entries will change, while the store waits for a slow disk.
//!
//! Each entry loads its own keys in parallel. That is not enough, because clients that get their
//! replies one at a time also fill entries with one command each.

use std::collections::BTreeMap;
use std::sync::mpsc;

use bytes::Bytes;

use super::shared::StoreJob;
use crate::command::batch::Batch;
use crate::command::batch_keys::first_keys;
use crate::keyspace::View;
use crate::paxos::Value;
use crate::store::{Loads, Missed, Rows, Store};

/// The number of keys that are loaded at once. The first entry waits for all of them.
const KEYS_MAX: usize = 256;

/// Loads the first keys that `jobs` name into the row cache, and waits for them. Errors are
/// ignored, because applying the entries meets them again.
pub(super) fn load_keys(store: &Store, jobs: &[StoreJob]) {
    if !store.loads_in_background() {
        return;
    }
    let mut by_database: BTreeMap<u8, Vec<Bytes>> = BTreeMap::new();
    let keys = batches(jobs).flat_map(|batch| first_keys(batch, KEYS_MAX));
    for (database, key) in keys.take(KEYS_MAX) {
        by_database.entry(database).or_default().push(key);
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
}

fn batches(jobs: &[StoreJob]) -> impl Iterator<Item = Batch> {
    let entries = jobs.iter().flat_map(|job| match job {
        StoreJob::Apply(job, _) => &job.entries[..],
        StoreJob::Install(_) | StoreJob::Reload(_) | StoreJob::Freeze(_) => &[],
    });
    entries.filter_map(|(entry, _)| match &entry.value {
        Value::Batch(batch) => Batch::open(batch).ok(),
        _ => None,
    })
}
