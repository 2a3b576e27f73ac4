//! Replaces an engine's files with a smaller copy while the engine is in use.
//!
//! Neither engine returns the space of deleted rows promptly: sled reuses its file, but shortens it
//! only at the end, and fjall waits until new data causes a compaction. So the rows that remain are
//! copied to a new instance of the engine, the next *generation*, and the old one is deleted.
//!
//! Generation 0 is the engine's directory itself, and generation N its subdirectory `generation-N`.
//! The file `generation` holds the current number in decimal, and is missing for 0. Replacing that
//! file commits a copy. Opening the engine deletes all other generations.

use std::fs;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::{Mutex, RwLock};

use super::{Engine, EngineRows, Ingest, Rewrite, delete_directory, guard};
use crate::store::change::{Change, change_bytes};
use crate::store::rows::StoreError;
use crate::store::small_file::{RealFile, SmallFile};

/// The name of the file with the current number, and the prefix of the subdirectories.
const GENERATION: &str = "generation";
/// A copy is abandoned once new changes exceed the copied rows by this many bytes. Each change is
/// written twice meanwhile, and under so many writes the free space is soon reused anyway.
const MIRRORED_BYTES_MAX: u64 = 256 << 20;

/// Opens or creates an engine in a directory.
pub(super) type Opener = Box<dyn Fn(PathBuf) -> Result<Box<dyn Engine>, StoreError> + Send + Sync>;

#[derive(Clone)]
struct Generation {
    number: u64,
    engine: Arc<dyn Engine>,
}

/// The next generation, while it is being filled.
struct UnfinishedCopy {
    generation: Generation,
    /// The size of the changes that may still be repeated on the copy.
    mirror_budget_bytes: u64,
}

/// A snapshot that keeps the files of its generation from being deleted.
struct GenerationSnapshot {
    rows: Box<dyn EngineRows>,
    _engine: Arc<dyn Engine>,
}

impl EngineRows for GenerationSnapshot {
    fn get(&self, row: &[u8]) -> Result<Option<Bytes>, StoreError> {
        self.rows.get(row)
    }

    fn scan(
        &self,
        first: &[u8],
        end: Option<&[u8]>,
        reverse: bool,
        visit: &mut dyn FnMut(&[u8], Bytes) -> bool,
    ) -> Result<(), StoreError> {
        self.rows.scan(first, end, reverse, visit)
    }
}

/// An engine that implements [`Rewrite`]. Only reads may run concurrently with other calls.
pub(super) struct Generations {
    root: PathBuf,
    open: Opener,
    current: RwLock<Generation>,
    copy: Mutex<Option<UnfinishedCopy>>,
    /// Earlier generations, which scans or snapshots may still be reading.
    replaced: Mutex<Vec<Generation>>,
}

fn current_number(root: &Path) -> Result<u64, StoreError> {
    let Some(bytes) = RealFile::new(root.join(GENERATION)).read()? else { return Ok(0) };
    let number = str::from_utf8(&bytes).ok().and_then(|text| text.trim().parse::<u32>().ok());
    number.map(u64::from).ok_or_else(|| StoreError::Damaged("store/generation is invalid".into()))
}

fn directory(root: &Path, number: u64) -> PathBuf {
    match number {
        0 => root.to_owned(),
        _ => root.join(format!("{GENERATION}-{number}")),
    }
}

/// Returns the directory of the current generation.
pub(super) fn current_directory(root: &Path) -> Result<PathBuf, StoreError> {
    Ok(directory(root, current_number(root)?))
}

/// Deletes the files of each generation whose number `is_obsolete` accepts.
fn delete_generations(root: &Path, is_obsolete: impl Fn(u64) -> bool) -> io::Result<()> {
    for entry in fs::read_dir(root)? {
        let entry = entry?;
        let number = match entry.file_name().to_string_lossy().strip_prefix(GENERATION) {
            None => Some(0),
            Some(rest) => rest.strip_prefix('-').and_then(|number| number.parse().ok()),
        };
        match number.is_some_and(&is_obsolete) {
            true if entry.file_type()?.is_dir() => delete_directory(&entry.path())?,
            true => fs::remove_file(entry.path())?,
            false => {}
        }
    }
    Ok(())
}

/// Returns the space that the files below `path` take. Files that vanish meanwhile are left out.
fn allocated_bytes(path: &Path) -> u64 {
    let Ok(entries) = fs::read_dir(path) else { return 0 };
    let bytes = |entry: fs::DirEntry| match entry.metadata() {
        Ok(metadata) if metadata.is_dir() => allocated_bytes(&entry.path()),
        Ok(metadata) => metadata.blocks() * 512,
        Err(_) => 0,
    };
    entries.flatten().map(bytes).sum()
}

fn bytes_of(changes: &[Change]) -> u64 {
    changes.iter().map(change_bytes).sum::<usize>() as u64
}

fn abandoned() -> StoreError {
    StoreError::Engine("the copy failed, or could not keep up with new writes".into())
}

impl Generations {
    pub fn open(root: PathBuf, open: Opener) -> Result<Generations, StoreError> {
        let number = current_number(&root)?;
        let engine = open(directory(&root, number))?.into();
        delete_generations(&root, |other| other != number)?;
        let current = RwLock::new(Generation { number, engine });
        Ok(Generations { root, open, current, copy: Mutex::default(), replaced: Mutex::default() })
    }

    /// Returns the current engine, so that no lock is held during a long call.
    fn engine(&self) -> Arc<dyn Engine> {
        self.current.read().engine.clone()
    }

    fn delete(&self, Generation { number, engine }: Generation) -> Result<(), StoreError> {
        // A panic while closing does not matter, because the files are about to be deleted.
        let _ = guard::guarded("the engine", || {
            drop(engine);
            Ok(())
        });
        Ok(delete_generations(&self.root, |other| other == number)?)
    }

    fn delete_all_but_current(&self) -> Result<(), StoreError> {
        self.abandon()?;
        let replaced = std::mem::take(&mut *self.replaced.lock());
        replaced.into_iter().try_for_each(|generation| self.delete(generation))
    }

    /// Repeats changes on the copy, if there is one.
    fn mirror(&self, changes: &[Change]) -> Result<(), StoreError> {
        let keeps_up = self.copy.lock().as_mut().is_none_or(|copy| {
            copy.mirror_budget_bytes = copy.mirror_budget_bytes.saturating_sub(bytes_of(changes));
            copy.mirror_budget_bytes > 0 && copy.generation.engine.apply(changes).is_ok()
        });
        if keeps_up { Ok(()) } else { self.abandon() }
    }
}

impl Rewrite for Generations {
    fn disk_bytes(&self) -> u64 {
        allocated_bytes(&self.root)
    }

    fn begin(&self) -> Result<(), StoreError> {
        self.abandon()?;
        let number = self.current.read().number + 1;
        delete_generations(&self.root, |other| other == number)?;
        let engine = (self.open)(directory(&self.root, number))?.into();
        let generation = Generation { number, engine };
        *self.copy.lock() =
            Some(UnfinishedCopy { generation, mirror_budget_bytes: MIRRORED_BYTES_MAX });
        Ok(())
    }

    fn copy(&self, rows: &[Change]) -> Result<(), StoreError> {
        let mut copy = self.copy.lock();
        let copy = copy.as_mut().ok_or_else(abandoned)?;
        copy.mirror_budget_bytes += bytes_of(rows);
        copy.generation.engine.apply(rows)
    }

    fn commit(&self) -> Result<(), StoreError> {
        let mut copy = self.copy.lock();
        let generation = copy.as_ref().ok_or_else(abandoned)?.generation.clone();
        generation.engine.sync()?;
        let number = format!("{}\n", generation.number);
        // From here on the file may name the copy, so the copy must never be deleted.
        *copy = None;
        RealFile::new(self.root.join(GENERATION)).replace(number.as_bytes()).map_err(|error| {
            StoreError::Damaged(format!("cannot switch to the rewritten files: {error}"))
        })?;
        let replaced = std::mem::replace(&mut *self.current.write(), generation);
        self.replaced.lock().push(replaced);
        Ok(())
    }

    fn abandon(&self) -> Result<(), StoreError> {
        let copy = self.copy.lock().take();
        copy.map_or(Ok(()), |copy| self.delete(copy.generation))
    }
}

impl Ingest for Generations {
    fn row_bytes_max(&self) -> usize {
        self.engine().ingest().map_or(0, Ingest::row_bytes_max)
    }

    fn ingest(&self, changes: &mut dyn Iterator<Item = Change>) -> Result<(), StoreError> {
        // An ingestion cannot be repeated on a copy.
        self.abandon()?;
        match self.engine().ingest() {
            Some(ingest) => ingest.ingest(changes),
            None => self.apply(&changes.collect::<Vec<_>>()),
        }
    }
}

impl EngineRows for Generations {
    fn get(&self, row: &[u8]) -> Result<Option<Bytes>, StoreError> {
        self.current.read().engine.get(row)
    }

    fn scan(
        &self,
        first: &[u8],
        end: Option<&[u8]>,
        reverse: bool,
        visit: &mut dyn FnMut(&[u8], Bytes) -> bool,
    ) -> Result<(), StoreError> {
        self.engine().scan(first, end, reverse, visit)
    }
}

impl Engine for Generations {
    fn apply(&self, changes: &[Change]) -> Result<(), StoreError> {
        self.engine().apply(changes)?;
        self.mirror(changes)
    }

    fn delete_range(
        &self,
        first: &[u8],
        end: Option<&[u8]>,
        rows_max: usize,
    ) -> Result<usize, StoreError> {
        // A copy would keep the deleted rows.
        self.abandon()?;
        self.engine().delete_range(first, end, rows_max)
    }

    fn snapshot(&self) -> Option<Box<dyn EngineRows>> {
        let engine = self.engine();
        Some(Box::new(GenerationSnapshot { rows: engine.snapshot()?, _engine: engine }))
    }

    fn cached_bytes(&self) -> Option<u64> {
        self.current.read().engine.cached_bytes()
    }

    fn deleted_rows(&self) -> u64 {
        self.current.read().engine.deleted_rows()
    }

    fn flush(&self) -> Result<(), StoreError> {
        self.engine().flush()
    }

    fn reclaim_space(&self) -> Result<bool, StoreError> {
        self.engine().reclaim_space()
    }

    fn compact_tombstones(&self, spare_bytes: u64) -> Result<(), StoreError> {
        self.engine().compact_tombstones(spare_bytes)
    }

    fn collect_garbage(&self) -> Result<bool, StoreError> {
        let unread = self.replaced.lock().pop_if(|old| Arc::strong_count(&old.engine) == 1);
        match unread {
            Some(generation) => self.delete(generation).map(|()| true),
            None => self.engine().collect_garbage(),
        }
    }

    fn check(&self) -> Result<(), StoreError> {
        self.engine().check()
    }

    fn ingest(&self) -> Option<&dyn Ingest> {
        let can_ingest = self.current.read().engine.ingest().is_some();
        (can_ingest && self.copy.lock().is_none()).then_some(self)
    }

    fn rewrite(&self) -> Option<&dyn Rewrite> {
        Some(self)
    }

    fn sync(&self) -> Result<(), StoreError> {
        self.engine().sync()
    }

    fn wipe(&self) -> Result<(), StoreError> {
        self.delete_all_but_current()?;
        if Arc::strong_count(&self.current.read().engine) == 1 {
            return self.engine().wipe();
        }
        // A reader still holds files, which the engine deletes by name when the reader ends. New
        // files must therefore get other names.
        let old = self.engine();
        self.begin()?;
        self.commit()?;
        // This stops the old engine's threads. Its files are deleted, so an error does not matter.
        let _ = old.close();
        self.delete_all_but_current()
    }

    fn close(&self) -> Result<(), StoreError> {
        self.delete_all_but_current()?;
        self.engine().close()
    }
}
