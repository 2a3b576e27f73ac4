//! Has the next segment's file ready ahead of time: its blocks are allocated and its length is durable
//! before the first record needs them.
//!
//! It is an old segment that nobody needs any more, or else a new file filled with zeros and synced. That
//! writes as much as the log itself, and a disk has only so much to give: so some old segments are kept while
//! there is room, and new files are filled while nothing is appended, if there is time for it. A file is
//! filled in slices with a sync each, so that the log's own syncs wait for one slice at most. The log takes
//! the file when it needs it, finished or not, and finishes it itself.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use parking_lot::Mutex;

use super::LogError;
use super::index::Segment;
use super::segment::{PREPARING_NAME, segment_path, spare_path};
use crate::disk::{BLOCK_BYTES, Disk, DiskFile, Open};

const SLICE_BYTES: u64 = 256 << 10;
/// Where nothing is ready, so many bytes are filled for so many that are appended, once
/// [`BEGUN_PART`] of the segment in use is: a little more than there are, so that the next one is there in
/// time, and no faster, because a disk that is given much to write at once keeps the log's syncs waiting.
const FILLED_PER_APPENDED: (u64, u64) = (5, 4);
/// So many segments are made ready while nothing is appended, if the log has gone on to others before;
const READY: usize = 2;
/// one, if these still grow, or if more than one part in so many of the first is used: fewer bytes may be
/// all that ever come.
const BEGUN_PART: u64 = 8;
/// So many files are kept for segments to come, at most: two heads let go about as many at once.
const SPARES_MAX: usize = 8;

/// Prepares segments beside the log; a clone works on the same file.
#[derive(Clone)]
pub struct SegmentPreparer {
    shared: Arc<Shared>,
}

struct Shared {
    disk: Arc<dyn Disk>,
    directory: PathBuf,
    path: PathBuf,
    segment_bytes: u64,
    /// Held for one slice at a time.
    next: Mutex<Option<Preparing>>,
    /// Never locked before `next`.
    spares: Mutex<Spares>,
    active_end: AtomicU64,
    active_bytes: AtomicU64,
    /// The log has taken a prepared segment, beside its first.
    has_gone_on: AtomicBool,
    /// There was no room for one that nobody needs yet.
    found_full: AtomicBool,
}

/// A file whose first `filled_bytes` are there and synced.
pub(super) struct Preparing {
    pub file: Arc<dyn DiskFile>,
    pub path: PathBuf,
    pub filled_bytes: u64,
    /// They are zeros.
    pub is_clean: bool,
}

/// Files with the length of a segment.
#[derive(Default)]
struct Spares {
    all: Vec<Spare>,
    /// How many there were.
    made: u64,
}

struct Spare {
    path: PathBuf,
    /// It has nothing but zeros.
    is_clean: bool,
}

impl SegmentPreparer {
    /// The file of an interrupted preparation must have been removed.
    pub(super) fn new(disk: Arc<dyn Disk>, directory: &Path, segment_bytes: u64) -> Self {
        SegmentPreparer {
            shared: Arc::new(Shared {
                disk,
                directory: directory.to_owned(),
                path: directory.join(PREPARING_NAME),
                segment_bytes,
                next: Mutex::new(None),
                spares: Mutex::default(),
                active_end: AtomicU64::new(0),
                active_bytes: AtomicU64::new(u64::MAX),
                has_gone_on: AtomicBool::new(false),
                found_full: AtomicBool::new(false),
            }),
        }
    }

    /// Prepares the next segment at once if the one in use is half full; does nothing when that is done.
    ///
    /// # Errors
    /// [`LogError::Full`] when the disk has no room for it: announce it; appending goes on into
    /// the segment in use, and a later call tries again. Any other error is a failing disk.
    #[cfg(test)]
    pub fn prepare_if_needed(&self) -> Result<(), LogError> {
        if self.is_half_full() {
            while self.fill_slice(&mut self.shared.next.lock(), self.next_bytes())? {}
        }
        Ok(())
    }

    /// One slice of a segment to come, if it is due; true when another is due now. `calm`: nothing is
    /// appended, and there is room on the disk.
    ///
    /// # Errors
    /// [`LogError::Full`] when the disk has no room for it: announce it; appending goes on into
    /// the segment in use, and a later call tries again. Any other error is a failing disk.
    pub fn prepare_step(&self, calm: bool) -> Result<bool, LogError> {
        let Shared { next, spares, .. } = &*self.shared;
        let (mut next, next_bytes) = (next.lock(), self.next_bytes());
        let filled_bytes = next.as_ref().map_or(0, |next| next.filled_bytes);
        let ready = spares.lock().all.len() + usize::from(filled_bytes >= next_bytes);
        if calm && ready < self.ready_when_calm(next_bytes) {
            if filled_bytes >= next_bytes {
                self.lay_aside(&mut next)?;
            }
            match self.fill_slice(&mut next, next_bytes) {
                // Nobody needs it yet; it is tried again once the log has gone on.
                Err(LogError::Full { .. }) => self.shared.found_full.store(true, Ordering::Relaxed),
                filled => return filled.map(|_| true),
            }
        }
        let bytes = self.due_bytes();
        if ready > 0 || filled_bytes >= bytes {
            return Ok(false);
        }
        match self.fill_slice(&mut next, bytes) {
            // There may be room before it is needed.
            Err(LogError::Full { .. }) if !self.is_half_full() => Ok(false),
            filled => filled,
        }
    }

    /// Of the segment in use so much is gone that a disk without room for the next one has to be told of.
    /// Whether less than an eighth of the segment in use is free.
    pub fn is_nearly_used(&self) -> bool {
        let Shared { active_end, active_bytes, .. } = &*self.shared;
        active_end.load(Ordering::Relaxed) > active_bytes.load(Ordering::Relaxed) / 8 * 7
    }

    fn is_half_full(&self) -> bool {
        let Shared { active_end, active_bytes, .. } = &*self.shared;
        active_end.load(Ordering::Relaxed) > active_bytes.load(Ordering::Relaxed) / 2
    }

    /// The length of the next segment, unless one record needs more, see
    /// [`Options::first_segment_bytes`](super::Options::first_segment_bytes).
    pub(super) fn next_bytes(&self) -> u64 {
        let Shared { active_bytes, segment_bytes, .. } = &*self.shared;
        active_bytes.load(Ordering::Relaxed).saturating_mul(2).min(*segment_bytes)
    }

    fn ready_when_calm(&self, next_bytes: u64) -> usize {
        let Shared { active_end, active_bytes, has_gone_on, found_full, segment_bytes, .. } =
            &*self.shared;
        if found_full.load(Ordering::Relaxed) {
            return 0;
        }
        let begun = active_bytes.load(Ordering::Relaxed) / BEGUN_PART;
        match has_gone_on.load(Ordering::Relaxed) {
            // Spare files have the length of a segment that grows no more.
            true if next_bytes == *segment_bytes => READY,
            true => 1,
            false => usize::from(active_end.load(Ordering::Relaxed) > begun),
        }
    }

    /// How much of the next segment is to be there by now: whole slices, or all of it.
    fn due_bytes(&self) -> u64 {
        let Shared { active_end, active_bytes, .. } = &*self.shared;
        let (active_bytes, next_bytes) = (active_bytes.load(Ordering::Relaxed), self.next_bytes());
        let begun = active_bytes / BEGUN_PART;
        let appended = active_end.load(Ordering::Relaxed).saturating_sub(begun);
        let (filled, per_appended) = FILLED_PER_APPENDED;
        // Of a longer one there has to be more.
        let grows = next_bytes.div_ceil(active_bytes);
        let due = appended.saturating_mul(filled * grows) / per_appended;
        let slice = SLICE_BYTES.min((next_bytes / BEGUN_PART).next_multiple_of(BLOCK_BYTES));
        if due >= next_bytes { next_bytes } else { due - due % slice }
    }

    /// Where the log is: as long as it stays the same, nothing is appended.
    pub fn appended(&self) -> u64 {
        self.shared.active_end.load(Ordering::Relaxed)
    }

    /// Bytes of all files for segments to come.
    pub(super) fn bytes_on_disk(&self) -> u64 {
        let next_bytes = self.shared.next.lock().as_ref().map_or(0, |next| next.filled_bytes);
        next_bytes + self.shared.spares.lock().all.len() as u64 * self.shared.segment_bytes
    }

    /// Takes a segment out of the log, the oldest: keeps its file for another one, or removes it. The
    /// directory is synced after each: no power cut leaves a hole between segments.
    pub(super) fn retire(&self, id: u64, segment: Segment) -> Result<(), LogError> {
        let Shared { disk, directory, segment_bytes, spares, .. } = &*self.shared;
        let path = segment_path(directory, id);
        // Who still reads it would find the records of another one.
        let is_read = Arc::strong_count(&segment.file) > 1;
        let mut spares = spares.lock();
        if is_read || segment.length_bytes != *segment_bytes || spares.all.len() >= SPARES_MAX {
            disk.remove(&path).map_err(|e| LogError::io("remove", &path, e))?;
        } else {
            self.keep(&mut spares, &path, false)?;
        }
        disk.sync_directory(directory).map_err(|e| LogError::io("sync", directory, e))
    }

    /// Makes a file a spare one.
    fn keep(&self, spares: &mut Spares, path: &Path, is_clean: bool) -> Result<(), LogError> {
        let spare = spare_path(&self.shared.directory, spares.made);
        spares.made += 1;
        self.shared.disk.rename(path, &spare).map_err(|e| LogError::io("rename", path, e))?;
        spares.all.push(Spare { path: spare, is_clean });
        Ok(())
    }

    /// Makes the prepared file a spare one, so that another one can be prepared.
    fn lay_aside(&self, next: &mut Option<Preparing>) -> Result<(), LogError> {
        let Some(prepared) = next.take() else { return Ok(()) };
        self.keep(&mut self.shared.spares.lock(), &self.shared.path, prepared.is_clean)
    }

    /// Gives back the room of spare files, but for one: the log may be about to need it.
    ///
    /// # Errors
    /// [`LogError::Io`].
    pub fn remove_spares(&self) -> Result<(), LogError> {
        let mut spares = self.shared.spares.lock();
        while spares.all.len() > 1
            && let Some(Spare { path, .. }) = spares.all.pop()
        {
            self.shared.disk.remove(&path).map_err(|e| LogError::io("remove", &path, e))?;
        }
        Ok(())
    }

    /// Tells how full the segment in use is.
    pub(super) fn note_active(&self, end: u64, bytes: u64) {
        self.shared.active_end.store(end, Ordering::Relaxed);
        self.shared.active_bytes.store(bytes, Ordering::Relaxed);
    }

    /// Tells that the log has gone on from one segment to the next.
    pub(super) fn note_gone_on(&self) {
        self.shared.has_gone_on.store(true, Ordering::Relaxed);
        self.shared.found_full.store(false, Ordering::Relaxed);
    }

    /// Hands the prepared file, with at least `bytes`, to `rename`, which must take
    /// it away from its name: until that is done no other file can be made there.
    pub(super) fn take<T>(
        &self,
        bytes: u64,
        rename: impl FnOnce(Preparing) -> Result<T, LogError>,
    ) -> Result<T, LogError> {
        let mut next = self.shared.next.lock();
        let is_filled = next.as_ref().is_some_and(|next| next.filled_bytes >= bytes);
        if !is_filled && let Some(spare) = self.take_spare(bytes)? {
            return rename(spare);
        }
        while self.fill_slice(&mut next, bytes)? {}
        rename(next.take().expect("filled just now under the same lock"))
    }

    fn fill_slice(&self, next: &mut Option<Preparing>, bytes: u64) -> Result<bool, LogError> {
        let result = self.try_fill_slice(next, bytes);
        if result.is_err() && next.take().is_some() {
            // Gives the space back; the next attempt starts over with a new file.
            let _ = self.shared.disk.remove(&self.shared.path);
        }
        result
    }

    fn try_fill_slice(&self, next: &mut Option<Preparing>, bytes: u64) -> Result<bool, LogError> {
        let Shared { disk, directory, path, .. } = &*self.shared;
        let preparing = match next {
            Some(preparing) => preparing,
            None => {
                let free = disk
                    .bytes_free(directory)
                    .map_err(|e| LogError::io("ask for the free space of", directory, e))?;
                if free < bytes.max(self.next_bytes()) {
                    return Err(LogError::Full { action: "create", path: path.clone() });
                }
                let file = disk
                    .open(path, Open::CreateNew)
                    .map_err(|e| LogError::io("create", path, e))?;
                next.insert(Preparing { file, path: path.clone(), filled_bytes: 0, is_clean: true })
            }
        };
        if preparing.filled_bytes >= bytes {
            return Ok(false);
        }
        let count = (bytes - preparing.filled_bytes).min(SLICE_BYTES);
        preparing
            .file
            .fill_with_zeros(preparing.filled_bytes, count)
            .map_err(|e| LogError::io("fill", path, e))?;
        preparing.file.sync().map_err(|e| LogError::io("sync", path, e))?;
        preparing.filled_bytes += count;
        Ok(preparing.filled_bytes < bytes)
    }

    /// A spare file, if there is one of so many bytes.
    fn take_spare(&self, bytes: u64) -> Result<Option<Preparing>, LogError> {
        let Shared { disk, segment_bytes, spares, .. } = &*self.shared;
        if bytes > *segment_bytes {
            return Ok(None);
        }
        let Some(Spare { path, is_clean }) = spares.lock().all.pop() else { return Ok(None) };
        let file = disk.open(&path, Open::Write).map_err(|e| LogError::io("open", &path, e))?;
        Ok(Some(Preparing { file, path, filled_bytes: *segment_bytes, is_clean }))
    }
}
