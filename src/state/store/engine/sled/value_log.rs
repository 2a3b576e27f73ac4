//! Counts the *live* bytes of value files, which sled points to, and finds the files to collect.
//!
//! These rules keep the files consistent with any prefix of sled's batches:
//! - A value is written before the batch that points to it.
//! - A file is removed only after sled has flushed the batch that left it without live bytes.
//!
//! Garbage collection copies the live values of a file that is mostly garbage to the newest file.

use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;

use bytes::Bytes;
use parking_lot::{Mutex, MutexGuard};

use super::appender::{Appender, failed};
use super::value_files::{Pointer, RecordScan, Records, ValueFiles};
use crate::store::disk_budget::DiskBudget;
use crate::store::rows::StoreError;

/// The size at which the next file is begun at the latest.
pub(super) const FILE_BYTES: u64 = 64 << 20;
/// A file is collected if its garbage is more than its size divided by this: normally, and while the disk
/// has no room for so much garbage.
pub(super) const GARBAGE_DIVISOR: u64 = 2;
pub(super) const TIGHT_GARBAGE_DIVISOR: u64 = 8;
/// One step of garbage collection examines at most this many records, or about this many bytes.
const STEP_RECORDS: usize = 256;
const STEP_BYTES: u64 = 2 * DiskBudget::SLICE_BYTES_MIN;

/// Returns the size of a file. Little data gets smaller ones, because only whole files are freed.
pub(super) fn file_bytes_for(live_bytes: u64) -> u64 {
    (live_bytes / 8).clamp(FILE_BYTES / 16, FILE_BYTES)
}

/// Where and how the files of a [`ValueLog`] are written.
pub(super) struct LogOptions {
    pub directory: PathBuf,
    pub file_bytes: u64,
    pub budget: DiskBudget,
}

/// One directory of value files. Only one thread may change it at a time.
pub(super) struct ValueLog {
    files: ValueFiles,
    options: LogOptions,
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
    newest_file: Option<Appender>,
    /// The file whose live values are being copied.
    collected: Option<RecordScan>,
}

/// The values that one write to sled adds and replaces.
pub(super) struct Edit<'a> {
    log: &'a ValueLog,
    writer: MutexGuard<'a, Writer>,
    records: Records,
    changed: BTreeMap<u64, Usage>,
}

impl ValueLog {
    /// Opens the files that have the `live` bytes, and removes all others.
    pub fn open(options: LogOptions, mut live: BTreeMap<u64, u64>) -> Result<Self, StoreError> {
        let files = ValueFiles::open(options.directory.clone())?;
        let mut log = ValueLog { files, options, writer: Mutex::default() };
        for (file, bytes) in log.files.list()? {
            let writer = log.writer.get_mut();
            writer.newest = writer.newest.max(file.saturating_add(1));
            match live.remove(&file) {
                None => log.files.remove(file)?,
                Some(live_bytes) if live_bytes > bytes => {
                    return Err(log.damaged(file, "is truncated"));
                }
                Some(live_bytes) => writer.set_usage(file, Usage { bytes, live_bytes }),
            }
        }
        match live.first_key_value() {
            Some((file, _)) => Err(log.damaged(*file, "is missing")),
            None => Ok(log),
        }
    }

    pub fn damaged(&self, file: u64, what: &str) -> StoreError {
        StoreError::Damaged(format!("sled's file {} {what}", self.files.path(file).display()))
    }

    /// Reads a value. Returns `None` if its file has been removed, so that the pointer is outdated.
    pub fn read(&self, pointer: Pointer) -> Result<Option<Bytes>, StoreError> {
        match self.files.read(pointer) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            value => value.map(Some).map_err(failed),
        }
    }

    pub fn edit(&self) -> Result<Edit<'_>, StoreError> {
        let mut writer = self.writer.lock();
        let file_bytes = self.options.file_bytes.min(file_bytes_for(writer.total.live_bytes));
        if writer.usage_of(writer.newest).bytes >= file_bytes {
            writer.end_newest()?;
        }
        let records = Records::new(writer.newest, writer.usage_of(writer.newest).bytes);
        Ok(Edit { log: self, writer, records, changed: BTreeMap::new() })
    }

    pub fn garbage_bytes(&self) -> u64 {
        let total = self.writer.lock().total;
        total.bytes - total.live_bytes
    }

    /// Makes all values durable.
    pub fn sync(&self) -> Result<(), StoreError> {
        self.writer.lock().sync()
    }

    /// While the files hold more garbage than live values, calls `collect` in proportion to what was
    /// written, so that constant writes cannot outrun it. It returns the bytes that it has examined.
    pub fn bound_garbage(
        &self,
        written_bytes: u64,
        collect: impl Fn() -> Result<u64, StoreError>,
    ) -> Result<(), StoreError> {
        let is_excessive = || {
            let total = self.writer.lock().total;
            total.bytes > 2 * (total.live_bytes + self.options.file_bytes)
        };
        let mut due_bytes = 2 * written_bytes;
        while due_bytes > 0 && is_excessive() {
            match collect()? {
                0 => break,
                examined_bytes => due_bytes = due_bytes.saturating_sub(examined_bytes),
            }
        }
        Ok(())
    }

    /// Passes the next records of a file with much garbage to `is_live`. The caller must then write
    /// the live ones again. Returns the size of the records, which is 0 if there is no such file.
    pub fn examine(
        &self,
        garbage_divisor: u64,
        mut is_live: impl FnMut(&[u8], Pointer) -> Result<bool, StoreError>,
    ) -> Result<u64, StoreError> {
        let mut writer = self.writer.lock();
        let mut scan = match writer.collected.take() {
            Some(scan) => scan,
            None => {
                let Some(file) = writer.most_garbage(self.options.file_bytes, garbage_divisor)
                else {
                    return Ok(0);
                };
                if file == writer.newest {
                    writer.end_newest()?;
                }
                self.files.scan(file).map_err(failed)?
            }
        };
        // The scan ends with the last live value, because a crash may have torn a later record.
        let (mut left_bytes, mut examined_bytes) = (writer.usage_of(scan.file).live_bytes, 0);
        for _ in 0..STEP_RECORDS {
            if left_bytes == 0 || examined_bytes >= STEP_BYTES {
                break;
            }
            let (row, pointer) = scan.next().map_err(failed)?;
            examined_bytes += pointer.record_bytes(&row);
            if is_live(&row, pointer)? {
                left_bytes = left_bytes.saturating_sub(pointer.record_bytes(&row));
            }
        }
        writer.collected = Some(scan);
        Ok(examined_bytes)
    }
}

impl Edit<'_> {
    /// Returns whether sled pointed to any value before this edit.
    pub fn had_values(&self) -> bool {
        self.writer.total.live_bytes > 0
    }

    fn usage_of(&mut self, file: u64) -> &mut Usage {
        self.changed.entry(file).or_insert_with(|| self.writer.usage_of(file))
    }

    /// Counts a value as garbage.
    pub fn release(&mut self, row: &[u8], old: Pointer) -> Result<(), StoreError> {
        let log = self.log;
        let usage = self.usage_of(old.file);
        usage.live_bytes = (usage.live_bytes.checked_sub(old.record_bytes(row)))
            .ok_or_else(|| log.damaged(old.file, "has more values than sled has counted"))?;
        Ok(())
    }

    pub fn push(&mut self, row: &[u8], value: &[u8]) -> Result<Pointer, StoreError> {
        let pointer = self.records.push(row, value).map_err(failed)?;
        let usage = self.usage_of(pointer.file);
        usage.bytes += pointer.record_bytes(row);
        usage.live_bytes += pointer.record_bytes(row);
        Ok(pointer)
    }

    /// Returns each changed file with its live bytes after this edit.
    pub fn live_bytes(&self) -> impl Iterator<Item = (u64, u64)> {
        self.changed.iter().map(|(file, usage)| (*file, usage.live_bytes))
    }

    /// Writes the new values, lets `write_sled` point to them, and removes the files that are left without
    /// live bytes. Returns the number of bytes that it has appended.
    pub fn commit(
        self,
        write_sled: impl FnOnce() -> Result<(), StoreError>,
        flush_sled: impl Fn() -> Result<(), StoreError>,
    ) -> Result<u64, StoreError> {
        let Edit { log, mut writer, records, changed } = self;
        let writer = &mut *writer;
        if records.bytes() > 0 {
            records.write(match &mut writer.newest_file {
                Some(file) => file,
                none => {
                    let file = log.files.create(writer.newest).map_err(failed)?;
                    none.insert(Appender::new(file, &log.options.budget))
                }
            })?;
        }
        write_sled()?;
        changed.iter().for_each(|(file, usage)| writer.set_usage(*file, *usage));
        for (file, _) in changed.into_iter().filter(|(_, usage)| usage.live_bytes == 0) {
            flush_sled()?;
            if file == writer.newest {
                writer.end_newest()?;
            }
            writer.collected.take_if(|scan| scan.file == file);
            writer.total.bytes -= writer.usage.remove(&file).unwrap_or_default().bytes;
            log.files.remove(file).map_err(failed)?;
        }
        Ok(records.bytes())
    }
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

    /// Returns the file with the most garbage among those that are due for collection. The
    /// newest file counts only once it has a quarter of its full size.
    fn most_garbage(&self, file_bytes: u64, divisor: u64) -> Option<u64> {
        let is_worthwhile = |(file, usage): &(&u64, &Usage)| {
            (usage.bytes - usage.live_bytes) * divisor > usage.bytes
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
        self.newest_file.as_mut().map_or(Ok(()), Appender::sync)
    }
}
