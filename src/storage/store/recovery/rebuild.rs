//! Rebuilds the store incrementally from the rows of a snapshot.
//!
//! A rebuild first sets an in-progress flag in the file `store.trust`, which is kept outside of the
//! storage engine, and clears the flag last. If the process is killed in between, the next start
//! wipes the engine and rebuilds it, so a partial state is never used. A rebuild that is stopped
//! gracefully saves its progress, and the next rebuild from the same snapshot resumes there.

use std::sync::atomic::Ordering;

use bytes::Bytes;

use crate::store::change::Change;
use crate::store::control_file::{ControlState, REBUILD_MARK, RebuildProgress};
use crate::store::disk_budget::DiskBudget;
use crate::store::engine::checksum::{add_checksum, verify_checksum};
use crate::store::engine::choice::EngineChoice;
use crate::store::engine::{Engine, write_batch};
use crate::store::flush::index_change;
use crate::store::flush::state::Flusher;
use crate::store::rows::StoreError;
use crate::store::shared::{Shared, Store};
use crate::store::size_sample::SampleUpdate;
use crate::store::small_file::SmallFile;

/// The size limit of one write to the engine. Each write ends a table, and a start opens them all.
const BATCH_BYTES: usize = 32 << 20;
/// The same for an engine without tables, which asks for several times that much free space.
const SMALL_BATCH_BYTES: usize = 1 << 20;

/// Reopens the storage engine to resume a rebuild, if the file `store.trust` records that one was
/// stopped gracefully. The saved progress is then cleared from the file, so that the rebuild starts
/// over if the process is killed.
#[allow(clippy::type_complexity)]
pub(super) fn reopen(
    choice: &EngineChoice,
    budget: &DiskBudget,
    control_file: &dyn SmallFile,
    found: &ControlState,
    running: &ControlState,
) -> Result<Option<((Box<dyn Engine>, ControlState), RebuildProgress)>, StoreError> {
    let stopped = found.clean_stop && found.mark == REBUILD_MARK && found.engine == running.engine;
    let Some(partial) = found.rebuild_progress.clone().filter(|_| stopped) else { return Ok(None) };
    let control =
        ControlState { mark: REBUILD_MARK.to_owned(), synced_index: 0, ..running.clone() };
    control.write(control_file)?;
    // Ignore the error: the caller falls back to an empty engine.
    let Ok(engine) = choice.open(budget) else { return Ok(None) };
    let last = engine.get(&partial.last).ok().flatten();
    let is_intact =
        last.is_some_and(|checksummed| verify_checksum(&partial.last, &checksummed).is_ok());
    Ok(is_intact.then_some(((engine, control), partial)))
}

/// A rebuild in progress, which replaces the store's contents with a snapshot. Reads fail with
/// [`StoreError::Replaced`] until it finishes. If it is dropped early, the store stays unreadable
/// until another rebuild finishes or the store is reopened.
pub struct Rebuild {
    store: Store,
    /// The buffered rows and values, one after the other, and their lengths.
    batch: Vec<u8>,
    lengths: Vec<[usize; 2]>,
    /// The new members of the size sample. They are written last, so that all batches ascend.
    sampled: Vec<SampleUpdate>,
    rows: u64,
    last: Option<Bytes>,
    /// Identifies the snapshot that the rows come from. Empty if the rebuild cannot be resumed.
    source: Vec<u8>,
}

impl Store {
    /// Discards all data in the store and starts a rebuild. Existing point-in-time views become
    /// invalid.
    pub fn rebuild(&self) -> Result<Rebuild, StoreError> {
        let shared: &Shared = &self.shared;
        shared.rebuild_progress.lock().take();
        let open = shared.entry_open.load(Ordering::Acquire);
        assert!(!open, "a rebuild started while an entry is being applied");
        shared.flush_waiters.fetch_add(1, Ordering::Relaxed);
        let mut flusher = shared.flusher.lock();
        shared.flush_waiters.fetch_sub(1, Ordering::Relaxed);
        shared.update_control_file(|control| {
            control.mark = REBUILD_MARK.into();
            control.synced_index = 0;
        })?;
        {
            let mut memtables = shared.memtables.write();
            memtables.ready = false;
            memtables.clear();
            shared.unflushed.releasing.store(0, Ordering::Relaxed);
            shared.clear_cache();
        }
        *shared.id_index.lock() = Default::default();
        *flusher = Flusher::default();
        shared.engine.wipe()?;
        flusher.publish_size(shared)?;
        Ok(Rebuild::new(self))
    }

    /// Like [`Store::rebuild`], but resumable. `source` identifies the snapshot, and the same
    /// `source` must always mean the same rows. If an earlier rebuild from that snapshot was
    /// stopped, the caller continues with the row after [`Rebuild::last`].
    pub fn rebuild_from(&self, source: &[u8]) -> Result<Rebuild, StoreError> {
        let partial =
            self.shared.rebuild_progress.lock().take().filter(|partial| partial.source == source);
        let source = source.to_vec();
        match partial {
            Some(RebuildProgress { last, .. }) => {
                Ok(Rebuild { last: Some(last.into()), source, ..Rebuild::new(self) })
            }
            None => Ok(Rebuild { source, ..self.rebuild()? }),
        }
    }

    /// Replaces the store's contents with `rows`, which must be in ascending key order. `applied`
    /// is the log index that the rows reflect.
    pub fn reset_to_rows(
        &self,
        applied: u64,
        rows: impl IntoIterator<Item = Result<(Bytes, Bytes), StoreError>>,
    ) -> Result<(), StoreError> {
        let mut rebuild = self.rebuild()?;
        for row in rows {
            let (row, value) = row?;
            rebuild.push(row, &value)?;
        }
        rebuild.finish(applied)
    }
}

impl Rebuild {
    fn new(store: &Store) -> Rebuild {
        let (batch, sampled, source) = Default::default();
        Rebuild {
            store: store.clone(),
            batch,
            lengths: Vec::new(),
            sampled,
            rows: 0,
            last: None,
            source,
        }
    }

    /// Adds the snapshot's next row. Returns a corruption error if the row is out of order, or if
    /// its key is reserved for the store's internal rows.
    pub fn push(&mut self, row: Bytes, value: &[u8]) -> Result<(), StoreError> {
        if self.last.as_ref().is_some_and(|last| *last >= row) {
            return Err(StoreError::Damaged("the snapshot's rows are not sorted".into()));
        }
        if row[..] >= crate::store::local_rows::LOCAL_FIRST[..] {
            return Err(StoreError::Damaged("the snapshot contains an internal row".into()));
        }
        self.last = Some(row.clone());
        let checksummed = add_checksum(&row, value);
        self.lengths.push([row.len(), checksummed.len()]);
        self.batch.extend_from_slice(&row);
        self.batch.extend_from_slice(&checksummed);
        let change = (row, Some(checksummed));
        self.sampled.extend(SampleUpdate::of(&change).filter(SampleUpdate::adds));
        self.rows += 1;
        let bytes = self.batch.len() + size_of_val(&self.lengths[..]);
        let has_tables = || self.store.shared.engine.ingest().is_some();
        if bytes >= BATCH_BYTES || bytes >= SMALL_BATCH_BYTES && !has_tables() {
            self.write_buffered(Vec::new())?;
        }
        Ok(())
    }

    /// Returns the key of the last row added so far. If this rebuild resumes an interrupted one,
    /// the rows added before the interruption count too.
    pub fn last(&self) -> Option<&Bytes> {
        self.last.as_ref()
    }

    /// Stops gracefully and saves the progress. The store must not be used afterwards.
    pub fn stop(mut self) -> Result<(), StoreError> {
        self.write_with_sample(Vec::new())?;
        let shared = &*self.store.shared;
        shared.engine.close()?;
        let partial = self.last.take().filter(|_| !self.source.is_empty());
        shared.update_control_file(|control| {
            control.clean_stop = true;
            control.rebuild_progress =
                partial.map(|last| RebuildProgress { source: self.source, last: last.to_vec() });
        })
    }

    /// Returns the number of rows added since this rebuild was started or resumed.
    pub fn rows(&self) -> u64 {
        self.rows
    }

    /// Writes the buffered rows to the engine, followed by the `internal` ones.
    fn write_buffered(&mut self, internal: Vec<Change>) -> Result<(), StoreError> {
        let mut batch = Bytes::from(std::mem::take(&mut self.batch));
        let rows = self
            .lengths
            .drain(..)
            .map(|[row, value]| (batch.split_to(row), Some(batch.split_to(value))));
        write_batch(&*self.store.shared.engine, &mut rows.chain(internal))
    }

    fn write_with_sample(&mut self, mut internal: Vec<Change>) -> Result<(), StoreError> {
        SampleUpdate::sort(&mut self.sampled);
        internal.extend(self.sampled.drain(..).map(SampleUpdate::change));
        self.write_buffered(internal)
    }

    /// Completes the rebuild and makes the rows durable as the state at index `applied`.
    pub fn finish(mut self, applied: u64) -> Result<(), StoreError> {
        // The applied index is written last, so its presence implies that all rows are present.
        self.write_with_sample(vec![index_change(applied)])?;
        let shared = &*self.store.shared;
        shared.engine.sync()?;
        let mut flusher = shared.flusher.lock();
        *flusher = Flusher::new(&*shared.engine)?;
        shared.update_control_file(|control| {
            control.mark.clear();
            control.synced_index = applied;
        })?;
        let mut memtables = shared.memtables.write();
        memtables.applied = applied;
        memtables.flushed = applied;
        memtables.ready = true;
        drop(memtables);
        flusher.publish_size(shared)
    }
}
