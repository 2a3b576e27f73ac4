//! Released types whose shapes differ from the internal ones. They only convert and forward. They are
//! here instead of in `src/exports/frozen/` because they implement a private trait of this crate, or
//! name one that does. The released names of renamed methods are here too.

use std::path::PathBuf;
use std::sync::atomic::AtomicBool;

use crate::keyspace::View;
use crate::store::{self, DiskBudget, HasRuns, MemoryEngine, Runs, SmallFile, StoreError};

/// The storage engine that a node uses, and its location.
#[derive(Clone, Debug)]
pub enum EngineChoice {
    /// The default engine, in a dedicated directory.
    Sled {
        /// The engine owns this directory and may delete everything in it.
        directory: PathBuf,
        /// The memory for sled's pages, and for the tables' filters and lists of blocks.
        cache_capacity_bytes: u64,
        /// This has no effect, because every batch is durable at once.
        flush_every_ms: u64,
    },
    /// Another name for the default engine.
    Fjall {
        /// The engine owns this directory and may delete everything in it.
        directory: PathBuf,
        /// The memory for sled's pages, and for the tables' filters and lists of blocks.
        cache_capacity_bytes: u64,
        /// This has no effect, because the engine has no write buffers.
        write_buffers_bytes: Option<u64>,
    },
    /// An in-memory engine that outlives the store but not the process.
    Memory(MemoryEngine),
}

impl EngineChoice {
    /// Returns a choice of the default engine in `directory`, with the default settings.
    pub fn sled(directory: impl Into<PathBuf>) -> Self {
        let directory = directory.into();
        EngineChoice::Sled { directory, cache_capacity_bytes: 64 << 20, flush_every_ms: 500 }
    }

    /// Returns a choice of the default engine in `directory`, with a cache of this size.
    pub fn fjall(directory: impl Into<PathBuf>, cache_capacity_bytes: u64) -> Self {
        let directory = directory.into();
        EngineChoice::Fjall { directory, cache_capacity_bytes, write_buffers_bytes: None }
    }

    /// Returns the name of the engine's file format.
    pub fn name(&self) -> &'static str {
        store::EngineChoice::from(self.clone()).name()
    }
}

impl From<EngineChoice> for store::EngineChoice {
    fn from(released: EngineChoice) -> Self {
        match released {
            EngineChoice::Sled { directory, cache_capacity_bytes: cache_bytes, .. }
            | EngineChoice::Fjall { directory, cache_capacity_bytes: cache_bytes, .. } => {
                store::EngineChoice::Tables { directory, cache_bytes }
            }
            EngineChoice::Memory(engine) => store::EngineChoice::Memory(engine),
        }
    }
}

/// The files of a store, and the identity of the machine's current boot.
pub struct StoreLocation {
    /// The engine and its directory.
    pub engine: EngineChoice,
    /// The flush journal of earlier formats.
    pub journal: Box<dyn SmallFile>,
    /// The control file, `store.trust`, in the directory of the transaction log.
    pub control_file: Box<dyn SmallFile>,
    /// The machine's boot id.
    pub boot_id: String,
    /// Returns the time since boot.
    pub boot_clock_ms: fn() -> u64,
}

impl StoreLocation {
    /// Returns an empty in-memory location.
    pub fn in_memory() -> StoreLocation {
        let store::StoreLocation { journal, control_file, boot_id, boot_clock_ms, .. } =
            store::StoreLocation::in_memory();
        let engine = EngineChoice::Memory(MemoryEngine::new());
        StoreLocation { engine, journal, control_file, boot_id, boot_clock_ms }
    }

    /// Returns the engine of the previous run, if opening the store would delete its files only
    /// because the engine or its format has changed. This changes nothing.
    pub fn replaced_engine(&self) -> Result<Option<String>, StoreError> {
        store::EngineChoice::from(self.engine.clone()).replaces(&*self.control_file)
    }
}

impl From<StoreLocation> for store::StoreLocation {
    fn from(released: StoreLocation) -> Self {
        let StoreLocation { engine, journal, control_file, boot_id, boot_clock_ms } = released;
        store::StoreLocation {
            engine: engine.into(),
            journal,
            control_file,
            boot_id,
            boot_clock_ms,
        }
    }
}

/// The default engine.
pub struct SledEngine(Runs);

impl SledEngine {
    /// Opens or creates the engine in `directory`. Every batch is durable at once, so the last
    /// argument has no effect.
    pub fn open(
        directory: PathBuf,
        cache_bytes: u64,
        _flush_every_ms: u64,
    ) -> Result<Self, StoreError> {
        Runs::open(directory, cache_bytes, &DiskBudget::default()).map(SledEngine)
    }
}

impl HasRuns for SledEngine {
    fn runs(&self) -> &Runs {
        &self.0
    }
}

/// Another name for the default engine.
pub struct FjallEngine(Runs);

impl FjallEngine {
    /// The number of file descriptors that the engine may keep open.
    pub const OPEN_FILES_MAX: usize = store::OPEN_FILES_MAX;

    /// Opens or creates the engine in `directory`.
    pub fn open(directory: PathBuf, cache_bytes: u64) -> Result<Self, StoreError> {
        Runs::open(directory, cache_bytes, &DiskBudget::default()).map(FjallEngine)
    }
}

impl HasRuns for FjallEngine {
    fn runs(&self) -> &Runs {
        &self.0
    }
}

impl<'a> View<'a> {
    /// Returns the view with a cancellation flag. Once `stop` is true, reads fail.
    pub fn until(self, stop: &'a AtomicBool) -> View<'a> {
        self.with_cancellation(stop)
    }
}
