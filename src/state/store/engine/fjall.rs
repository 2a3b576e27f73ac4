//! The engine adapter for fjall 3.
//!
//! fjall is an LSM tree: batches go to its journal and write buffer, and from there to sorted
//! tables that are compacted in the background. The journal is never replayed (see [`opening`]), so
//! [`Engine::flush`] writes the buffer to a table.
//!
//! After a power failure fjall holds a prefix of the batches, or fails to open. It syncs a table
//! before the manifest names it, and replaces the manifest atomically. An ingestion first writes all
//! earlier batches to a table.

mod long_keys;
mod opening;
mod snapshot;
mod table_files;
mod tombstones;

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, AtomicU64, Ordering};
use std::thread;
use std::time::Duration;

use bytes::Bytes;
use fjall::compaction::Leveled;
use fjall::config::PartitioningPolicy;
use fjall::{Database, Keyspace, KeyspaceCreateOptions, PersistMode};
use lsm_tree::AbstractTree;
use parking_lot::{Mutex, RwLock};
use rustix::fs::statvfs;

use self::long_keys::{PLAIN_BYTES, is_long, join, stored};
use self::snapshot::Snapshot;
use self::table_files::TableFiles;
use self::tombstones::TombstoneCompactor;
use super::guard;
use super::{Engine, EngineRows, Ingest, delete_directory, sync_tree};
use crate::store::change::{Change, change_bytes};
use crate::store::disk_budget::DiskBudget;
use crate::store::rows::StoreError;

/// A fjall database with a single keyspace that holds the rows.
pub struct FjallEngine {
    directory: PathBuf,
    cache_capacity_bytes: u64,
    /// The open database. It is `None` after the engine is closed, or if reopening it after a wipe
    /// failed.
    files: RwLock<Option<Files>>,
    /// The number of compaction rounds that `reclaim_space` may still trigger to free disk space.
    reclaim_rounds: AtomicU8,
    /// The memory for the write buffers, if it is below fjall's own limit.
    write_buffers_bytes: Option<u64>,
    /// The size of the batches since the adapter last began a new write buffer.
    buffered_bytes: AtomicU64,
    /// The number of batches and ingestions that have begun.
    writes: Arc<AtomicU64>,
    compactor: Mutex<TombstoneCompactor>,
    tables: Arc<TableFiles>,
}

#[derive(Clone)]
struct Files {
    // This field is declared first so that it is dropped first, because dropping `database` waits
    // until its keyspaces are unused.
    rows: Keyspace,
    database: Database,
}

/// The number of fjall's flush and compaction threads. One of them only flushes, and it busy-loops
/// while all the others are compacting, so there must be more threads than concurrent compactions.
/// With a single thread, fjall can deadlock.
const WORKERS: usize = 6;

/// A key that is never used for a row, so removing it has no effect.
const UNUSED_KEY: &[u8] = &[u8::MAX; 5];
/// The number of level-0 tables that triggers a compaction. A higher value means less compaction
/// work, but more tables per read.
const L0_COMPACTION_TRIGGER: u8 = 8;
/// With this many level-0 tables, compaction is falling behind.
const L0_BACKLOG: usize = 12;
/// With this many level-0 tables, bulk ingestion waits a bounded time for compaction. For ordinary
/// write batches, fjall has its own write stall.
const L0_STALL_TRIGGER: usize = 24;
/// The size of fjall's journal at which its write buffer is forcibly flushed. A new journal file is
/// preallocated at half this size. Without the limit, the journal would grow without bound when
/// write batches alternate with bulk ingestions.
const JOURNAL_BYTES_MAX: u64 = 128 << 20;
/// The number of compaction rounds needed to free disk space after a bulk ingestion. Each round
/// deletes the files that the previous round replaced.
const RECLAIM_ROUNDS: u8 = 2;
/// The disk is considered full below this much free space, which is about what writing a table
/// needs.
const FREE_BYTES_MIN: u64 = 128 << 20;
/// The approximate memory overhead per row in a write buffer.
const BUFFERED_ROW_BYTES: usize = 100;
const TABLE_WAIT: Duration = Duration::from_millis(1);
const COMPACTION_WAIT: Duration = Duration::from_millis(10);
const COMPACTION_WAITS_MAX: usize = 1000;

impl FjallEngine {
    /// The number of file descriptors that fjall may keep open, in addition to clients and peers.
    pub const OPEN_FILES_MAX: usize = 256;

    /// Opens or creates the database in `directory`.
    pub fn open(directory: PathBuf, cache_capacity_bytes: u64) -> Result<Self, StoreError> {
        FjallEngine::open_within(directory, cache_capacity_bytes, DiskBudget::default())
    }

    /// Like [`FjallEngine::open`], for a node with this budget.
    pub(super) fn open_within(
        directory: PathBuf,
        cache_capacity_bytes: u64,
        budget: DiskBudget,
    ) -> Result<Self, StoreError> {
        let engine = FjallEngine {
            directory,
            cache_capacity_bytes,
            files: RwLock::new(None),
            reclaim_rounds: AtomicU8::new(0),
            write_buffers_bytes: None,
            buffered_bytes: AtomicU64::new(0),
            writes: Arc::default(),
            compactor: Mutex::default(),
            tables: TableFiles::new(budget),
        };
        *engine.files.write() = Some(engine.open_files()?);
        Ok(engine)
    }

    /// Limits the memory of the write buffers. fjall's own setting is fixed when the database is
    /// created, so the adapter enforces this one.
    pub(super) fn with_write_buffers(mut self, write_buffers_bytes: Option<u64>) -> Self {
        self.write_buffers_bytes = write_buffers_bytes;
        self
    }

    /// Counts `bytes` toward the write buffer. At half the limit, it waits a bounded time until
    /// the previous buffer is written, and then begins a new one.
    fn limit_write_buffers(&self, files: &Files, bytes: u64) -> fjall::Result<()> {
        let Some(bytes_max) = self.write_buffers_bytes else { return Ok(()) };
        if self.buffered_bytes.fetch_add(bytes, Ordering::Relaxed) + bytes < bytes_max / 2 {
            return Ok(());
        }
        let waits = |_: &usize| files.rows.sealed_memtable_count() > 0;
        (0..COMPACTION_WAITS_MAX).take_while(waits).for_each(|_| thread::sleep(COMPACTION_WAIT));
        self.begin_write_buffer(files)
    }

    /// Begins a new write buffer. fjall writes the previous one to a table in the background.
    fn begin_write_buffer(&self, Files { rows, database }: &Files) -> fjall::Result<()> {
        self.buffered_bytes.store(0, Ordering::Relaxed);
        // fjall halts writes at 30 level-0 tables, and only a flush starts a compaction. If small
        // buffers reached that number during one long compaction, the halt would never end.
        while rows.l0_table_count() >= L0_STALL_TRIGGER && database.active_compactions() > 0 {
            thread::sleep(COMPACTION_WAIT);
        }
        rows.rotate_memtable().map(drop)
    }

    fn open_files(&self) -> Result<Files, StoreError> {
        fs::create_dir_all(&self.directory)?;
        opening::prepare(&self.directory)?;
        *self.compactor.lock() = TombstoneCompactor::open(&self.directory);
        self.guarded(|| {
            let filters = self.tables.filters();
            let database = Database::builder(&self.directory)
                .with_compaction_filter_factories(Arc::new(move |_| Some(filters.clone())))
                .cache_size(self.cache_capacity_bytes)
                .max_cached_files(Some(FjallEngine::OPEN_FILES_MAX))
                .worker_threads(WORKERS)
                .open()?;
            let rows = database.keyspace("rows", table_options)?;
            self.tables.follow(rows.path().join("tables"));
            // fjall does not sync the names of the directories that it has just created.
            for parent in ["keyspaces", ".."] {
                File::open(self.directory.join(parent))?.sync_all()?;
            }
            Ok(Files { rows, database })
        })
    }

    /// Returns clones of fjall's database and keyspace handles, so that no lock is held while scan
    /// callbacks run.
    fn files(&self) -> Result<Files, StoreError> {
        self.files.read().clone().ok_or_else(|| StoreError::Engine("fjall is closed".into()))
    }

    /// Triggers compactions and the deletion of obsolete files by forcing a flush of fjall's write
    /// buffer, which schedules one compaction per worker. A bulk ingestion alone is not enough: it
    /// leaves the journal and replaced tables on disk, and schedules only one compaction, which
    /// does nothing if another compaction is using the same tables.
    fn request_compactions(rows: &Keyspace) -> fjall::Result<()> {
        rows.remove(UNUSED_KEY)?;
        rows.rotate_memtable().map(drop)
    }

    /// Tells the budget how far compaction has fallen behind. Its pauses end before writes stall.
    fn publish_urgency(&self, rows: &Keyspace) {
        let trigger = f64::from(L0_COMPACTION_TRIGGER);
        self.tables.budget.set_engine_urgency(rows.l0_table_count() as f64 / trigger - 1.0);
    }

    fn drop_files(&self) -> Result<(), StoreError> {
        // Closing waits for the compactions.
        self.tables.budget.set_engine_urgency(1.0);
        let files = self.files.write().take();
        let compacted = self.compactor.lock().finish();
        self.guarded(|| {
            drop(files);
            Ok(())
        })?;
        compacted
    }

    /// Runs a call into fjall, classifies its errors and reports panics as corruption.
    fn guarded<T>(&self, call: impl FnOnce() -> fjall::Result<T>) -> Result<T, StoreError> {
        guard::guarded("fjall", || {
            call().map_err(|error| match error {
                fjall::Error::Poisoned if is_full(&self.directory) => StoreError::Engine(
                    "a background thread of fjall failed because the disk is full; free disk space"
                        .into(),
                ),
                error => classify(error),
            })
        })
    }
}

fn classify(error: fjall::Error) -> StoreError {
    match error {
        fjall::Error::Io(error) | fjall::Error::Storage(fjall::LsmError::Io(error)) => {
            guard::io_failed("fjall", error)
        }
        fjall::Error::Poisoned => StoreError::Damaged("a background thread of fjall failed".into()),
        fjall::Error::KeyspaceDeleted | fjall::Error::Locked => {
            StoreError::Engine(format!("fjall: {error}"))
        }
        error => StoreError::Damaged(format!("fjall: {error}")),
    }
}

/// Returns the options of a new database. fjall stores them, and ignores later changes.
fn table_options() -> KeyspaceCreateOptions {
    let strategy = Leveled::default().with_l0_threshold(L0_COMPACTION_TRIGGER);
    // A table's whole filter or index has hundreds of KiB, which a read must load if the block
    // cache lacks it. A partition has 4 KiB, and only the list of partitions stays in memory.
    KeyspaceCreateOptions::default()
        .compaction_strategy(Arc::new(strategy))
        .filter_block_partitioning_policy(PartitioningPolicy::all(true))
        .index_block_partitioning_policy(PartitioningPolicy::all(true))
}

/// Returns whether the disk is nearly full, which may be why one of fjall's background threads
/// failed. A disk with a little free space also counts as full, because the failed thread's partial
/// output has already been deleted.
fn is_full(directory: &Path) -> bool {
    statvfs(directory).is_ok_and(|stat| stat.f_bavail * stat.f_frsize < FREE_BYTES_MIN)
}

/// Returns the approximate size of a change in a write buffer.
fn buffered_bytes(change: &Change) -> u64 {
    (change_bytes(change) + BUFFERED_ROW_BYTES) as u64
}

/// The thread of a compaction would keep the files locked.
impl Drop for FjallEngine {
    fn drop(&mut self) {
        drop(self.compactor.get_mut().finish());
    }
}

impl Ingest for FjallEngine {
    fn row_bytes_max(&self) -> usize {
        PLAIN_BYTES
    }

    fn ingest(&self, changes: &mut dyn Iterator<Item = Change>) -> Result<(), StoreError> {
        let Files { rows, database } = self.files()?;
        self.guarded(|| {
            let mut ingestion = rows.start_ingestion()?;
            let mut sync = self.tables.syncer();
            for (row, value) in changes.inspect(|change| sync(change_bytes(change) as u64)) {
                match value {
                    Some(value) => ingestion.write(&row[..], &value[..])?,
                    None => {
                        self.compactor.lock().note_tombstone(&rows, &row)?;
                        ingestion.write_tombstone(&row[..])?;
                    }
                }
            }
            self.writes.fetch_add(1, Ordering::SeqCst);
            ingestion.finish()?;
            self.publish_urgency(&rows);
            self.reclaim_rounds.store(RECLAIM_ROUNDS, Ordering::Relaxed);
            let journal_grows = database.journal_disk_space()? > JOURNAL_BYTES_MAX;
            if journal_grows || rows.l0_table_count() >= L0_BACKLOG {
                FjallEngine::request_compactions(&rows)?;
            }
            let waits = |_: &usize| rows.l0_table_count() >= L0_STALL_TRIGGER;
            (0..COMPACTION_WAITS_MAX)
                .take_while(waits)
                .for_each(|_| thread::sleep(COMPACTION_WAIT));
            Ok(())
        })
    }
}

impl EngineRows for FjallEngine {
    fn get(&self, row: &[u8]) -> Result<Option<Bytes>, StoreError> {
        let guard = self.files.read();
        let files = guard.as_ref().ok_or_else(|| StoreError::Engine("fjall is closed".into()))?;
        long_keys::get(row, |key| self.guarded(|| files.rows.get(key)))
    }

    fn scan(
        &self,
        first: &[u8],
        end: Option<&[u8]>,
        reverse: bool,
        visit: &mut dyn FnMut(&[u8], Bytes) -> bool,
    ) -> Result<(), StoreError> {
        Snapshot::take(&self.files()?, &self.writes)?.scan(first, end, reverse, visit)
    }
}

impl Engine for FjallEngine {
    fn apply(&self, changes: &[Change]) -> Result<(), StoreError> {
        let files = self.files()?;
        let Files { rows, database } = &files;
        self.guarded(|| {
            let mut batch = database.batch();
            for (row, value) in changes {
                let (key, rest) = stored(row);
                match value {
                    Some(value) if is_long(&key) => batch.insert(rows, &key[..], join(rest, value)),
                    Some(value) => batch.insert(rows, &key[..], &value[..]),
                    None => {
                        self.compactor.lock().note_tombstone(rows, &key)?;
                        batch.remove(rows, &key[..]);
                    }
                }
            }
            self.writes.fetch_add(1, Ordering::SeqCst);
            batch.commit()?;
            self.limit_write_buffers(&files, changes.iter().map(buffered_bytes).sum())
        })
    }

    fn snapshot(&self) -> Option<Box<dyn EngineRows>> {
        // After an error, the caller reads the engine itself and meets that error again.
        Some(Box::new(Snapshot::take(&self.files().ok()?, &self.writes).ok()?))
    }

    /// This includes the blocks of deleted tables, which fjall evicts only from a full cache.
    fn cached_bytes(&self) -> Option<u64> {
        Some(self.files().ok()?.database.cache_size())
    }

    fn deleted_rows(&self) -> u64 {
        let Ok(files) = self.files() else { return 0 };
        let tree = &files.rows.tree;
        // The write buffer does not count its tombstones, so all its rows are taken for such.
        let count = || Ok(tree.tombstone_count() + tree.active_memtable().len() as u64);
        self.guarded(count).unwrap_or(u64::MAX)
    }

    fn reclaim_space(&self) -> Result<bool, StoreError> {
        let left = self.reclaim_rounds.load(Ordering::Relaxed);
        if left == 0 {
            return Ok(true);
        }
        let Files { rows, database } = self.files()?;
        // Tables that a running compaction replaces can be deleted only after it ends.
        if database.active_compactions() > 0 || self.compactor.lock().is_running() {
            return Ok(false);
        }
        self.reclaim_rounds.store(left - 1, Ordering::Relaxed);
        self.guarded(|| FjallEngine::request_compactions(&rows))?;
        Ok(true)
    }

    fn compact_tombstones(&self, spare_bytes: u64) -> Result<(), StoreError> {
        if self.compactor.lock().poll(&self.files()?, spare_bytes)? {
            self.reclaim_rounds.store(RECLAIM_ROUNDS, Ordering::Relaxed);
        }
        Ok(())
    }

    fn check(&self) -> Result<(), StoreError> {
        self.tables.close_deleted();
        let Some(files) = &*self.files.read() else { return Ok(()) };
        self.publish_urgency(&files.rows);
        // Use `persist` as a health check. It is the only fjall call that reports a failed
        // background thread without changing any data.
        self.guarded(|| files.database.persist(PersistMode::Buffer))
    }

    fn ingest(&self) -> Option<&dyn Ingest> {
        Some(self)
    }

    fn flush(&self) -> Result<(), StoreError> {
        let files = self.files()?;
        self.guarded(|| {
            self.begin_write_buffer(&files)?;
            while files.rows.sealed_memtable_count() > 0 {
                // This fails if the thread that writes the table has failed.
                files.database.persist(PersistMode::Buffer)?;
                thread::sleep(TABLE_WAIT);
            }
            Ok(())
        })
    }

    /// fjall syncs each table and manifest that it writes.
    fn sync(&self) -> Result<(), StoreError> {
        self.flush()
    }

    fn wipe(&self) -> Result<(), StoreError> {
        self.drop_files()?;
        delete_directory(&self.directory)?;
        *self.files.write() = Some(self.open_files()?);
        Ok(())
    }

    fn close(&self) -> Result<(), StoreError> {
        self.sync()?;
        self.drop_files()?;
        self.compactor.lock().save();
        Ok(sync_tree(&self.directory)?)
    }
}

#[cfg(test)]
mod tests;
