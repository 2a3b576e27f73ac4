//! Keeps large values out of sled's pages.
//!
//! A sled page holds up to 16 blocks of any size, and is read and cached whole. Each of the 256 shards
//! of sled's cache evicts only after 64 accesses, so about 16,000 pages stay in memory whatever the
//! cache's capacity. A value above [`INLINE_BYTES_MAX`] therefore goes to a value file, and sled
//! stores a [`Pointer`] to it.
//!
//! These rules keep the files consistent with any prefix of sled's batches:
//! - A value is written before the batch that points to it.
//! - Each batch also updates the number of *live* bytes, which rows point to, of each file.
//! - A file is removed only after sled has flushed the batch that left it without live bytes.
//!
//! Garbage collection copies the live values of a file that is mostly garbage to the newest file.

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::path::PathBuf;

use bytes::Bytes;
use parking_lot::Mutex;

use super::blocks::Blocks;
use super::value_files::{Pointer, RecordScan, Records, ValueFiles};
use crate::store::change::Change;
use crate::store::engine::guard;
use crate::store::local_rows::LOCAL_FIRST;
use crate::store::rows::StoreError;
use crate::store::small_file::UNSYNCED_BYTES_MAX;

/// The size of the largest value that is stored in sled itself.
pub(super) const INLINE_BYTES_MAX: usize = 512;
/// The prefix of the keys, followed by a big-endian file number, under which sled stores the live
/// bytes of each file. It sorts after all rows of the store.
pub(super) const LIVE_BYTES_PREFIX: &[u8] = &[u8::MAX; 5];
/// The size at which the next file is begun.
pub(super) const FILE_BYTES: u64 = 64 << 20;
/// One step of garbage collection examines at most this many records, or about this many bytes.
const STEP_RECORDS: usize = 256;
const STEP_BYTES: u64 = 1 << 20;

/// A sled database with its value files.
pub(super) struct LargeValues {
    blocks: Blocks,
    files: ValueFiles,
    file_bytes: u64,
    writer: Mutex<Writer>,
}

#[derive(Clone, Copy, Default)]
struct Usage {
    bytes: u64,
    live_bytes: u64,
}

#[derive(Default)]
struct Writer {
    usage: BTreeMap<u64, Usage>,
    /// The sum of `usage`.
    total: Usage,
    /// The number of the file that takes new values. That file is created by its first value.
    newest: u64,
    newest_file: Option<File>,
    unsynced_bytes: u64,
    /// The file whose live values are being copied.
    collected: Option<RecordScan>,
}

fn failed(error: io::Error) -> StoreError {
    guard::io_failed("sled's value files", error)
}

fn damaged(file: u64, what: &str) -> StoreError {
    StoreError::Damaged(format!("sled's value file {file} {what}"))
}

fn live_bytes_key(file: u64) -> Vec<u8> {
    [LIVE_BYTES_PREFIX, &file.to_be_bytes()].concat()
}

impl LargeValues {
    /// Opens the value files in `directory`, and removes those that `blocks` does not point to.
    pub fn open(blocks: Blocks, directory: PathBuf, file_bytes: u64) -> Result<Self, StoreError> {
        let files = ValueFiles::open(directory)?;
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
        let mut writer = Writer::default();
        for (file, bytes) in files.list()? {
            writer.newest = writer.newest.max(file.saturating_add(1));
            match live.remove(&file) {
                None => files.remove(file)?,
                Some(live_bytes) if live_bytes > bytes => {
                    return Err(damaged(file, "is truncated"));
                }
                Some(live_bytes) => writer.set_usage(file, Usage { bytes, live_bytes }),
            }
        }
        match live.first_key_value() {
            Some((file, _)) => Err(damaged(*file, "is missing")),
            None => Ok(LargeValues { blocks, files, file_bytes, writer: Mutex::new(writer) }),
        }
    }

    pub fn blocks(&self) -> &Blocks {
        &self.blocks
    }

    /// Returns the value of `row`, for which sled returned `stored`.
    pub fn resolve(&self, row: &[u8], mut stored: Bytes) -> Result<Option<Bytes>, StoreError> {
        while let Some(pointer) = Pointer::decode(row, &stored) {
            match self.files.read(pointer) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                value => return value.map(Some).map_err(failed),
            }
            // The file was removed meanwhile, so the row has been moved, replaced or deleted.
            match self.blocks.get(row)? {
                None => return Ok(None),
                Some(now) if now == stored => return Err(damaged(pointer.file, "is missing")),
                Some(now) => stored = now,
            }
        }
        Ok(Some(stored))
    }

    /// Applies a batch of changes. While the files hold more garbage than live values, it also
    /// collects garbage in proportion to what it wrote, so that constant writes cannot outrun that.
    pub fn apply(&self, changes: &[Change]) -> Result<(), StoreError> {
        let writer = &mut *self.writer.lock();
        let mut due_bytes = 2 * self.write(writer, changes)?;
        while due_bytes > 0 && writer.total.bytes > 2 * (writer.total.live_bytes + self.file_bytes)
        {
            let Some(examined_bytes) = self.collect(writer)? else { break };
            due_bytes = due_bytes.saturating_sub(examined_bytes);
        }
        Ok(())
    }

    /// Does one step of garbage collection. Returns `false` if there was nothing to collect.
    pub fn collect_garbage(&self) -> Result<bool, StoreError> {
        Ok(self.collect(&mut self.writer.lock())?.is_some())
    }

    /// Makes all values durable.
    pub fn sync(&self) -> Result<(), StoreError> {
        self.writer.lock().sync()
    }

    fn pointer(&self, row: &[u8]) -> Result<Option<Pointer>, StoreError> {
        Ok(self.blocks.get(row)?.and_then(|stored| Pointer::decode(row, &stored)))
    }

    /// Writes one batch, and returns the number of bytes that it appended to the newest file.
    fn write(&self, writer: &mut Writer, changes: &[Change]) -> Result<u64, StoreError> {
        if writer.usage_of(writer.newest).bytes >= self.file_bytes {
            writer.end_newest()?;
        }
        let mut records = Records::new(writer.newest, writer.usage_of(writer.newest).bytes);
        let mut changed = BTreeMap::new();
        let mut writes: Vec<Change> = Vec::with_capacity(changes.len());
        for (row, value) in changes {
            // A store of small values has no pointers, and is spared this lookup.
            if writer.total.live_bytes > 0
                && let Some(old) = self.pointer(row)?
            {
                let usage = changed.entry(old.file).or_insert_with(|| writer.usage_of(old.file));
                usage.live_bytes = (usage.live_bytes.checked_sub(old.record_bytes(row)))
                    .ok_or_else(|| damaged(old.file, "has more values than sled has counted"))?;
            }
            let stored = match value {
                None => None,
                Some(value) if is_inline(row, value) => Some(value.clone()),
                Some(value) => {
                    let pointer = records.push(row, value).map_err(failed)?;
                    Some(Bytes::copy_from_slice(&pointer.encode(row)))
                }
            };
            writes.push((row.clone(), stored));
        }
        if records.bytes() > 0 {
            let file = match &mut writer.newest_file {
                Some(file) => file,
                none => none.insert(self.files.create(writer.newest).map_err(failed)?),
            };
            records.write(file).map_err(failed)?;
            writer.unsynced_bytes += records.bytes();
            let usage = changed.entry(writer.newest).or_insert(writer.usage_of(writer.newest));
            usage.bytes += records.bytes();
            usage.live_bytes += records.bytes();
        }
        for (file, usage) in &changed {
            let count = (usage.live_bytes > 0).then(|| usage.live_bytes.to_le_bytes().to_vec());
            writes.push((live_bytes_key(*file).into(), count.map(Bytes::from)));
        }
        let is_internal = |(row, _): &Change| row[..] >= LOCAL_FIRST[..];
        let is_atomic = writes.iter().any(is_internal);
        self.blocks.write(writes, is_atomic)?;
        for (file, usage) in &changed {
            writer.set_usage(*file, *usage);
        }
        for (file, _) in changed.into_iter().filter(|(_, usage)| usage.live_bytes == 0) {
            self.remove(writer, file)?;
        }
        if writer.unsynced_bytes >= UNSYNCED_BYTES_MAX as u64 {
            writer.sync()?;
        }
        Ok(records.bytes())
    }

    /// Removes a file that has no live bytes.
    fn remove(&self, writer: &mut Writer, file: u64) -> Result<(), StoreError> {
        self.blocks.flush()?;
        if file == writer.newest {
            writer.end_newest()?;
        }
        writer.collected.take_if(|scan| scan.file == file);
        writer.total.bytes -= writer.usage.remove(&file).unwrap_or_default().bytes;
        self.files.remove(file).map_err(failed)
    }

    /// Copies the next live values of a file that is mostly garbage. Returns the size of the
    /// records that it examined, or `None` if there is no such file.
    fn collect(&self, writer: &mut Writer) -> Result<Option<u64>, StoreError> {
        let mut scan = match writer.collected.take() {
            Some(scan) => scan,
            None => {
                let Some(file) = writer.most_garbage(self.file_bytes) else { return Ok(None) };
                if file == writer.newest {
                    writer.end_newest()?;
                }
                self.files.scan(file).map_err(failed)?
            }
        };
        // The scan ends with the last live value, because a crash may have torn a later record.
        let mut left_bytes = writer.usage_of(scan.file).live_bytes;
        let (mut live, mut examined_bytes) = (Vec::new(), 0);
        for _ in 0..STEP_RECORDS {
            if left_bytes == 0 || examined_bytes >= STEP_BYTES {
                break;
            }
            let (row, pointer) = scan.next().map_err(failed)?;
            examined_bytes += pointer.record_bytes(&row);
            if self.pointer(&row)? == Some(pointer) {
                left_bytes = left_bytes.saturating_sub(pointer.record_bytes(&row));
                live.push((row.into(), Some(self.files.read(pointer).map_err(failed)?)));
            }
        }
        writer.collected = Some(scan);
        if !live.is_empty() {
            self.write(writer, &live)?;
        }
        Ok(Some(examined_bytes))
    }
}

/// Returns whether sled can hold the value itself, which requires that it is not read as a pointer.
fn is_inline(row: &[u8], value: &[u8]) -> bool {
    value.len() <= INLINE_BYTES_MAX && Pointer::decode(row, value).is_none()
}

impl Writer {
    fn usage_of(&self, file: u64) -> Usage {
        self.usage.get(&file).copied().unwrap_or_default()
    }

    fn set_usage(&mut self, file: u64, usage: Usage) {
        let before = self.usage.insert(file, usage).unwrap_or_default();
        self.total.bytes = self.total.bytes - before.bytes + usage.bytes;
        self.total.live_bytes = self.total.live_bytes - before.live_bytes + usage.live_bytes;
    }

    /// Returns the file with the most garbage among those that are more than half garbage. The
    /// newest file counts only once it has a quarter of its full size.
    fn most_garbage(&self, file_bytes: u64) -> Option<u64> {
        let is_worthwhile = |(file, usage): &(&u64, &Usage)| {
            usage.bytes > 2 * usage.live_bytes
                && (**file != self.newest || usage.bytes >= file_bytes / 4)
        };
        let candidates = self.usage.iter().filter(is_worthwhile);
        candidates.max_by_key(|(_, usage)| usage.bytes - usage.live_bytes).map(|(file, _)| *file)
    }

    /// Makes the next value begin a new file.
    fn end_newest(&mut self) -> Result<(), StoreError> {
        self.sync()?;
        self.newest_file = None;
        self.newest += 1;
        Ok(())
    }

    fn sync(&mut self) -> Result<(), StoreError> {
        if let Some(file) = self.newest_file.as_ref().filter(|_| self.unsynced_bytes > 0) {
            // After a failed sync, values that sled points to may be lost.
            file.sync_data()
                .map_err(|error| damaged(self.newest, &format!("cannot be synced: {error}")))?;
        }
        self.unsynced_bytes = 0;
        Ok(())
    }
}
