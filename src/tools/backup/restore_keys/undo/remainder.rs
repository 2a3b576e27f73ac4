//! What an undo does not set back.

use std::collections::BTreeMap;

use bytes::Bytes;

use super::decision::{Observed, Reason};

/// The keys that an undo leaves as they are.
#[derive(Clone, Default)]
pub struct Remainder {
    /// The number of keys for each reason.
    pub reasons: BTreeMap<Reason, u64>,
    /// The number of those whose old value is restored under no name.
    pub missing: u64,
    /// The first of these, with their databases.
    pub missing_names: Vec<(u8, Bytes)>,
    pub(super) names_max: usize,
}

impl Remainder {
    pub(super) fn add(&mut self, reason: Reason, key: &Observed) {
        if reason.is_incomplete() && key.lacks_copy() {
            self.add_missing(reason, key.key.db, &key.key.name);
        } else {
            *self.reasons.entry(reason).or_default() += 1;
        }
    }

    pub(super) fn add_missing(&mut self, reason: Reason, db: u8, name: &Bytes) {
        *self.reasons.entry(reason).or_default() += 1;
        self.missing += 1;
        if self.missing_names.len() < self.names_max {
            self.missing_names.push((db, name.clone()));
        }
    }

    /// Returns the number of keys that make the undo incomplete.
    pub fn incomplete(&self) -> u64 {
        let reasons = self.reasons.iter().filter(|(reason, _)| reason.is_incomplete());
        reasons.map(|(_, count)| count).sum()
    }
}
