//! Paces the cyclic scan that fills the pool, and judges how good the pool's keys are.
//!
//! A pool that holds all keys has them in the policy's order. Otherwise better keys may lie outside
//! of it, for example while the scan passes over keys with one prefix that are all in use. A key is
//! then evicted only if it ranks in the lowest quarter of a uniform sample of all keys.

use std::collections::BTreeMap;

use bytes::Bytes;

use super::KeyId;
use super::pool::{Candidate, KEYS_MAX};
use super::usage::Usage;

/// How many keys are scanned for each key that leaves the pool.
const SCANNED_PER_KEY: u64 = 8;
/// The most keys that are scanned after one entry.
const SCANNED_AT_ONCE_MAX: u64 = 16_384;
/// A new master names no key before it has scanned all keys or this many.
const SCANNED_FIRST: u64 = 4 * KEYS_MAX as u64;
/// Scans of cold keys are short and slow, so this many scans with this many keys in all suffice too.
const SCANS_FIRST: (u64, u64) = (SCANNED_FIRST / SCANNED_AT_ONCE_MAX, 8192);
/// The range of the sample's size, once there are too many keys for it to hold all.
const SAMPLE_MIN: usize = 128;
const SAMPLE_MAX: usize = 2048;
/// The quartile is computed again after this many keys were scanned.
const SCANNED_PER_QUARTILE: u64 = 1024;

pub(super) struct Scan {
    /// The row key at which the scan continues.
    hand: Bytes,
    /// The number of keys that the scan is behind.
    behind: u64,
    scanned: u64,
    scans: u64,
    /// The values of `scanned` when the quartile was computed, and when a key was last named.
    computed_at: u64,
    named_at: u64,
    /// Whether the pool had too few good keys.
    is_urgent: bool,
    /// The time at which the first pass began, until every key has been seen.
    first_pass_ms: Option<u64>,
    /// The known keys whose ids are at most `id_max`, with their spaces and times of change.
    sample: BTreeMap<KeyId, (u32, u64)>,
    id_max: KeyId,
    quartile: u64,
}

impl Scan {
    pub fn new(keys: u64, now_ms: u64) -> Scan {
        Scan {
            hand: Bytes::new(),
            behind: keys,
            scanned: 0,
            scans: 0,
            computed_at: 0,
            named_at: 0,
            is_urgent: false,
            first_pass_ms: Some(now_ms),
            sample: BTreeMap::new(),
            id_max: KeyId::MAX,
            quartile: 0,
        }
    }

    /// Records a key that was scanned or written.
    pub fn note_key(&mut self, id: KeyId, candidate: &Candidate) {
        if id <= self.id_max {
            self.sample.insert(id, (candidate.space, candidate.written_ms));
        }
        if self.sample.len() > SAMPLE_MAX {
            self.id_max /= 2;
            self.sample.retain(|id, _| *id <= self.id_max);
        }
    }

    /// Records a key that is gone, or that the policy no longer applies to.
    pub fn note_gone(&mut self, id: KeyId, was_in_pool: bool) {
        if id <= self.id_max {
            self.sample.remove(&id);
        }
        self.behind += if was_in_pool { SCANNED_PER_KEY } else { 0 };
    }

    /// Records that only `spaces` are left, which has taken `removed` keys out of the pool.
    pub fn note_flush(&mut self, spaces: &[u32], removed: usize) {
        self.sample.retain(|_, (space, _)| spaces.contains(space));
        self.behind += removed as u64 * SCANNED_PER_KEY;
    }

    /// Returns whether so many keys are gone that the sample says too little about the others.
    pub fn has_lost_sample(&self) -> bool {
        self.id_max < KeyId::MAX && self.sample.len() < SAMPLE_MIN
    }

    /// Records whether an entry has named keys, and whether it has found too few good ones.
    pub fn note_choice(&mut self, has_named: bool, lacks_keys: bool) {
        self.is_urgent |= lacks_keys;
        self.named_at = if has_named { self.scanned } else { self.named_at };
    }

    /// Returns where the next scan starts and how many of the `keys` it visits, unless none is due.
    pub fn next(&mut self, keys: u64, pool_has_all: bool) -> Option<(Bytes, usize)> {
        if pool_has_all {
            (self.behind, self.is_urgent, self.first_pass_ms) = (0, false, None);
        }
        let least = if self.is_urgent { SCANNED_AT_ONCE_MAX } else { 0 };
        self.behind = self.behind.max(least).min(keys).min(SCANNED_PER_KEY * KEYS_MAX as u64);
        let count = self.behind.min(SCANNED_AT_ONCE_MAX) as usize;
        (count > 0).then(|| (self.hand.clone(), count))
    }

    /// Records a scan that has found `count` keys, which [`Scan::note_key`] already has.
    pub fn advance(
        &mut self,
        hand: Bytes,
        count: u64,
        has_ended_pass: bool,
        usage: Option<&Usage>,
    ) {
        self.behind = if count == 0 { 0 } else { self.behind.saturating_sub(count) };
        (self.hand, self.scanned) = (hand, self.scanned + count);
        self.scans += 1;
        self.first_pass_ms.take_if(|_| has_ended_pass);
        let is_due = std::mem::take(&mut self.is_urgent)
            || has_ended_pass
            || self.scanned >= self.computed_at + SCANNED_PER_QUARTILE;
        if let Some(usage) = usage.filter(|_| is_due && !self.sample.is_empty()) {
            let ranks =
                self.sample.iter().map(|(id, (_, written_ms))| usage.rank(*id, *written_ms));
            let mut ranks: Vec<u64> = ranks.collect();
            self.quartile = *ranks.select_nth_unstable(self.sample.len() / 4).1;
            self.computed_at = self.scanned;
        }
    }

    /// Returns the highest rank that may be evicted from a pool that lacks some keys, or `None` if
    /// too few keys have been seen.
    pub fn rank_max(&self, usage: Option<&Usage>) -> Option<u64> {
        match (self.first_pass_ms, usage) {
            (Some(_), _) if self.scans < SCANS_FIRST.0 || self.scanned < SCANS_FIRST.1 => None,
            (_, None) => Some(u64::MAX),
            // The keys that have not been seen yet may all be idle.
            (Some(began_ms), Some(usage)) => Some(self.quartile.min(usage.rank_of_new(began_ms))),
            (None, Some(_)) => Some(self.quartile),
        }
    }

    /// Returns whether all of the `keys` were scanned since one was last named. The pool then holds
    /// the best ones, even if their ranks rise faster than the quartile is computed.
    pub fn has_searched_all(&self, keys: u64) -> bool {
        self.scanned - self.named_at >= keys
    }
}

#[test]
fn the_first_victims_need_fewer_keys_if_the_scans_are_short() {
    for (count, expected) in [(SCANNED_AT_ONCE_MAX, SCANNED_FIRST), (512, 8192), (64, 8192)] {
        let mut scan = Scan::new(u64::MAX, 0);
        while scan.rank_max(None).is_none() {
            scan.advance(Bytes::new(), count, false, None);
        }
        assert_eq!(scan.scanned, expected);
    }
}
