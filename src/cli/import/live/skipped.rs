//! The keys of the source that are left out, so that later commands on them are left out too.

use std::collections::{BTreeMap, HashSet};

use anyhow::ensure;
use xxhash_rust::xxh3::xxh3_128;

/// The most keys that can be skipped. Their hashes then take 35 MiB.
const KEYS_MAX: usize = 1_500_000;

/// The hashes of the skipped keys, by database. A key stays here until the source deletes it by
/// name, so it may have ceased to exist.
#[derive(Default)]
pub(super) struct Skipped(BTreeMap<u32, HashSet<u128>>);

impl Skipped {
    pub fn is_empty(&self) -> bool {
        self.0.values().all(HashSet::is_empty)
    }

    pub fn count_in(&self, database: u32) -> u64 {
        self.0.get(&database).map_or(0, |keys| keys.len() as u64)
    }

    pub fn contains(&self, database: u32, key: &[u8]) -> bool {
        self.0.get(&database).is_some_and(|keys| keys.contains(&xxh3_128(key)))
    }

    /// Returns whether the key is new.
    pub fn insert(&mut self, database: u32, key: &[u8]) -> anyhow::Result<bool> {
        ensure!(
            self.0.values().map(HashSet::len).sum::<usize>() < KEYS_MAX,
            "more than {KEYS_MAX} keys would be skipped; delete them on the source, or stop its \
             writers and import its RDB file"
        );
        Ok(self.0.entry(database).or_default().insert(xxh3_128(key)))
    }

    pub fn remove(&mut self, database: u32, key: &[u8]) {
        if let Some(keys) = self.0.get_mut(&database) {
            keys.remove(&xxh3_128(key));
        }
    }

    pub fn clear_database(&mut self, database: u32) {
        self.0.remove(&database);
    }

    pub fn swap_databases(&mut self, one: u32, other: u32) {
        let moved = [(other, self.0.remove(&one)), (one, self.0.remove(&other))];
        self.0.extend(moved.into_iter().filter_map(|(database, keys)| Some((database, keys?))));
    }
}
