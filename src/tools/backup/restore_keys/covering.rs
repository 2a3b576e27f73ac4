//! Finds the selections that cover the keys which some logged writes may have changed. Only users of
//! the library call this.

use std::collections::{BTreeMap, BTreeSet};

use super::{Pattern, Selection};
use crate::backup::{Filter, LoggedWrite};

/// More patterns than this in one database are replaced by one that covers them all.
const PATTERNS_MAX: usize = 100;
/// A longer key is selected by its first bytes, so that the command fits into a command line.
const KEY_BYTES_MAX: usize = 256;

/// Collects the keys of the writes that a [`Filter`] has selected. It goes by their arguments, so it
/// can miss keys and include others; [`super::undo::WriteUndo`] is exact.
pub struct Undo<'a> {
    filter: &'a Filter,
    /// `None` stands for all databases.
    databases: BTreeMap<Option<u8>, Keys>,
    /// Whether a write has changed only a part of the keys that stand for it.
    has_partial_write: bool,
}

#[derive(Default)]
struct Keys {
    patterns: BTreeSet<Pattern>,
    /// The prefix that all keys have, unless there are none.
    common: Option<Vec<u8>>,
    /// Whether one wide pattern stands in for `patterns`.
    is_wide: bool,
    /// Whether a name is selected by its first bytes.
    has_long_name: bool,
}

impl Keys {
    fn add(&mut self, name: &[u8], is_prefix: bool) {
        let start = &name[..name.len().min(KEY_BYTES_MAX)];
        let common = self.common.get_or_insert_with(|| start.to_vec());
        let shared = common.iter().zip(start).take_while(|(one, other)| one == other).count();
        common.truncate(shared);
        self.has_long_name |= start != name;
        if !self.is_wide {
            let is_exact = !is_prefix && start == name;
            self.patterns.insert(if is_exact {
                Pattern::of_key(name)
            } else {
                Pattern::of_prefix(start)
            });
            self.is_wide = self.patterns.len() > PATTERNS_MAX || is_prefix && name.is_empty();
        }
    }
}

impl<'a> Undo<'a> {
    /// Begins without any write.
    pub fn new(filter: &'a Filter) -> Undo<'a> {
        Undo { filter, databases: BTreeMap::new(), has_partial_write: false }
    }

    /// Adds the keys of a write, as far as they match the filter.
    pub fn add(&mut self, write: &LoggedWrite) {
        let parent = write.command.split('|').next().unwrap_or_default();
        let db = Some(write.db).filter(|_| !["flushall", "swapdb", "ak.import"].contains(&parent));
        for key in write.keys.iter().filter(|key| self.filter.matches_key(key)) {
            self.databases.entry(db).or_default().add(key, false);
        }
        if let Some(prefix) = &write.prefix {
            let keys = self.databases.entry(db).or_default();
            keys.add(prefix, true);
            keys.is_wide |= self.filter.key.is_some();
            self.has_partial_write |=
                parent == "ak.delrange" || self.filter.key.is_some() && !prefix.is_empty();
        }
    }

    /// Returns whether the selections may match keys that none of the writes has changed.
    pub fn selects_other_keys(&self) -> bool {
        let is_inexact = |keys: &Keys| keys.has_long_name || keys.patterns.len() > PATTERNS_MAX;
        self.has_partial_write || self.databases.values().any(is_inexact)
    }

    /// Returns one selection for each database, or one for all.
    pub fn selections(mut self) -> Vec<Selection> {
        if self.databases.contains_key(&None) {
            self.databases.retain(|db, _| db.is_none());
        }
        let select = |(db, keys): (Option<u8>, Keys)| {
            let patterns = match (keys.is_wide, &self.filter.key) {
                (false, _) => keys.patterns.into_iter().collect(),
                (true, Some(pattern)) => vec![Pattern(pattern.clone())],
                (true, None) => vec![Pattern::of_prefix(&keys.common.unwrap_or_default())],
            };
            Selection { databases: db.into_iter().collect(), patterns }
        };
        self.databases.into_iter().map(select).collect()
    }
}
