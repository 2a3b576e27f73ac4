//! Indexes of hashes and JSON documents, which change in the same savepoint as their documents.
//!
//! One row lists all indexes (`directory.rs`). The other rows of an index are in a space of its own
//! (`layout.rs`), so dropping it takes constant time, and the store deletes them in the background.
//!
//! - `definitions.rs` creates, changes and drops indexes and aliases.
//! - `maintenance.rs` updates the rows of a document, which `record.rs` derives from its key's row.
//! - `filling.rs` adds the documents that existed before the index.
//! - `candidates.rs` finds the documents that may match a filter, and `matches.rs` tests them.
//! - `nearest.rs` searches vectors, which `vector_cache.rs` keeps in memory.
//!
//! An index describes the rows of keys as they are stored, so it includes keys and hash fields that
//! have expired or that a range deletion hides. A query leaves those out.

mod candidates;
mod definitions;
mod directory;
mod filling;
mod layout;
mod maintenance;
mod matches;
mod nearest;
mod record;
mod vector_cache;
mod verify;

pub use self::definitions::IndexError;
pub(super) use self::directory::{Directory, Indexes};
pub use self::directory::{Index, IndexState};
pub use self::layout::IndexStatistics;
pub use self::matches::Match;
pub use self::vector_cache::limit_vector_cache;
pub(super) use self::verify::verify_indexes;
use crate::store::StoreError;

fn damaged() -> StoreError {
    StoreError::Damaged("invalid row of an index".into())
}
