//! One sled database, with a digest that proves that its rows are those of a whole batch.
//!
//! sled writes no large batch atomically, and may recover outdated pages from a damaged file. So each
//! batch ends with the sum of the hashes of all rows, and opening the database computes that again.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use bytes::Bytes;
use parking_lot::Mutex;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use super::traps::{self, Traps};
use crate::disk::{Disk, RealDisk};
use crate::store::change::Change;
use crate::store::engine::guard;
use crate::store::engine::span::Span;
use crate::store::rows::StoreError;

pub(super) const SEGMENT_BYTES: u64 = 2 << 20;
/// sled deadlocks if the writes of seven segments are queued (spacejam/sled#1269). A small change can
/// rewrite a large page, so the time bounds those writes, and not the size of the changes.
const FLUSH_EVERY: Duration = Duration::from_millis(3);
/// sled's pages take this many times what its cache counts.
const CACHE_FACTOR: u64 = 4;
/// sled's threads keep the lock of a dropped database for a moment.
const LOCK_TIMEOUT: Duration = Duration::from_secs(2);
/// What sled stores for a row beside its bytes, on average.
const ROW_OVERHEAD_BYTES: u64 = 8;
/// One read returns about this much at most.
const READ_BYTES_MAX: usize = 1 << 20;
/// The name of the digest's tree, and its key there.
const DIGEST: &[u8] = b"digest";

#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Totals {
    digest: u64,
    pub rows_bytes: u64,
}

impl Totals {
    /// Counts a row `times` more, which is 1 or -1.
    fn count(&mut self, row: &[u8], value: &[u8], times: i64) {
        let hash = xxh3_64_with_seed(value, xxh3_64(row)).cast_signed();
        let bytes = (row.len() + value.len()) as u64 + ROW_OVERHEAD_BYTES;
        self.digest = self.digest.wrapping_add_signed(hash.wrapping_mul(times));
        self.rows_bytes = self.rows_bytes.wrapping_add_signed(bytes.cast_signed() * times);
    }
}

pub(super) struct Database {
    pub directory: PathBuf,
    /// The rows and the digest. They are `None` only while the database is dropped.
    trees: Option<(sled::Db, sled::Tree)>,
    /// sled's flush does not sync. This descriptor is older than all writes, so it gets their errors.
    file: File,
    /// It is `None` during a batch, and for ever after a failed one.
    totals: Mutex<Option<Totals>>,
    /// They are stored in the digest's tree.
    traps: Traps,
}

fn guarded<T>(call: impl FnOnce() -> sled::Result<T>) -> Result<T, StoreError> {
    guard::guarded("sled", || {
        call().map_err(|error| match error {
            sled::Error::Io(error) if is_locked(&error) => StoreError::Io(error),
            sled::Error::Io(error) => guard::io_failed("sled", error),
            error => StoreError::Damaged(format!("sled: {error}")),
        })
    })
}

fn is_locked(error: &std::io::Error) -> bool {
    error.to_string().starts_with("could not acquire lock")
}

impl Database {
    /// Opens or creates the database, and verifies all its rows.
    pub fn open(directory: &Path, cache_bytes: u64) -> Result<Database, StoreError> {
        RealDisk.create_directory(directory)?;
        let file = File::options().create(true).append(true).open(directory.join("db"))?;
        let config = sled::Config::new()
            .path(directory)
            .segment_size(SEGMENT_BYTES as usize)
            .cache_capacity(cache_bytes / CACHE_FACTOR)
            .flush_every_ms(None);
        let open = || config.open().and_then(|db| db.open_tree(DIGEST).map(|digest| (db, digest)));
        let deadline = Instant::now() + LOCK_TIMEOUT;
        let trees = loop {
            match guarded(open) {
                Err(StoreError::Io(error)) if is_locked(&error) && Instant::now() < deadline => {
                    std::thread::sleep(Duration::from_millis(5));
                }
                opened => break Some(opened?),
            }
        };
        let database = Database {
            directory: directory.into(),
            trees,
            file,
            totals: None.into(),
            traps: Traps::none(),
        };
        *database.totals.lock() = Some(database.verify()?);
        Ok(database)
    }

    fn trees(&self) -> &(sled::Db, sled::Tree) {
        self.trees.as_ref().expect("the database has not been dropped")
    }

    fn verify(&self) -> Result<Totals, StoreError> {
        let ((rows, digest), mut totals) = (self.trees(), Totals::default());
        let stored = guarded(|| {
            self.traps.load(digest)?;
            for found in rows.iter() {
                let (row, value) = found?;
                totals.count(&row, &value, 1);
                self.traps.note(&row, rows, digest)?;
            }
            digest.get(DIGEST)
        })?;
        match stored.as_deref().unwrap_or(&[0; 8]) == totals.digest.to_le_bytes() {
            true => Ok(totals),
            false => Err(StoreError::Damaged("sled's rows do not match their digest".into())),
        }
    }

    pub fn totals(&self) -> Result<Totals, StoreError> {
        self.totals.lock().ok_or_else(|| StoreError::Engine("a write to sled has failed".into()))
    }

    pub fn get(&self, row: &[u8]) -> Result<Option<Bytes>, StoreError> {
        Ok(guarded(|| self.trees().0.get(row))?.map(Bytes::from_owner))
    }

    /// Returns the first rows of a span that is not empty, and whether it may have more.
    pub fn read(&self, span: &Span, rows_max: usize) -> Result<(Vec<Change>, bool), StoreError> {
        if !span.reverse {
            return self.iterate(span, rows_max);
        }
        let highest = |span: &Span| guarded(|| traps::highest(&self.trees().1, span));
        self.traps.read(span, rows_max, &|span, most| self.iterate(span, most), &highest)
    }

    fn iterate(&self, span: &Span, rows_max: usize) -> Result<(Vec<Change>, bool), StoreError> {
        guarded(|| {
            let mut found = self.trees().0.range::<&[u8], _>(span.bounds());
            let (mut rows, mut bytes) = (Vec::new(), 0);
            while rows.len() < rows_max && bytes < READ_BYTES_MAX {
                let next = if span.reverse { found.next_back() } else { found.next() };
                let Some((row, value)) = next.transpose()? else { return Ok((rows, false)) };
                bytes += row.len() + value.len();
                rows.push((Bytes::copy_from_slice(&row), Some(Bytes::from_owner(value))));
            }
            Ok((rows, true))
        })
    }

    /// Writes a batch to the operating system, and calls `before` ahead of each change. A failure
    /// leaves a part of the batch, so it never passes for a full disk, after which a caller would go on.
    pub fn write<'a>(
        &self,
        changes: impl IntoIterator<Item = &'a Change>,
        before: &dyn Fn(&Bytes) -> Result<(), StoreError>,
    ) -> Result<(), StoreError> {
        let ((rows, digest), mut totals) = (self.trees(), self.totals()?);
        *self.totals.lock() = None;
        let mut flushed_at = Instant::now();
        let written = changes.into_iter().try_for_each(|(row, value)| {
            before(row)?;
            let old = guarded(|| match value {
                Some(value) => {
                    self.traps.note(row, rows, digest).and_then(|()| rows.insert(row, &value[..]))
                }
                None => rows.remove(row),
            })?;
            old.iter().for_each(|old| totals.count(row, old, -1));
            value.iter().for_each(|value| totals.count(row, value, 1));
            if flushed_at.elapsed() >= FLUSH_EVERY {
                guarded(|| rows.flush())?;
                flushed_at = Instant::now();
            }
            Ok(())
        });
        let seal =
            || digest.insert(DIGEST, &totals.digest.to_le_bytes()).and_then(|_| rows.flush());
        written.and_then(|()| guarded(seal)).map_err(|error| match error {
            StoreError::Io(error) => StoreError::Engine(format!("sled cannot write: {error}")),
            other => other,
        })?;
        *self.totals.lock() = Some(totals);
        Ok(())
    }

    /// Syncs the files. sled keeps each large page in a file of its own, which it may remove meanwhile.
    pub fn sync(&self) -> Result<(), StoreError> {
        let pages = self.directory.join("blobs");
        for entry in fs::read_dir(&pages)? {
            match File::open(entry?.path()) {
                Err(error) if error.kind() == std::io::ErrorKind::NotFound => {}
                file => file?.sync_all()?,
            }
        }
        self.file.sync_all().map_err(|error| guard::io_failed("sled", error))?;
        Ok([&pages, &self.directory].iter().try_for_each(|it| RealDisk.sync_directory(it))?)
    }
}

impl Drop for Database {
    fn drop(&mut self) {
        // sled panics if its last sync fails. The next start verifies whatever it has left.
        let _ = guarded(|| {
            self.trees = None;
            Ok(())
        });
    }
}
