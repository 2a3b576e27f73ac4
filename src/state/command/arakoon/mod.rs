//! Commands that Redis does not have: ordered key ranges, transaction assertions, writes that run
//! once, feeds of changes, and imports.

pub mod assertions;
pub mod feeds;
pub mod import;
pub mod once;
pub mod ranges;
