//! Selects, opens and deletes the engine that a node is configured with.

use std::path::{Path, PathBuf};
use std::{fs, io};

use super::fjall::FjallEngine;
use super::generations::{Generations, Opener, current_directory};
use super::memory::MemoryEngine;
use super::sled::SledEngine;
use super::{Engine, delete_directory};
use crate::store::disk_budget::DiskBudget;
use crate::store::rows::StoreError;
use crate::store::small_file::at;

/// The storage engine that a node uses, and its location. The nodes of a cluster may use different
/// engines, because the snapshot format does not depend on the engine.
#[derive(Clone, Debug)]
pub enum EngineChoice {
    /// sled, in a dedicated directory.
    Sled {
        /// The engine owns this directory and may delete everything in it.
        directory: PathBuf,
        /// The size of sled's page cache. The process may grow by up to four times this amount.
        cache_capacity_bytes: u64,
        /// The interval at which sled writes out its buffers in the background.
        flush_every_ms: u64,
    },
    /// fjall, in a dedicated directory.
    Fjall {
        /// The engine owns this directory and may delete everything in it.
        directory: PathBuf,
        /// The size of fjall's block cache.
        cache_capacity_bytes: u64,
        /// The memory for fjall's write buffers, or `None` for its own limit of 320 MiB.
        write_buffers_bytes: Option<u64>,
    },
    /// An in-memory engine that outlives the store but not the process. Used by simulation and
    /// tests.
    Memory(MemoryEngine),
}

impl EngineChoice {
    /// Returns a choice of the sled engine in `directory`, with the default settings.
    pub fn sled(directory: impl Into<PathBuf>) -> Self {
        EngineChoice::Sled {
            directory: directory.into(),
            cache_capacity_bytes: 64 << 20,
            flush_every_ms: 500,
        }
    }

    /// Returns a choice of the fjall engine in `directory`, with its own limit on write buffers.
    pub fn fjall(directory: impl Into<PathBuf>, cache_capacity_bytes: u64) -> Self {
        let directory = directory.into();
        EngineChoice::Fjall { directory, cache_capacity_bytes, write_buffers_bytes: None }
    }

    /// Returns the name of the engine's file format, which the store records in its control file.
    /// A program rebuilds a store whose format it does not know.
    pub fn name(&self) -> &'static str {
        match self {
            EngineChoice::Sled { .. } => "sled with runs",
            EngineChoice::Fjall { .. } => "fjall without its journal",
            EngineChoice::Memory(_) => "memory",
        }
    }

    /// Returns whether the engine can open files of the format `name`.
    pub(in crate::store) fn opens(&self, name: &str) -> bool {
        // That format has no runs, and all its blocks are in sled itself.
        name == self.name()
            || matches!((self, name), (EngineChoice::Sled { .. }, "sled with a digest"))
    }

    /// Returns whether the engine writes ingested rows a second time later. An ingestion then replaces the
    /// journal of a flush at no cost, but would only slow down a rebuild.
    pub(in crate::store) fn ingests_into_runs(&self) -> bool {
        matches!(self, EngineChoice::Sled { .. })
    }

    /// Returns whether a power failure leaves the engine with a prefix of its batches that includes
    /// all synced ones, unless it fails to open.
    pub(in crate::store) fn survives_power_failure(&self) -> bool {
        match self {
            EngineChoice::Sled { .. } => false,
            EngineChoice::Fjall { .. } => true,
            EngineChoice::Memory(engine) => engine.is_like_fjall(),
        }
    }

    /// Returns whether the engine runs background threads.
    pub(in crate::store) fn has_threads(&self) -> bool {
        !matches!(self, EngineChoice::Memory(_))
    }

    /// Opens or creates the engine. A panic inside the engine is returned as an error.
    pub(in crate::store) fn open(
        &self,
        budget: &DiskBudget,
    ) -> Result<Box<dyn Engine>, StoreError> {
        let budget = budget.clone();
        let (directory, open): (_, Opener) = match *self {
            EngineChoice::Sled { ref directory, cache_capacity_bytes, flush_every_ms } => {
                let open = move |path| {
                    SledEngine::open_within(
                        path,
                        cache_capacity_bytes,
                        flush_every_ms,
                        budget.clone(),
                    )
                };
                (directory, Box::new(move |path| Ok(Box::new(open(path)?))))
            }
            EngineChoice::Fjall { ref directory, cache_capacity_bytes, write_buffers_bytes } => {
                let open = move |path| {
                    let engine =
                        FjallEngine::open_within(path, cache_capacity_bytes, budget.clone());
                    engine.map(|engine| engine.with_write_buffers(write_buffers_bytes))
                };
                (directory, Box::new(move |path| Ok(Box::new(open(path)?))))
            }
            EngineChoice::Memory(ref engine) => return Ok(Box::new(engine.clone())),
        };
        Ok(Box::new(Generations::open(directory.clone(), open).map_err(in_directory(directory))?))
    }

    /// Deletes the engine's files without opening it.
    pub(in crate::store) fn delete_files(&self) -> Result<(), StoreError> {
        match self {
            EngineChoice::Sled { directory, .. } | EngineChoice::Fjall { directory, .. } => {
                Ok(delete_directory(directory).map_err(at(directory))?)
            }
            EngineChoice::Memory(engine) => engine.wipe(),
        }
    }

    /// Returns whether a process was killed while opening the engine. sled writes its recovery
    /// state to `snap.<number>.generating` and would accept a torn file as valid. Such files are
    /// deleted with the rest of the engine, once the store has durably recorded that the engine
    /// must be rebuilt.
    pub(in crate::store) fn was_open_interrupted(&self) -> Result<bool, StoreError> {
        let EngineChoice::Sled { directory, .. } = self else { return Ok(false) };
        let directory = &match current_directory(directory) {
            // Opening the engine finds the same damage, and causes a rebuild.
            Err(StoreError::Damaged(_)) => return Ok(false),
            current => current?,
        };
        let entries = match fs::read_dir(directory) {
            Ok(entries) => entries,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(false),
            Err(error) => return Err(at(directory)(error).into()),
        };
        for entry in entries {
            let name = entry?.file_name();
            let name = name.to_string_lossy();
            if name.starts_with("snap.") && name.ends_with(".generating") {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

/// Adds the engine's directory to an I/O error, because the engines do not name the file.
fn in_directory(directory: &Path) -> impl Fn(StoreError) -> StoreError + '_ {
    |error| match error {
        StoreError::Io(error) => StoreError::Io(at(directory)(error)),
        other => other,
    }
}
