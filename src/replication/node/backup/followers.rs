//! Notices when a backup that follows the cluster saves nothing.
//!
//! The node keeps the time itself, so it also notices a backup that has died or keeps restarting.

use std::collections::BTreeMap;

/// A backup that has been silent for this long is forgotten as soon as another one saves.
const REPLACED_AFTER_US: u64 = 60_000_000;
/// A silent backup is forgotten in any case after this time, when the alert about old backups begins.
const FORGOTTEN_AFTER_US: u64 = 26 * 3_600_000_000;
/// Every running backup has reported this long after the node's start.
pub(super) const ALL_REPORTED_US: u64 = 30_000_000;
const FOLLOWERS_MAX: usize = 64;

/// The backups that have sent `AK.BACKUP FOLLOWING`, by their numbers.
#[derive(Default)]
pub(super) struct Followers(BTreeMap<u64, Follower>);

struct Follower {
    reported_us: u64,
    /// When the backup counts as stalled.
    due_us: u64,
    saved_ms: u64,
}

impl Followers {
    pub fn report(&mut self, id: u64, patience_ms: u64, saved_ms: u64, now_us: u64) {
        let known = self.0.remove(&id);
        let has_saved = saved_ms != 0 && known.as_ref().is_none_or(|it| it.saved_ms != saved_ms);
        let silent_us_max = if has_saved { REPLACED_AFTER_US } else { FORGOTTEN_AFTER_US };
        self.0.retain(|_, it| now_us < it.reported_us + silent_us_max);
        let due_us = match known {
            Some(known) if !has_saved => known.due_us,
            _ => now_us.saturating_add(patience_ms.saturating_mul(1000)),
        };
        if self.0.len() < FOLLOWERS_MAX {
            self.0.insert(id, Follower { reported_us: now_us, due_us, saved_ms });
        }
    }

    /// Returns the number of backups whose next save is not late.
    pub fn working(&self, now_us: u64) -> usize {
        self.0.values().filter(|it| now_us <= it.due_us).count()
    }

    /// Returns whether any backup is stalled, or `None` if none is known.
    pub fn is_stalled(&self, now_us: u64) -> Option<bool> {
        let known = self.0.values().filter(|it| now_us < it.reported_us + FORGOTTEN_AFTER_US);
        known.map(|it| now_us > it.due_us).max()
    }
}
