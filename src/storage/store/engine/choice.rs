//! Selects, opens and deletes the engine that a node is configured with.

use std::io;
use std::path::{Path, PathBuf};

use super::memory::MemoryEngine;
use super::runs::{Runs, has_manifest};
use super::sled_rows::{self, SledRows};
use super::{Engine, allocated_bytes, empty_directory};
use crate::store::disk_budget::DiskBudget;
use crate::store::rows::StoreError;
use crate::store::small_file::at;

/// The name of the default engine's format.
pub(in crate::store) const TABLES: &str = "sled with tables";
/// The name of the format of `sled-rows`.
pub(in crate::store) const SLED_ROWS: &str = "sled-rows";
/// Tables need the size of their rows, and this part of it for checksums and indexes.
const TABLE_OVERHEAD_DIVISOR: u64 = 8;
/// An empty store of tables needs this much.
const TABLES_FIXED_BYTES: u64 = 4 << 20;

/// The storage engine that a node uses, and its location. The nodes of a cluster may use different
/// engines, because the snapshot format does not depend on the engine.
#[derive(Clone, Debug)]
pub enum EngineChoice {
    /// Tables of rows, with their index in sled.
    Tables {
        /// The engine owns this directory and may delete everything in it.
        directory: PathBuf,
        /// The memory for sled's pages, and for the tables' filters and lists of blocks.
        cache_bytes: u64,
    },
    /// All rows in sled.
    SledRows {
        /// The engine owns this directory and may delete everything in it.
        directory: PathBuf,
        /// The memory for sled's pages.
        cache_bytes: u64,
    },
    /// An in-memory engine that outlives the store but not the process. Used by simulation and
    /// tests.
    Memory(MemoryEngine),
}

impl EngineChoice {
    /// Returns the name of the engine's file format, which the store records in its control file.
    /// A program rebuilds a store whose format it does not know.
    pub fn name(&self) -> &'static str {
        match self {
            EngineChoice::Tables { .. } => TABLES,
            EngineChoice::SledRows { .. } => SLED_ROWS,
            EngineChoice::Memory(_) => "memory",
        }
    }

    /// Returns the directory of an engine on disk.
    pub fn directory(&self) -> Option<&Path> {
        match self {
            EngineChoice::Tables { directory, .. } | EngineChoice::SledRows { directory, .. } => {
                Some(directory)
            }
            EngineChoice::Memory(_) => None,
        }
    }

    /// Returns the space that the files in the engine's directory take, whichever engine wrote them.
    pub fn files_bytes(&self) -> io::Result<u64> {
        self.directory().map_or(Ok(0), allocated_bytes)
    }

    /// Returns the disk space for a new store with `rows_bytes` of rows.
    pub fn needed_bytes(&self, rows_bytes: u64) -> u64 {
        match self {
            // The node refuses writes unless a copy of the database fits too.
            EngineChoice::SledRows { .. } => {
                sled_rows::space_to_write(rows_bytes.saturating_mul(2))
            }
            _ => rows_bytes + rows_bytes / TABLE_OVERHEAD_DIVISOR + TABLES_FIXED_BYTES,
        }
    }

    /// Returns whether a power failure leaves the engine with a prefix of its batches that includes
    /// all synced ones, unless it fails to open.
    pub(in crate::store) fn survives_power_failure(&self) -> bool {
        match self {
            EngineChoice::Tables { .. } | EngineChoice::SledRows { .. } => true,
            EngineChoice::Memory(engine) => engine.is_like_tables(),
        }
    }

    /// Opens or creates the engine. A panic inside the engine is returned as an error.
    pub(in crate::store) fn open(
        &self,
        budget: &DiskBudget,
    ) -> Result<Box<dyn Engine>, StoreError> {
        // Without a control file, the other engine's store would pass for an empty one, and its files stay.
        let foreign = || StoreError::Damaged("its files are those of another engine".into());
        Ok(match self {
            EngineChoice::Tables { directory, .. } if holds_sled_rows(directory) => {
                return Err(foreign());
            }
            EngineChoice::SledRows { directory, .. } if has_manifest(directory) => {
                return Err(foreign());
            }
            EngineChoice::Tables { directory, cache_bytes } => {
                let engine = Runs::open(directory.clone(), *cache_bytes, budget);
                Box::new(engine.map_err(in_directory(directory))?)
            }
            EngineChoice::SledRows { directory, cache_bytes } => {
                let engine = SledRows::open(directory.clone(), *cache_bytes);
                Box::new(engine.map_err(in_directory(directory))?)
            }
            EngineChoice::Memory(engine) => Box::new(engine.clone()),
        })
    }

    /// Deletes the engine's files without opening it.
    pub(in crate::store) fn delete_files(&self) -> Result<(), StoreError> {
        match self {
            EngineChoice::Tables { directory, .. } | EngineChoice::SledRows { directory, .. } => {
                Ok(empty_directory(directory).map_err(at(directory))?)
            }
            EngineChoice::Memory(engine) => engine.wipe(),
        }
    }
}

/// Returns whether `directory` has the layout of `sled-rows`.
pub fn holds_sled_rows(directory: &Path) -> bool {
    sled_rows::current_number(directory).is_ok_and(|number| number.is_some())
}

/// Adds the engine's directory to an I/O error, because the engines do not name the file.
fn in_directory(directory: &Path) -> impl Fn(StoreError) -> StoreError + '_ {
    |error| match error {
        StoreError::Io(error) => StoreError::Io(at(directory)(error)),
        other => other,
    }
}
