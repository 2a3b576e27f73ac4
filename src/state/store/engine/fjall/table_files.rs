//! Keeps the writes of fjall's tables within the [`DiskBudget`].
//!
//! fjall syncs a table once it is complete, so the disk would get tens of megabytes at once. The thread
//! that writes a table therefore syncs it after each slice, through another descriptor. Nothing relies on
//! these syncs, and their errors are ignored: the kernel reports a failed writeback to every descriptor
//! that was open at the time, so fjall's own sync still fails.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::os::unix::fs::MetadataExt;
use std::panic::AssertUnwindSafe;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::SystemTime;

use fjall::compaction::filter::{
    CompactionFilter, CompactionFilterResult, Context, Factory, ItemAccessor, Verdict,
};
use parking_lot::Mutex;

use crate::store::disk_budget::{DiskBudget, Pacer};

/// The most tables that are kept open, which is up to 4 GiB.
const OPEN_FILES_MAX: usize = 64;
/// Only this many of the newest tables are expected to grow.
const GROWING_MAX: usize = 16;

/// The newest tables.
///
/// Freeing a file's pages and blocks can take a millisecond for each megabyte, and fjall deletes the tables
/// that a compaction has replaced under a lock that every read needs. If a file is open here, the
/// deletion is immediate, and closing the file does that work.
pub(super) struct TableFiles {
    pub budget: DiskBudget,
    open: Mutex<OpenTables>,
}

#[derive(Default)]
struct OpenTables {
    directory: PathBuf,
    /// When the directory had last changed as it was listed.
    listed: Option<SystemTime>,
    /// Each file with its length at the last sync, by its number.
    files: BTreeMap<u64, (Arc<File>, u64)>,
}

impl OpenTables {
    fn open_new(&mut self) {
        let changed = fs::metadata(&self.directory).and_then(|it| it.modified()).ok();
        if std::mem::replace(&mut self.listed, changed) == changed {
            return;
        }
        let entries = fs::read_dir(&self.directory).into_iter().flatten().flatten();
        let mut numbers: Vec<u64> =
            entries.filter_map(|it| it.file_name().to_str()?.parse().ok()).collect();
        numbers.sort_unstable();
        for number in numbers.into_iter().rev().take(GROWING_MAX) {
            if !self.files.contains_key(&number)
                && let Ok(file) = File::open(self.directory.join(number.to_string()))
            {
                self.files.insert(number, (Arc::new(file), 0));
            }
        }
        while self.files.len() > OPEN_FILES_MAX {
            self.files.pop_first();
        }
    }

    /// Returns the files that have grown by at least `bytes`, and counts them as synced.
    fn take_grown(&mut self, bytes: u64) -> Vec<Arc<File>> {
        self.open_new();
        let grown = self.files.values_mut().rev().take(GROWING_MAX).filter_map(|(file, synced)| {
            *synced = Some(file.metadata().ok()?.len()).filter(|it| *it >= *synced + bytes)?;
            Some(file.clone())
        });
        grown.collect()
    }
}

impl TableFiles {
    pub fn new(budget: DiskBudget) -> Arc<TableFiles> {
        Arc::new(TableFiles { budget, open: Mutex::default() })
    }

    /// Closes all files, and follows the tables in `directory` from now on.
    pub fn follow(&self, directory: PathBuf) {
        *self.open.lock() = OpenTables { directory, ..OpenTables::default() };
    }

    /// Frees the space of the tables that fjall has deleted.
    pub fn close_deleted(&self) {
        let is_deleted = |_: &u64, (file, _): &mut (Arc<File>, u64)| {
            file.metadata().is_ok_and(|it| it.nlink() == 0)
        };
        // The files are closed after the lock is released.
        let deleted: Vec<_> = self.open.lock().files.extract_if(.., is_deleted).collect();
        drop(deleted);
    }

    /// Returns a function that a writer of tables calls with the size of each row.
    pub fn syncer(self: &Arc<Self>) -> impl FnMut(u64) + Send + use<> {
        let (tables, mut unchecked_bytes) = (self.clone(), 0);
        move |bytes| {
            unchecked_bytes += bytes;
            if unchecked_bytes >= DiskBudget::SLICE_BYTES_MIN {
                unchecked_bytes = 0;
                // fjall buffers its writes, so a file lags behind its rows.
                let grown = tables.open.lock().take_grown(tables.budget.slice_bytes() / 2);
                grown.iter().for_each(|file| drop(file.sync_data()));
            }
        }
    }

    /// Returns compaction filters that keep every row. They are fjall's only hook into a compaction.
    pub fn filters(self: &Arc<Self>) -> Arc<dyn Factory> {
        Arc::new(PacingFilters(AssertUnwindSafe(self.clone())))
    }
}

struct PacingFilters(AssertUnwindSafe<Arc<TableFiles>>);

impl Factory for PacingFilters {
    fn name(&self) -> &str {
        "disk budget"
    }

    fn make_filter(&self, _: &Context) -> Box<dyn CompactionFilter> {
        let (mut sync, budget) = (self.0.syncer(), self.0.budget.clone());
        let mut pacer = Pacer::new(&budget);
        Box::new(OnRow(move |bytes| {
            sync(bytes);
            pacer.advance(bytes, || budget.engine_urgency());
        }))
    }
}

struct OnRow<F>(F);

impl<F: FnMut(u64) + Send> CompactionFilter for OnRow<F> {
    fn filter_item(&mut self, item: ItemAccessor<'_>, _: &Context) -> CompactionFilterResult {
        (self.0)((item.key().len() + item.value()?.len()) as u64);
        Ok(Verdict::Keep)
    }
}

#[test]
fn a_table_is_synced_as_it_grows_and_stays_open_until_it_is_deleted() {
    let (directory, tables) =
        (tempfile::tempdir().unwrap(), TableFiles::new(DiskBudget::default()));
    let path = directory.path().join("7");
    let file = File::create(&path).expect("creates");
    tables.follow(directory.path().into());
    let due = [60, 120, 120, 180, 240].map(|length| {
        file.set_len(length).expect("grows");
        tables.close_deleted();
        tables.open.lock().take_grown(100).len()
    });
    assert_eq!(due, [0, 1, 0, 0, 1]);
    fs::remove_file(path).expect("removes");
    tables.close_deleted();
    assert!(tables.open.lock().files.is_empty());
}
