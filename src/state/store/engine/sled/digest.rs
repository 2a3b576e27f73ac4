//! Verifies that sled has recovered a state that it really had.
//!
//! sled has a checksum for each message in its log. But when it opens, it skips a segment whose
//! header is damaged, and goes on with the later ones. Pages then return to an older state, which
//! has valid checksums too.
//!
//! The *digest* of a state is the sum of the checksums of all blocks and long rows. A write changes
//! it in several atomic steps, and a kill can keep any prefix of them. So each write first stores the
//! digest before it and after each of its steps. Opening reads all of sled, and must find one of those.
//!
//! The record is the only row of its tree: a CRC32C and the digests as little-endian u64.

use std::time::{Duration, Instant};

use super::block::{checked, with_checksum};
use super::guarded;
use crate::store::rows::StoreError;

/// A tree of its own keeps the page small that each write changes.
const TREE: &str = "digest";
const KEY: &[u8] = b"digests";
const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);

/// Returns what a block or long row adds to the digest. `stored` begins with its checksum.
pub(super) fn share_of(stored: &[u8]) -> u64 {
    stored.first_chunk().map_or(0, |checksum| u32::from_le_bytes(*checksum).into())
}

/// The digests that the database may have.
pub(super) struct DigestRecord(sled::Tree);

impl DigestRecord {
    /// Opens the record, and returns it with the digest of `trees` if it lists that. Empty trees
    /// need no record. `visit` gets each key with its value.
    pub fn verify(
        db: &sled::Db,
        trees: [&sled::Tree; 2],
        mut visit: impl FnMut(&[u8], &[u8]),
    ) -> Result<(Self, u64), StoreError> {
        let record = guarded(|| db.open_tree(TREE))?;
        let (mut digest, mut bytes, mut logged_at) = (0, 0, Instant::now());
        for tree in trees {
            let mut all = tree.iter();
            while let Some((key, stored)) = guarded(|| all.next().transpose())? {
                checked(&key, &stored).ok_or_else(|| damaged("a block fails its checksum"))?;
                digest = share_of(&stored).wrapping_add(digest);
                bytes += stored.len();
                visit(&key, &stored);
                if logged_at.elapsed() >= PROGRESS_INTERVAL {
                    tracing::info!(bytes, "verifying the store");
                    logged_at = Instant::now();
                }
            }
        }
        let is_listed = match guarded(|| record.get(KEY))? {
            None => bytes == 0,
            Some(stored) => checked(KEY, &stored)
                .is_some_and(|listed| listed.as_chunks().0.contains(&u64::to_le_bytes(digest))),
        };
        match is_listed {
            true => Ok((DigestRecord(record), digest)),
            false => Err(damaged("the recovered blocks do not match their digest")),
        }
    }

    /// Replaces the listed digests.
    pub fn write(&self, digests: impl Iterator<Item = u64>) -> Result<(), StoreError> {
        let listed: Vec<u8> = digests.flat_map(u64::to_le_bytes).collect();
        guarded(|| self.0.insert(KEY, with_checksum(KEY, &[&listed]))).map(drop)
    }
}

fn damaged(what: &str) -> StoreError {
    StoreError::Damaged(format!("sled: {what}"))
}
