//! Compacts the tables when tombstones make much of them useless.
//!
//! fjall compacts by the number and the size of its tables. Tombstones are small, so they can stay for
//! ever after a mass deletion: every scan passes over them, and the deleted rows keep their space. The
//! only remedy that fjall offers merges all tables, and holds up its other compactions meanwhile. So it
//! is used only on a store that takes seconds to merge, and the less often, the fewer the tombstones are.

use std::path::{Path, PathBuf};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};
use std::{fs, io};

use fjall::Keyspace;
use lsm_tree::AbstractTree;

use super::{Files, FjallEngine, TABLE_WAIT, classify};
use crate::store::engine::guard;
use crate::store::rows::StoreError;

/// Fewer tombstones delay a scan by at most a few milliseconds.
const TOMBSTONES_MIN: u64 = 10_000;
/// No compaction is worthwhile if it rewrites more than this many bytes for each useless one.
const REWRITTEN_PER_USELESS_MAX: u64 = 4;
/// A tombstone itself counts as this many useless bytes, because scans pass over it.
const TOMBSTONE_BYTES: u64 = 256;
/// The size of the deleted row is looked up for one in this many tombstones. A prime keeps a regular
/// pattern of rows from skewing the sample.
const SAMPLED_EVERY: u64 = 61;
/// A larger store would take so long to merge that writes would stall.
const TABLES_BYTES_MAX: u64 = 2 << 30;
/// The shortest pause after a compaction.
const PAUSE_MIN: Duration = Duration::from_secs(1);

/// The state of fjall's tables.
#[derive(Clone, Copy)]
struct Tables {
    tombstones: u64,
    /// The average size of the row that a tombstone hides.
    hidden_bytes: u64,
    bytes: u64,
}

#[derive(Default)]
pub(super) struct TombstoneCompactor {
    running: Option<(JoinHandle<Result<(), StoreError>>, Instant)>,
    /// When the last compaction ended, and how long it took.
    last: Option<(Instant, Duration)>,
    /// The tombstones that have been written since, and an estimate of all bytes that they hide.
    written: (u64, u64),
    /// The file that keeps `written` across restarts, and what it holds. Its loss only delays a compaction.
    saved: (PathBuf, (u64, u64)),
}

impl Tables {
    /// Returns whether to compact, `paused` after a compaction that `took` this long.
    fn are_due(self, paused: Duration, took: Duration, spare_bytes: u64) -> bool {
        let useless_bytes =
            self.tombstones.saturating_mul(self.hidden_bytes.saturating_add(TOMBSTONE_BYTES));
        let rewritten_per_useless = self.bytes.div_ceil(useless_bytes.max(1));
        self.tombstones >= TOMBSTONES_MIN
            && rewritten_per_useless <= REWRITTEN_PER_USELESS_MAX
            && self.bytes <= TABLES_BYTES_MAX
            && paused >= PAUSE_MIN.max(took * 2 * rewritten_per_useless as u32)
            // The old tables stay until the new ones are complete, and flushes go on meanwhile.
            && spare_bytes >= self.bytes + 4 * super::FREE_BYTES_MIN
    }
}

impl TombstoneCompactor {
    /// Continues with the estimate that is saved in the database's `directory`.
    pub fn open(directory: &Path) -> Self {
        let path = directory.join("tombstones");
        let written = postcard::from_bytes(&fs::read(&path).unwrap_or_default()).unwrap_or((0, 0));
        TombstoneCompactor { written, saved: (path, written), ..Self::default() }
    }

    /// Saves the estimate if it has changed. The next call repeats a write that has failed.
    pub fn save(&mut self) {
        let (path, saved) = &mut self.saved;
        if *saved != self.written
            && postcard::to_stdvec(&self.written).is_ok_and(|bytes| fs::write(path, bytes).is_ok())
        {
            *saved = self.written;
        }
    }

    /// Counts a tombstone that is about to be written.
    pub fn note_tombstone(&mut self, rows: &Keyspace, key: &[u8]) -> fjall::Result<()> {
        let (tombstones, hidden_bytes) = &mut self.written;
        *tombstones = tombstones.saturating_add(1);
        if tombstones.is_multiple_of(SAMPLED_EVERY) {
            let row_bytes = u64::from(rows.size_of(key)?.unwrap_or(0));
            *hidden_bytes = hidden_bytes.saturating_add(SAMPLED_EVERY * row_bytes);
        }
        Ok(())
    }

    pub fn is_running(&self) -> bool {
        self.running.is_some()
    }

    /// Begins a compaction in the background if one is due. Returns whether one has ended.
    pub fn poll(&mut self, files: &Files, spare_bytes: u64) -> Result<bool, StoreError> {
        if let Some((thread, _)) = &self.running {
            return if thread.is_finished() { self.finish().map(|()| true) } else { Ok(false) };
        }
        self.save();
        let tree = &files.rows.tree;
        let tombstones = tree.tombstone_count();
        // Tombstones that the estimate lacks count as hiding nothing.
        let hidden_bytes = self.written.1 / self.written.0.max(tombstones).max(1);
        let (paused, took) =
            self.last.map_or((Duration::MAX, Duration::ZERO), |it| (it.0.elapsed(), it.1));
        if (Tables { tombstones, hidden_bytes, bytes: tree.disk_space() }).are_due(
            paused,
            took,
            spare_bytes,
        ) {
            let files = files.clone();
            let run = move || guard::guarded("fjall", || compact(&files).map_err(classify));
            let thread = thread::Builder::new().name("tombstones".to_owned()).spawn(run)?;
            (self.running, self.written) = (Some((thread, Instant::now())), (0, 0));
        }
        Ok(false)
    }

    /// Waits for the compaction that is running, if any.
    pub fn finish(&mut self) -> Result<(), StoreError> {
        let Some((thread, began)) = self.running.take() else { return Ok(()) };
        let result = thread.join().map_err(|_| io::Error::other("a compaction has panicked"))?;
        self.last = Some((Instant::now(), began.elapsed()));
        match result {
            // The tables are unchanged, and the compaction is optional.
            Err(StoreError::Io(error)) if crate::store::small_file::is_full_disk(&error) => Ok(()),
            result => result,
        }
    }
}

fn compact(Files { rows, database }: &Files) -> fjall::Result<()> {
    // fjall drops only the versions that were obsolete when it last began a write buffer.
    FjallEngine::request_compactions(rows)?;
    while rows.sealed_memtable_count() > 0 {
        // This fails if the thread that writes the table has failed.
        database.persist(fjall::PersistMode::Buffer)?;
        thread::sleep(TABLE_WAIT);
    }
    rows.major_compact()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_pause_grows_as_tombstones_get_rarer() {
        let is_due = |tombstones, bytes, paused_s, spare_bytes| {
            let tables = Tables { tombstones, hidden_bytes: 2000, bytes };
            tables.are_due(Duration::from_secs(paused_s), Duration::from_secs(2), spare_bytes)
        };
        let plenty = u64::MAX;
        assert!(is_due(500_000, 1 << 30, 4, plenty) && !is_due(500_000, 1 << 30, 3, plenty));
        assert!(is_due(150_000, 1 << 30, 16, plenty) && !is_due(150_000, 1 << 30, 15, plenty));
        assert!(!is_due(100_000, 1 << 30, 9999, plenty), "too rare");
        assert!(!is_due(500_000, 3 << 30, 9999, plenty), "too large");
        assert!(!is_due(500_000, 1 << 30, 9999, 1 << 30), "no room for a copy");
    }
}
