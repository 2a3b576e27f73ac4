//! Selects, opens and deletes the engine that a node is configured with.

use std::path::{Path, PathBuf};

use super::fjall::FjallEngine;
use super::memory::MemoryEngine;
use super::sled::SledEngine;
use super::{Engine, empty_directory};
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
        /// The memory for sled's pages, and for the tables' filters and lists of blocks.
        cache_capacity_bytes: u64,
        /// This has no effect, because every batch is durable at once.
        flush_every_ms: u64,
    },
    /// fjall, in a dedicated directory.
    Fjall {
        /// The engine owns this directory and may delete everything in it.
        directory: PathBuf,
        /// The size of fjall's block cache.
        cache_capacity_bytes: u64,
        /// This has no effect, because the engine has no write buffers.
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

    /// Returns a choice of the fjall engine in `directory`.
    pub fn fjall(directory: impl Into<PathBuf>, cache_capacity_bytes: u64) -> Self {
        let directory = directory.into();
        EngineChoice::Fjall { directory, cache_capacity_bytes, write_buffers_bytes: None }
    }

    /// Returns the name of the engine's file format, which the store records in its control file.
    /// A program rebuilds a store whose format it does not know.
    pub fn name(&self) -> &'static str {
        match self {
            EngineChoice::Sled { .. } => "sled with tables",
            EngineChoice::Fjall { .. } => "fjall with tables",
            EngineChoice::Memory(_) => "memory",
        }
    }

    /// Returns whether a power failure leaves the engine with a prefix of its batches that includes
    /// all synced ones, unless it fails to open.
    pub(in crate::store) fn survives_power_failure(&self) -> bool {
        match self {
            EngineChoice::Sled { .. } | EngineChoice::Fjall { .. } => true,
            EngineChoice::Memory(engine) => engine.is_like_fjall(),
        }
    }

    /// Opens or creates the engine. A panic inside the engine is returned as an error.
    pub(in crate::store) fn open(
        &self,
        budget: &DiskBudget,
    ) -> Result<Box<dyn Engine>, StoreError> {
        let budget = budget.clone();
        Ok(match self {
            EngineChoice::Sled { directory, cache_capacity_bytes, .. } => {
                let engine =
                    SledEngine::open_within(directory.clone(), *cache_capacity_bytes, budget);
                Box::new(engine.map_err(in_directory(directory))?)
            }
            EngineChoice::Fjall { directory, cache_capacity_bytes, .. } => {
                let engine =
                    FjallEngine::open_within(directory.clone(), *cache_capacity_bytes, budget);
                Box::new(engine.map_err(in_directory(directory))?)
            }
            EngineChoice::Memory(engine) => Box::new(engine.clone()),
        })
    }

    /// Deletes the engine's files without opening it.
    pub(in crate::store) fn delete_files(&self) -> Result<(), StoreError> {
        match self {
            EngineChoice::Sled { directory, .. } | EngineChoice::Fjall { directory, .. } => {
                Ok(empty_directory(directory).map_err(at(directory))?)
            }
            EngineChoice::Memory(engine) => engine.wipe(),
        }
    }
}

/// Adds the engine's directory to an I/O error, because the engines do not name the file.
fn in_directory(directory: &Path) -> impl Fn(StoreError) -> StoreError + '_ {
    |error| match error {
        StoreError::Io(error) => StoreError::Io(at(directory)(error)),
        other => other,
    }
}
