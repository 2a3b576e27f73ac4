//! Keeps large values out of the blocks, which are read and rewritten whole.
//!
//! A value above [`INLINE_BYTES_MAX`] goes to a [`ValueLog`], and its block stores a [`Pointer`] to it.
//! The same atomic batch updates a row with the live bytes of each file that it concerns.

use std::collections::BTreeMap;

use bytes::Bytes;

use super::blocks::Blocks;
use super::value_files::Pointer;
use super::value_log::{GARBAGE_DIVISOR, LogOptions, ValueLog};
use crate::store::change::Change;
use crate::store::local_rows::LOCAL_FIRST;
use crate::store::rows::StoreError;

/// The size of the largest value that is stored in its block.
pub(super) const INLINE_BYTES_MAX: usize = 512;
/// The prefix of the keys, followed by a big-endian file number, under which sled stores the live
/// bytes of each file. It sorts after all rows of the store.
const LIVE_BYTES_PREFIX: &[u8] = &[u8::MAX; 5];

/// A sled database with its value files. Only one thread may write at a time.
pub(super) struct LargeValues {
    blocks: Blocks,
    values: ValueLog,
}

fn live_bytes_key(file: u64) -> Vec<u8> {
    [LIVE_BYTES_PREFIX, &file.to_be_bytes()].concat()
}

impl LargeValues {
    /// Opens the value files, and removes those that `blocks` does not point to.
    pub fn open(blocks: Blocks, options: LogOptions) -> Result<Self, StoreError> {
        let decode = |key: &[u8], count: &[u8]| {
            let file = u64::from_be_bytes(key.strip_prefix(LIVE_BYTES_PREFIX)?.try_into().ok()?);
            Some((file, u64::from_le_bytes(count.try_into().ok()?)))
        };
        let mut live = BTreeMap::new();
        blocks.scan(LIVE_BYTES_PREFIX, None, false, &mut |key, count| {
            let invalid = || StoreError::Damaged("sled's list of value files is invalid".into());
            live.extend([decode(key, count).ok_or_else(invalid)?]);
            Ok(true)
        })?;
        Ok(LargeValues { blocks, values: ValueLog::open(options, live)? })
    }

    pub fn get(&self, row: &[u8]) -> Result<Option<Bytes>, StoreError> {
        self.blocks.get(row)?.map_or(Ok(None), |stored| self.resolve(row, stored))
    }

    pub fn blocks(&self) -> &Blocks {
        &self.blocks
    }

    /// Returns the value of `row`, for which sled returned `stored`.
    pub fn resolve(&self, row: &[u8], mut stored: Bytes) -> Result<Option<Bytes>, StoreError> {
        while let Some(pointer) = Pointer::decode(row, &stored) {
            if let Some(value) = self.values.read(pointer)? {
                return Ok(Some(value));
            }
            // The file was removed meanwhile, so the row has been moved, replaced or deleted.
            match self.blocks.get(row)? {
                None => return Ok(None),
                Some(now) if now == stored => {
                    return Err(self.values.damaged(pointer.file, "is missing"));
                }
                Some(now) => stored = now,
            }
        }
        Ok(Some(stored))
    }

    /// Applies a batch of changes.
    pub fn apply(&self, changes: &[Change]) -> Result<(), StoreError> {
        self.values.bound_garbage(self.write(changes)?, || self.collect())
    }

    /// Does one step of garbage collection. Returns `false` if there was nothing to collect.
    pub fn collect_garbage(&self) -> Result<bool, StoreError> {
        Ok(self.collect()? > 0 || self.blocks.collect(GARBAGE_DIVISOR)? > 0)
    }

    /// Makes the files of values and of blocks durable.
    pub fn sync(&self) -> Result<(), StoreError> {
        self.values.sync()?;
        self.blocks.sync()
    }

    /// Writes one batch, and returns the number of bytes that it appended to the newest file.
    fn write(&self, changes: &[Change]) -> Result<u64, StoreError> {
        let (mut edit, mut near) = (self.values.edit()?, None);
        let mut writes: Vec<Change> = Vec::with_capacity(changes.len());
        for (row, value) in changes {
            // A store of small values has no pointers, and is spared this lookup.
            if edit.had_values()
                && let Some(stored) = self.blocks.get_near(row, &mut near)?
                && let Some(old) = Pointer::decode(row, &stored)
            {
                edit.release(row, old)?;
            }
            let stored = match value {
                None => None,
                Some(value) if is_inline(row, value) => Some(value.clone()),
                Some(value) => Some(Bytes::copy_from_slice(&edit.push(row, value)?.encode(row))),
            };
            writes.push((row.clone(), stored));
        }
        for (file, live_bytes) in edit.live_bytes() {
            let count = (live_bytes > 0).then(|| live_bytes.to_le_bytes().to_vec());
            writes.push((live_bytes_key(file).into(), count.map(Bytes::from)));
        }
        let is_internal = |(row, _): &Change| row[..] >= LOCAL_FIRST[..];
        let is_atomic = writes.iter().any(is_internal);
        edit.commit(|| self.blocks.write(writes, is_atomic), || self.blocks.flush())
    }

    /// Copies the next live values of a file that is mostly garbage. See [`ValueLog::examine`].
    fn collect(&self) -> Result<u64, StoreError> {
        let (mut live, mut near) = (Vec::new(), None);
        let examined_bytes = self.values.examine(GARBAGE_DIVISOR, |row, pointer| {
            let stored = self.blocks.get_near(row, &mut near)?;
            let Some(stored) = stored.filter(|it| Pointer::decode(row, it) == Some(pointer)) else {
                return Ok(false);
            };
            live.push((Bytes::copy_from_slice(row), self.resolve(row, stored)?));
            Ok(true)
        })?;
        if !live.is_empty() {
            self.write(&live)?;
        }
        Ok(examined_bytes)
    }
}

/// Returns whether a block can hold the value itself, which requires that it is not read as a pointer.
fn is_inline(row: &[u8], value: &[u8]) -> bool {
    value.len() <= INLINE_BYTES_MAX && Pointer::decode(row, value).is_none()
}
