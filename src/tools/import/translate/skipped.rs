//! The keys of the input that are left out, so that later commands on them are left out too.

use std::collections::{BTreeMap, HashSet};

use anyhow::ensure;
use xxhash_rust::xxh3::xxh3_128;

/// The most keys that can be skipped. Their hashes then take 44 MiB.
const KEYS_MAX: usize = 3_500_000;

/// 80 bits make a collision negligible even among a billion imported keys.
type Hash = [u8; 10];

/// The hashes of the skipped keys, by database. A key stays here until a command deletes or replaces
/// it as a whole, so a collection that has lost its last element is still here.
#[derive(Default)]
pub struct Skipped {
    databases: BTreeMap<u32, HashSet<Hash>>,
    /// The number of keys in all databases.
    count: usize,
}

impl Skipped {
    pub fn is_empty(&self) -> bool {
        self.count == 0
    }

    pub fn count_in(&self, database: u32) -> u64 {
        self.databases.get(&database).map_or(0, |keys| keys.len() as u64)
    }

    pub fn contains(&self, database: u32, key: &[u8]) -> bool {
        self.databases.get(&database).is_some_and(|keys| keys.contains(&hash(key)))
    }

    /// Adds a key, and returns whether it is new.
    pub(super) fn insert(&mut self, database: u32, key: &[u8]) -> anyhow::Result<bool> {
        let is_new = self.databases.entry(database).or_default().insert(hash(key));
        self.count += usize::from(is_new);
        ensure!(
            self.count <= KEYS_MAX,
            "more than {KEYS_MAX} keys do not fit; delete them in a copy of the source first"
        );
        Ok(is_new)
    }

    /// Removes a key, and returns whether it was there.
    pub(super) fn remove(&mut self, database: u32, key: &[u8]) -> bool {
        let keys = self.databases.get_mut(&database);
        let was_there = keys.is_some_and(|keys| keys.remove(&hash(key)));
        self.count -= usize::from(was_there);
        was_there
    }

    pub(super) fn clear_database(&mut self, database: u32) {
        self.count -= self.databases.remove(&database).map_or(0, |keys| keys.len());
    }

    pub(super) fn swap_databases(&mut self, one: u32, other: u32) {
        let moved = [(other, self.databases.remove(&one)), (one, self.databases.remove(&other))];
        self.databases.extend(moved.into_iter().filter_map(|(to, keys)| Some((to, keys?))));
    }
}

fn hash(key: &[u8]) -> Hash {
    let bytes = xxh3_128(key).to_le_bytes();
    std::array::from_fn(|at| bytes[at])
}
