//! Estimates the size of the engine's live rows without reading any of them.
//!
//! A row belongs to the sample with a probability that is proportional to its size, and its hash
//! decides. A flush thus knows from the hash alone whether it replaces a member. The members are
//! internal rows, which change in the same batch as the rows that they describe.

use bytes::Bytes;
use foldhash::HashMap;
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::change::{Change, change_bytes};
use super::engine::Engine;
use super::engine::checksum::{add_checksum, verify_checksum};
use super::local_rows::{LOCAL_FIRST, SAMPLE_END, SAMPLE_FIRST};
use super::rows::StoreError;

/// A member stands for this many bytes, or for its own size if that is larger.
const INTERVAL_BYTES: u64 = 256 << 10;
/// This keeps the hash independent of the one in the engine's filters.
const SEED: u64 = 7;

/// The space of a row, and its hash.
type MemberId = [u8; 12];

/// A member with the bytes that it now stands for. `None` removes it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct SampleUpdate(MemberId, Option<u32>);

impl SampleUpdate {
    /// Returns what the sample must hold for a row after its change. Internal rows do not count.
    pub fn of(change: &Change) -> Option<SampleUpdate> {
        let space = change.0.first_chunk::<4>().filter(|space| **space != LOCAL_FIRST)?;
        let (hash, bytes) = (xxh3_64_with_seed(&change.0, SEED), change_bytes(change) as u64);
        let mut id = MemberId::default();
        id[..4].copy_from_slice(space);
        id[4..].copy_from_slice(&hash.to_be_bytes());
        let is_member = change.1.is_some() && hash % INTERVAL_BYTES < bytes;
        let weight = is_member.then(|| bytes.clamp(INTERVAL_BYTES, u32::MAX.into()) as u32);
        Some(SampleUpdate(id, weight))
    }

    pub fn adds(&self) -> bool {
        self.1.is_some()
    }

    /// Returns the change of the member's internal row.
    pub fn change(self) -> Change {
        let row = Bytes::from([SAMPLE_FIRST, &self.0].concat());
        let value = self.1.map(|bytes| add_checksum(&row, &bytes.to_le_bytes()));
        (row, value)
    }

    /// Puts updates into the order of their rows, with one for each member.
    pub fn sort(updates: &mut Vec<SampleUpdate>) {
        updates.sort_unstable();
        updates.dedup_by_key(|update| update.0);
    }
}

#[derive(Default)]
pub(super) struct SizeSample {
    members: HashMap<MemberId, u32>,
    bytes: u64,
}

impl SizeSample {
    pub fn read(engine: &dyn Engine) -> Result<SizeSample, StoreError> {
        let decode = |row: &[u8], value: Bytes| {
            let bytes = verify_checksum(row, &value).ok()?[..].try_into().ok()?;
            let id = row.strip_prefix(SAMPLE_FIRST)?.try_into().ok()?;
            Some(SampleUpdate(id, Some(u32::from_le_bytes(bytes))))
        };
        let (mut sample, mut is_valid) = (SizeSample::default(), true);
        engine.scan(SAMPLE_FIRST, Some(SAMPLE_END), false, &mut |row, value| {
            is_valid = decode(row, value).map(|update| sample.apply(update)).is_some();
            is_valid
        })?;
        let invalid = || StoreError::Damaged("an internal row does not hold a valid size".into());
        is_valid.then_some(sample).ok_or_else(invalid)
    }

    /// Returns the estimated size of the rows and their values, with the values' checksums.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Returns the standard error of that estimate.
    pub fn error_bytes(&self) -> u64 {
        (self.members.len() as u64).isqrt() * INTERVAL_BYTES
    }

    /// Returns how a change of the engine's rows affects the sample.
    pub fn update_for(&self, change: &Change) -> Option<SampleUpdate> {
        SampleUpdate::of(change).filter(|update| update.1 != self.members.get(&update.0).copied())
    }

    /// Returns the removals of all members in these sorted spaces.
    pub fn removals(&self, spaces: &[u32]) -> Vec<SampleUpdate> {
        if spaces.is_empty() {
            return Vec::new();
        }
        let is_within = |&&[a, b, c, d, ..]: &&MemberId| {
            spaces.binary_search(&u32::from_be_bytes([a, b, c, d])).is_ok()
        };
        self.members.keys().filter(is_within).map(|id| SampleUpdate(*id, None)).collect()
    }

    pub fn apply(&mut self, SampleUpdate(id, weight): SampleUpdate) {
        let before = match weight {
            Some(weight) => self.members.insert(id, weight),
            None => self.members.remove(&id),
        };
        self.bytes = self.bytes + u64::from(weight.unwrap_or(0)) - u64::from(before.unwrap_or(0));
    }
}

#[test]
fn the_estimate_follows_overwrites_and_deletions_of_mixed_sizes() {
    let (mut sample, mut sizes) = (SizeSample::default(), vec![0; 200_000]);
    let (mut random, zeros) = (fastrand::Rng::with_seed(1), Bytes::from(vec![0; 1 << 20]));
    for (bits_max, deleted_percent) in [(14, 0), (20, 10), (12, 10), (20, 99), (1, 100)] {
        for (row, size) in sizes.iter_mut().enumerate() {
            let value = zeros.slice(..1 << random.u32(..=bits_max));
            let value = (random.u8(..100) >= deleted_percent).then_some(value);
            *size = value.as_ref().map_or(0, |value| value.len() as u64 + 8);
            let update = sample.update_for(&(row.to_be_bytes().to_vec().into(), value));
            update.into_iter().for_each(|update| sample.apply(update));
        }
        let (actual, error) = (sizes.iter().sum::<u64>(), sample.error_bytes());
        assert!(sample.bytes().abs_diff(actual) <= 3 * error && error <= actual / 15, "{actual}");
    }
}
