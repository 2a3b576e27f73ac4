//! Rows on disk: the write-behind layer and the engine below it.
//!
//! Truth is the transaction log and the head; this is an index over them that can be rebuilt at any
//! time. One entry at a time changes it ([`EntryRows`]); the changes of a whole entry become
//! visible at once, in the *active layer*, a sorted map in memory. A layer that is big enough is
//! *frozen*, and frozen layers are *drained* to the engine, oldest first, by whoever calls
//! [`Store::drain_step`]; the store has no threads. A layer that waits for a long-lived view goes to
//! a file when memory runs out. Reads look in the layers, from the newest down, then in the row
//! cache, then in the engine.
//!
//! Invariants:
//! - The engine's *marker* is the index whose state the engine holds, unless a layer is being
//!   drained; then the drain journal holds that layer whole until the engine has it for good.
//! - The marker never passes what the caller says is synced in the node's own transaction log, nor
//!   the index of a living [`FrozenView`].
//! - What the row cache says of a row is what the engine has, unless a layer holds the row; layers
//!   are looked at first, and one that goes leaves its rows in the cache.
//!
//! Left out: compression (sled's is slow, heads compress), expiry and counts (rows of the
//! keyspace), and any promise after a power cut (see [`Distrust`]).

mod control_file;
mod engine;
mod entry;
mod flush;
mod local_rows;
mod memtable;
mod merge;
mod recovery;
mod row_cache;
pub mod rows;
mod shared;
mod small_file;
#[cfg(test)]
mod tests;
mod view;

pub use control_file::{Distrust, boot_clock_ms, boot_id};
pub use engine::fjall::FjallEngine;
pub use engine::guard::engine_panic_is_caught;
pub use engine::memory::MemoryEngine;
pub use engine::sled::SledEngine;
pub use engine::watchdog::distrust_engines_of_this_thread;
pub use engine::{Change, Engine, EngineChoice, Ingest};
pub use entry::EntryRows;
pub use flush::{DrainLimits, DrainProgress};
pub use local_rows::LOCAL_SPACE;
pub use memtable::bulk::{BULK_TAG, UNSCANNED_TAG};
pub use memtable::changes::COPIED_BYTES_MAX;
pub use memtable::usage::Undrained;
pub use recovery::rebuild::Rebuild;
pub use rows::{RowList, Rows, RowsMut, StoreError};
pub use shared::{Opened, Store, StoreOptions, StorePlace};
pub use small_file::{MemoryFile, RealFile, SmallFile};
pub use view::{FrozenView, ReadView};
