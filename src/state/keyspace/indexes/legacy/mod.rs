//! Queries on the rows of cluster version 3, which have no posting lists.
//!
//! Entries of that version must keep their results and charges, so they run `evaluation.rs`. Later
//! queries use `candidates.rs` until their index has been converted.

mod candidates;
mod evaluation;
