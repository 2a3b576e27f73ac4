//! An ordered map of rows that stores neighbouring rows together, under one key of sled.
//!
//! sled writes a value several times as its pages change, and keeps about 16,000 pages in memory whatever
//! its cache's capacity. So all but small blocks are in a [`ValueLog`], and sled holds references to them.
//!
//! Invariant: the blocks' ranges cover all possible rows without a gap or an overlap. A write
//! either replaces one block, or splits and merges blocks in one atomic batch. The invariant
//! therefore holds for concurrent readers and after a kill, and a missing block is detected.
//!
//! A forward scan follows sled's iterator only while each block begins where the previous one ended.
//! It may thus see a block as it was at any moment since the scan began.
//!
//! A writer must not get far ahead of sled's disk writes, or sled deadlocks. sled queues the
//! truncation of its file behind those writes. To extend the file again, it waits for the truncation
//! and holds a lock that each of its seven I/O threads needs after a write (spacejam/sled#1269, not
//! fixed in 0.34). At least one whole segment is filled between these two steps, so a flush for each
//! segment empties the queue in time.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering::Relaxed};
use std::{iter, mem};

use bytes::Bytes;
use sled::transaction::TransactionError;
use sled::{IVec, Transactional};

use super::block::{
    Block, block_key, encode, key_above, pointer_in, push_row, reference, separator, take_row,
};
use super::digest::{DigestRecord, share_of};
use super::guarded;
use super::long_rows::{self, LONG_ROW, STUB_BYTES, is_long, stub_of};
use super::value_log::{GARBAGE_DIVISOR, LogOptions, ValueLog};
use crate::store::change::Change;
use crate::store::rows::StoreError;

/// A block is split when its rows exceed this size, and merged below a quarter of it. Larger blocks
/// make the index smaller, but a lookup reads a whole block, and a change rewrites it.
pub(super) const BLOCK_BYTES: usize = 8192;
/// The size of the largest block that is written to sled itself.
const INLINE_BYTES_MAX: usize = 1024;

/// The size of the segments of sled's file. It cannot be changed for an existing file.
pub(super) const SEGMENT_BYTES: usize = 2 << 20;
/// sled is flushed after this many bytes of values. It writes them up to four times as its pages split.
const UNFLUSHED_BYTES_MAX: usize = SEGMENT_BYTES / 8;

/// Receives a row and its value, and returns whether the scan continues.
pub(super) type Visit<'a> = dyn FnMut(&[u8], &[u8]) -> Result<bool, StoreError> + 'a;

/// A key of sled and its new value. `None` removes the key.
pub(super) type Write = (IVec, Option<IVec>);

/// Writes that sled applies atomically.
#[derive(Default)]
struct Step {
    writes: Vec<Write>,
    /// The blocks that they replace or remove.
    blocks: Vec<Block>,
    /// The digest of the long rows that they replace or remove.
    replaced: u64,
}

impl Step {
    fn append(&mut self, mut other: Step) {
        self.writes.append(&mut other.writes);
        self.blocks.append(&mut other.blocks);
        self.replaced = self.replaced.wrapping_add(other.replaced);
    }

    /// Returns the digest after this step.
    fn applied_to(&self, digest: u64) -> u64 {
        let added = self.writes.iter().filter_map(|(_, value)| value.as_deref()).map(share_of);
        let blocks = self.blocks.iter().map(|block| share_of(block.stored()));
        added.fold(
            digest.wrapping_sub(blocks.fold(self.replaced, u64::wrapping_add)),
            u64::wrapping_add,
        )
    }
}

/// The rows in a sled database. Only one thread may write at a time.
pub(super) struct Blocks {
    db: sled::Db,
    long_rows: sled::Tree,
    digest_record: DigestRecord,
    digest: AtomicU64,
    files: ValueLog,
    /// The size of all blocks.
    bytes: AtomicU64,
    block_bytes: usize,
    unflushed_bytes: AtomicUsize,
}

fn bytes_of(writes: &[Write]) -> usize {
    writes.iter().map(|(key, value)| key.len() + value.as_ref().map_or(0, |it| it.len())).sum()
}

fn batch_of(writes: Vec<Write>) -> sled::Batch {
    let mut batch = sled::Batch::default();
    for (key, value) in writes {
        match value {
            Some(value) => batch.insert(key, value),
            None => batch.remove(key),
        }
    }
    batch
}

fn damaged() -> StoreError {
    StoreError::Damaged("sled: a block is missing or damaged".into())
}

/// Appends the rows of `block` to the encoded `rows`, with the sorted `changes` applied.
fn merge(block: &Block, changes: &[Change], rows: &mut Vec<u8>) {
    let mut old = block.rows().peekable();
    for (changed, value) in changes {
        while let Some((row, kept)) = old.next_if(|(row, _)| **row <= changed[..]) {
            if *row != changed[..] {
                push_row(rows, row, kept);
            }
        }
        if let Some(value) = value {
            push_row(rows, changed, value);
        }
    }
    old.for_each(|(row, kept)| push_row(rows, row, kept));
}

impl Blocks {
    /// Opens and verifies the rows in `db`. A new database gets one empty block.
    pub fn open(db: sled::Db, block_bytes: usize, files: LogOptions) -> Result<Blocks, StoreError> {
        let long_rows = guarded(|| db.open_tree(long_rows::TREE))?;
        let (mut live, mut bytes) = (BTreeMap::new(), 0);
        let count = |key: &[u8], stored: &[u8]| match pointer_in(key, stored) {
            _ if key.starts_with(&[LONG_ROW]) => {}
            None => bytes += stored.len() as u64,
            Some(pointer) => {
                bytes += u64::from(pointer.length);
                *live.entry(pointer.file).or_default() += pointer.record_bytes(key);
            }
        };
        let (digest_record, digest) = DigestRecord::verify(&db, [&db, &long_rows], count)?;
        let blocks = Blocks {
            db,
            long_rows,
            digest_record,
            digest: digest.into(),
            files: ValueLog::open(files, live)?,
            bytes: bytes.into(),
            block_bytes,
            unflushed_bytes: AtomicUsize::new(0),
        };
        if guarded(|| blocks.db.first())?.is_none() {
            let (key, value) = encode(&[], None, &[]);
            blocks
                .commit_steps(vec![Step { writes: vec![(key, Some(value))], ..Step::default() }])?;
        }
        Ok(blocks)
    }

    #[cfg(test)]
    pub fn db(&self) -> &sled::Db {
        &self.db
    }

    /// Returns the size of all blocks.
    pub fn bytes(&self) -> u64 {
        self.bytes.load(Relaxed)
    }

    /// Returns the size of the replaced blocks that are still in the files.
    pub fn garbage_bytes(&self) -> u64 {
        self.files.garbage_bytes()
    }

    /// Makes the files of the blocks durable.
    pub fn sync(&self) -> Result<(), StoreError> {
        self.files.sync()
    }

    /// Returns the block for which sled has `stored`, or `None` if its file has been removed since.
    fn load(&self, key: IVec, stored: IVec) -> Result<Option<Block>, StoreError> {
        let value = match pointer_in(&key, &stored) {
            Some(pointer) => self.files.read(pointer)?,
            None => Some(Bytes::from_owner(stored.clone())),
        };
        value.map(|value| Block::decode(key, stored, value).ok_or_else(damaged)).transpose()
    }

    /// Writes sled's buffers to the operating system.
    pub fn flush(&self) -> Result<(), StoreError> {
        self.unflushed_bytes.store(0, Relaxed);
        guarded(|| self.db.flush()).map(drop)
    }

    /// Returns the block with the highest rows below `end`, which must not be empty.
    fn block_before(&self, end: Option<&[u8]>) -> Result<Block, StoreError> {
        self.blocks_from(&block_key(end)).map(|(block, _)| block)
    }

    /// Like [`Blocks::block_before`] for the [`block_key`] of a bound. It also returns the blocks that follow.
    fn blocks_from(&self, key: &[u8]) -> Result<(Block, sled::Iter), StoreError> {
        let (end, mut outdated) = (key.strip_prefix(&[0]), None);
        loop {
            let mut following = self.db.range(key..);
            let (key, stored) = guarded(|| following.next().transpose())?.ok_or_else(damaged)?;
            match self.load(key, stored.clone())? {
                Some(block) if end.is_none_or(|end| block.low() < end) => {
                    return Ok((block, following));
                }
                None if outdated.as_ref() != Some(&stored) => outdated = Some(stored),
                _ => return Err(damaged()),
            }
        }
    }

    /// Returns the block whose range contains `row`.
    fn block_of(&self, row: &[u8]) -> Result<Block, StoreError> {
        self.blocks_from(&key_above(row)).map(|(block, _)| block)
    }

    /// Like [`Blocks::block_of`], for a scan. A lookup copies a whole page of sled, so the next of the
    /// `following` blocks is tried first.
    fn advance_to(
        &self,
        row: &[u8],
        following: &mut Option<sled::Iter>,
    ) -> Result<Block, StoreError> {
        if let Some((key, stored)) =
            guarded(|| following.as_mut().and_then(Iterator::next).transpose())?
            && let Some(block) = self.load(key, stored)?.filter(|block| block.low() == row)
        {
            return Ok(block);
        }
        let (block, rest) = self.blocks_from(&key_above(row))?;
        *following = Some(rest);
        Ok(block)
    }

    pub fn get(&self, row: &[u8]) -> Result<Option<Bytes>, StoreError> {
        self.get_near(row, &mut None)
    }

    /// Like [`Blocks::get`], for neighbouring rows between two writes. `near` keeps the last block.
    pub fn get_near(
        &self,
        row: &[u8],
        near: &mut Option<Block>,
    ) -> Result<Option<Bytes>, StoreError> {
        if is_long(row) {
            return long_rows::get(&self.long_rows, row);
        }
        let block = match near {
            Some(block) if block.low() <= row && block.high().is_none_or(|high| row < high) => {
                block
            }
            _ => near.insert(self.block_of(row)?),
        };
        let found = block.rows().find(|(other, _)| *other == row);
        Ok(found.map(|(_, value)| Bytes::copy_from_slice(value)))
    }

    /// Visits the rows with `first <= row < end`. No lock is held while `visit` runs.
    pub fn scan(
        &self,
        first: &[u8],
        end: Option<&[u8]>,
        reverse: bool,
        visit: &mut Visit,
    ) -> Result<(), StoreError> {
        let range = (first, end);
        // The stubs of long bounds may stand for rows within the range.
        let mut first = stub_of(first).to_vec();
        let mut end = end.map(|end| end[..end.len().min(STUB_BYTES + 1)].to_vec());
        let mut following = None;
        while end.as_ref().is_none_or(|end| first < *end) {
            let block = match reverse {
                true => self.block_before(end.as_deref())?,
                false => self.advance_to(&first, &mut following)?,
            };
            let is_left = |row: &[u8]| *row >= *first && end.as_deref().is_none_or(|end| row < end);
            let mut rows: Vec<_> = block.rows().filter(|(row, _)| is_left(row)).collect();
            if reverse {
                rows.reverse();
            }
            for (row, value) in rows {
                let continues = match is_long(row) {
                    true => long_rows::scan(&self.long_rows, row, range, reverse, visit)?,
                    false => visit(row, value)?,
                };
                if !continues {
                    return Ok(());
                }
            }
            match (reverse, block.high()) {
                (true, _) => end = Some(block.low().to_vec()),
                (false, Some(high)) => first = high.to_vec(),
                (false, None) => break,
            }
        }
        Ok(())
    }

    /// Applies changes of distinct rows.
    pub fn write(&self, mut changes: Vec<Change>, is_atomic: bool) -> Result<(), StoreError> {
        changes.sort_unstable_by(|one, other| one.0.cmp(&other.0));
        let long: Vec<Change> = changes.extract_if(.., |(row, _)| is_long(row)).collect();
        if long.is_empty() {
            return self.write_blocks(&changes, is_atomic, Step::default());
        }
        let (mut stubs, writes) = long_rows::prepare(&self.long_rows, &long)?;
        let mut replaced = 0;
        for (key, _) in &writes {
            let old = guarded(|| self.long_rows.get(key))?;
            replaced = old.as_deref().map_or(0, share_of).wrapping_add(replaced);
        }
        if is_atomic {
            stubs.append(&mut changes);
            stubs.sort_unstable_by(|one, other| one.0.cmp(&other.0));
        }
        self.write_blocks(&changes, false, Step::default())?;
        self.write_blocks(&stubs, true, Step { writes, replaced, blocks: Vec::new() })
    }

    /// Applies the sorted changes in `left`, and the writes in `batch`. An atomic batch of sled
    /// blocks all reads and costs two disk writes. Unless `is_atomic` is set, a block that keeps its
    /// range is therefore written on its own, and the splits and merges share a batch.
    fn write_blocks(
        &self,
        mut left: &[Change],
        is_atomic: bool,
        mut batch: Step,
    ) -> Result<(), StoreError> {
        let (mut steps, mut batch_bytes) = (Vec::new(), 0);
        while let Some((row, _)) = left.first() {
            let step = self.rewrite(self.block_of(row)?, &mut left)?;
            if !is_atomic && step.writes.len() == 1 {
                steps.push(step);
                continue;
            }
            batch_bytes +=
                step.writes.iter().map(|(key, _)| key.len() + INLINE_BYTES_MAX).sum::<usize>();
            batch.append(step);
            if !is_atomic && batch_bytes >= UNFLUSHED_BYTES_MAX / 2 {
                steps.push(mem::take(&mut batch));
                batch_bytes = 0;
            }
        }
        steps.extend(Some(batch).filter(|batch| !batch.writes.is_empty()));
        self.files.bound_garbage(self.commit_steps(steps)?, || self.collect(GARBAGE_DIVISOR))
    }

    /// Copies the next live blocks of a file with much garbage. See [`ValueLog::examine`].
    pub fn collect(&self, garbage_divisor: u64) -> Result<u64, StoreError> {
        let mut steps = Vec::new();
        let examined_bytes = self.files.examine(garbage_divisor, |key, pointer| {
            let stored = guarded(|| self.db.get(key))?;
            let Some(stored) = stored.filter(|it| pointer_in(key, it) == Some(pointer)) else {
                return Ok(false);
            };
            let block = self.load(key.into(), stored)?.ok_or_else(damaged)?;
            let writes = vec![(key.into(), Some(block.value().into()))];
            steps.push(Step { writes, blocks: vec![block], replaced: 0 });
            Ok(true)
        })?;
        self.commit_steps(steps).map(|_| examined_bytes)
    }

    /// Applies the leading `changes` that belong to `block`, removes them from the list, and returns
    /// the resulting blocks. A block that gets too small takes in the following ones.
    fn rewrite(&self, mut block: Block, changes: &mut &[Change]) -> Result<Step, StoreError> {
        let mut step = Step::default();
        let (low, mut rows) = (block.low().to_vec(), Vec::with_capacity(2 * self.block_bytes));
        loop {
            let is_own = |(row, _): &Change| block.high().is_none_or(|high| row[..] < *high);
            let (own, later) = changes.split_at(changes.partition_point(is_own));
            merge(&block, own, &mut rows);
            *changes = later;
            step.blocks.push(block.clone());
            let Some(high) = block.high().filter(|_| rows.len() < self.block_bytes / 4) else {
                self.split(&low, block.high(), &rows, &mut step.writes);
                return Ok(step);
            };
            step.writes.push((block.key().clone(), None));
            block = self.block_of(high)?;
        }
    }

    /// Divides the encoded `rows` of one range evenly into blocks, and adds them to `writes`.
    fn split<'a>(
        &self,
        mut low: &'a [u8],
        high: Option<&[u8]>,
        rows: &'a [u8],
        writes: &mut Vec<Write>,
    ) {
        let mut push = |(key, value)| writes.push((key, Some(value)));
        let mut start = 0;
        if rows.len() > self.block_bytes {
            // New blocks are left with room, so that the next change does not split them again.
            let even_bytes = rows.len().div_ceil(rows.len().div_ceil(self.block_bytes / 4 * 3));
            let (mut left, mut at, mut previous) = (rows, 0, &[][..]);
            while let Some((row, _)) = take_row(&mut left) {
                if at / even_bytes > start / even_bytes {
                    let bound = separator(previous, row);
                    push(encode(low, Some(bound), &rows[start..at]));
                    (low, start) = (bound, at);
                }
                (previous, at) = (row, rows.len() - left.len());
            }
        }
        push(encode(low, high, &rows[start..]));
    }

    /// Writes the blocks of `steps` to their file, and then the steps to sled. Returns the number of bytes
    /// that it has appended to the file.
    fn commit_steps(&self, mut steps: Vec<Step>) -> Result<u64, StoreError> {
        if steps.is_empty() {
            return Ok(0);
        }
        let (mut edit, mut bytes) = (self.files.edit()?, self.bytes());
        for step in &mut steps {
            for block in step.blocks.iter() {
                bytes = bytes.saturating_sub(block.value().len() as u64);
                if let Some(pointer) = pointer_in(block.key(), block.stored()) {
                    edit.release(block.key(), pointer)?;
                }
            }
            for (key, value) in step.writes.iter_mut().filter(|(key, _)| key[0] != LONG_ROW) {
                let Some(value) = value else { continue };
                bytes += value.len() as u64;
                if value.len() > INLINE_BYTES_MAX {
                    *value = reference(key, edit.push(key, value)?, value);
                }
            }
        }
        self.bytes.store(bytes, Relaxed);
        edit.commit(|| self.write_steps(steps), || self.flush())
    }

    /// Records the digests that `steps` lead through, and then applies them in order.
    fn write_steps(&self, steps: Vec<Step>) -> Result<(), StoreError> {
        let before = self.digest.load(Relaxed);
        let digests = steps.iter().scan(before, |digest, step| {
            *digest = step.applied_to(*digest);
            Some(*digest)
        });
        self.digest_record.write(iter::once(before).chain(digests))?;
        for step in steps {
            let digest = step.applied_to(self.digest.load(Relaxed));
            self.commit(step.writes)?;
            self.digest.store(digest, Relaxed);
        }
        Ok(())
    }

    /// Applies `writes` atomically. Of two writes of one key, the later one counts.
    fn commit(&self, writes: Vec<Write>) -> Result<(), StoreError> {
        let bytes = bytes_of(&writes);
        let (long, blocks): (Vec<_>, _) = writes.into_iter().partition(|it| it.0[0] == LONG_ROW);
        if !long.is_empty() {
            let (long, blocks) = (batch_of(long), batch_of(blocks));
            guarded(|| {
                let result = (&self.long_rows, &*self.db).transaction(|(one, other)| {
                    one.apply_batch(&long)?;
                    Ok(other.apply_batch(&blocks)?)
                });
                result.map_err(|TransactionError::<Infallible>::Storage(error)| error)
            })?;
        } else if let [(key, Some(value))] = &blocks[..] {
            guarded(|| self.db.insert(key, value.clone()))?;
        } else {
            guarded(|| self.db.apply_batch(batch_of(blocks)))?;
        }
        if self.unflushed_bytes.fetch_add(bytes, Relaxed) + bytes >= UNFLUSHED_BYTES_MAX {
            self.flush()?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
