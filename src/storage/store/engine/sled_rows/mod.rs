//! The engine `sled-rows`, in which sled itself holds every row. It suits small data.
//!
//! The rows are in one [`database`], in a directory that is named by a number. sled gives little space
//! back and loses track of some files, so the rows are copied into the next number once the files are
//! several times their size. The lowest number is the current one.

mod backwards;
mod database;
mod traps;
mod view;

use std::path::{Path, PathBuf};
use std::sync::{Arc, Weak};
use std::{fs, io};

use bytes::Bytes;
use parking_lot::{Mutex, RwLock};

use self::database::{Database, SEGMENT_BYTES};
use self::view::{OldValues, View};
use super::span::Span;
use super::{Engine, EngineRows, EngineSpace, allocated_bytes, empty_directory};
use crate::disk::{Disk, RealDisk};
use crate::store::change::{Change, change_bytes};
use crate::store::rows::StoreError;

/// sled writes a row about this many times as its page grows and splits.
const SPACE_PER_BYTE: u64 = 4;
const FIXED_BYTES: u64 = 4 * SEGMENT_BYTES;
const COPIED_ROWS_PER_STEP: usize = 4096;
/// A replaced database gets this name before its files are removed.
const REPLACED: &str = "replaced";

/// Returns the disk space that writing `rows_bytes` of rows may take.
pub(in crate::store) fn space_to_write(rows_bytes: u64) -> u64 {
    rows_bytes.saturating_mul(SPACE_PER_BYTE).saturating_add(FIXED_BYTES)
}

/// Returns the number of the current database in `directory`, if it has one.
pub(super) fn current_number(directory: &Path) -> io::Result<Option<u64>> {
    let entries = fs::read_dir(directory)?.collect::<io::Result<Vec<_>>>()?;
    Ok(entries.iter().filter_map(|entry| entry.file_name().to_str()?.parse().ok()).min())
}

pub(super) struct SledRows {
    directory: PathBuf,
    cache_bytes: u64,
    current: View,
    snapshots: Mutex<Vec<Weak<OldValues>>>,
    space: Mutex<EngineSpace>,
    writer: Mutex<Writer>,
}

#[derive(Default)]
struct Writer {
    number: u64,
    /// The unfinished copy, and the rows that it still lacks.
    copy: Option<(Database, Span)>,
    /// The size of the files and of the rows after the last copy.
    copied_bytes: Option<(u64, u64)>,
    /// The space that the last batch lacked, or 0.
    refused_bytes: u64,
}

impl SledRows {
    /// Opens or creates the engine in `directory`, and verifies all its rows.
    pub fn open(directory: PathBuf, cache_bytes: u64) -> Result<SledRows, StoreError> {
        RealDisk.create_directory(&directory)?;
        let number = current_number(&directory)?.unwrap_or(0);
        let database = Database::open(&directory.join(number.to_string()), cache_bytes)?;
        let database = Arc::new(RwLock::new(Some(database)));
        let (snapshots, space) = Default::default();
        let current = View { database, old_values: Arc::default() };
        let writer = Mutex::new(Writer { number, ..Writer::default() });
        let engine = SledRows { directory, cache_bytes, current, snapshots, space, writer };
        engine.drop_copy(&mut engine.writer.lock())?;
        Ok(engine)
    }

    fn next_directory(&self, writer: &Writer) -> PathBuf {
        self.directory.join(writer.number.saturating_add(1).to_string())
    }

    /// Removes an unfinished copy and a replaced database, if there are any.
    fn drop_copy(&self, writer: &mut Writer) -> Result<(), StoreError> {
        writer.copy = None;
        for path in [self.next_directory(writer), self.directory.join(REPLACED)] {
            match fs::remove_dir_all(path) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                removed => removed?,
            }
        }
        self.measure(writer)
    }

    /// Returns the free space for a copy, or for the rest of the unfinished one.
    fn space_to_copy(&self, writer: &Writer) -> Result<u64, StoreError> {
        let copied = writer.copy.as_ref().map(|(copy, _)| copy.totals()).transpose()?;
        let rows_bytes = self.current.database()?.totals()?.rows_bytes;
        Ok(space_to_write(rows_bytes.saturating_sub(copied.unwrap_or_default().rows_bytes)))
    }

    fn measure(&self, writer: &Writer) -> Result<(), StoreError> {
        let working_bytes = self.space_to_copy(writer)?.max(writer.refused_bytes);
        let files_bytes = allocated_bytes(&self.directory)?;
        *self.space.lock() = EngineSpace { files_bytes, working_bytes };
        Ok(())
    }

    fn has_room(&self, bytes: u64) -> Result<bool, StoreError> {
        Ok(RealDisk.bytes_free(&self.directory)? >= bytes)
    }

    fn keep_for_snapshots(&self, database: &Database, row: &Bytes) -> Result<(), StoreError> {
        let open: Vec<_> = self.snapshots.lock().iter().filter_map(Weak::upgrade).collect();
        if !open.is_empty() {
            let old = database.get(row)?;
            open.iter().for_each(|old_values| old_values.keep(row, &old));
        }
        Ok(())
    }

    /// Returns whether a copy would free much. One that has freed little is not repeated.
    fn is_copy_due(&self, writer: &Writer) -> Result<bool, StoreError> {
        let rows_bytes = self.current.database()?.totals()?.rows_bytes;
        let files_bytes = self.space().files_bytes;
        let has_changed = writer.copied_bytes.is_none_or(|(files_before, rows_before)| {
            files_bytes > 2 * files_before || rows_bytes < rows_before / 2
        });
        Ok(files_bytes > space_to_write(rows_bytes) && has_changed)
    }

    /// Makes a complete copy the current database, once it is verified and durable.
    fn switch_to(&self, copy: Database, writer: &mut Writer) -> Result<(), StoreError> {
        let totals = copy.totals()?;
        if totals != self.current.database()?.totals()? {
            return Err(StoreError::Damaged("sled's rows do not match their digest".into()));
        }
        copy.sync()?;
        let replaced = self.current.database.write().replace(copy);
        if let Some(old) = replaced.map(|database| database.directory.clone()) {
            fs::rename(old, self.directory.join(REPLACED))?;
        }
        RealDisk.sync_directory(&self.directory)?;
        writer.number = writer.number.saturating_add(1);
        self.drop_copy(writer)?;
        writer.copied_bytes = Some((self.space().files_bytes, totals.rows_bytes));
        Ok(())
    }
}

impl EngineRows for SledRows {
    fn get(&self, row: &[u8]) -> Result<Option<Bytes>, StoreError> {
        self.current.get(row)
    }

    fn scan(
        &self,
        first: &[u8],
        end: Option<&[u8]>,
        reverse: bool,
        visit: &mut dyn FnMut(&[u8], Bytes) -> bool,
    ) -> Result<(), StoreError> {
        self.current.scan(first, end, reverse, visit)
    }
}

impl Engine for SledRows {
    /// sled does not survive a full disk, so a batch that may not fit is refused before it begins.
    fn apply(&self, changes: &[Change]) -> Result<(), StoreError> {
        let writer = &mut *self.writer.lock();
        let bytes = space_to_write(changes.iter().map(change_bytes).sum::<usize>() as u64);
        if writer.copy.is_some() && !self.has_room(2 * bytes)? {
            self.drop_copy(writer)?;
        }
        writer.refused_bytes = if self.has_room(bytes)? { 0 } else { bytes };
        if writer.refused_bytes > 0 {
            self.measure(writer)?;
            let mib = bytes.div_ceil(1 << 20);
            let text = format!("sled needs {mib} MiB free for its next write; free some space");
            return Err(io::Error::new(io::ErrorKind::StorageFull, text).into());
        }
        let database = self.current.database()?;
        database.write(changes, &|row| self.keep_for_snapshots(&database, row))?;
        drop(database);
        if let Some((copy, lacking)) = &writer.copy {
            copy.write(changes.iter().filter(|(row, _)| *row < lacking.first), &|_| Ok(()))?;
        }
        self.measure(writer)
    }

    fn snapshot(&self) -> Option<Box<dyn EngineRows>> {
        let view = View { database: self.current.database.clone(), old_values: Arc::default() };
        let mut snapshots = self.snapshots.lock();
        snapshots.retain(|snapshot| snapshot.strong_count() > 0);
        snapshots.push(Arc::downgrade(&view.old_values));
        Some(Box::new(view))
    }

    fn space(&self) -> EngineSpace {
        *self.space.lock()
    }

    fn collect_garbage(&self) -> Result<bool, StoreError> {
        let writer = &mut *self.writer.lock();
        if writer.copy.is_none() && !self.is_copy_due(writer)? {
            return Ok(false);
        }
        if !self.has_room(self.space_to_copy(writer)?)? {
            return self.drop_copy(writer).map(|()| false);
        }
        let (copy, mut lacking) = match writer.copy.take() {
            Some(unfinished) => unfinished,
            None => {
                let copy = Database::open(&self.next_directory(writer), self.cache_bytes)?;
                (copy, Span::from(Bytes::new()))
            }
        };
        let (rows, has_more) = self.current.database()?.read(&lacking, COPIED_ROWS_PER_STEP)?;
        copy.write(&rows, &|_| Ok(()))?;
        match rows.last().filter(|_| has_more) {
            Some((last, _)) => {
                lacking.skip_through(last.clone());
                writer.copy = Some((copy, lacking));
                self.measure(writer)?;
            }
            None => self.switch_to(copy, writer)?,
        }
        Ok(true)
    }

    fn flush(&self) -> Result<(), StoreError> {
        Ok(())
    }

    fn sync(&self) -> Result<(), StoreError> {
        self.current.database()?.sync()
    }

    fn wipe(&self) -> Result<(), StoreError> {
        let writer = &mut *self.writer.lock();
        let mut database = self.current.database.write();
        let directory = self.next_directory(writer);
        *writer = Writer { number: writer.number.saturating_add(1), ..Writer::default() };
        *database = None;
        empty_directory(&self.directory)?;
        *database = Some(Database::open(&directory, self.cache_bytes)?);
        drop(database);
        self.measure(writer)
    }

    fn close(&self) -> Result<(), StoreError> {
        self.drop_copy(&mut self.writer.lock())?;
        self.sync()?;
        *self.current.database.write() = None;
        Ok(())
    }
}
