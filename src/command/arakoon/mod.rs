//! Commands that Redis does not have: ordered key ranges and transaction assertions.

pub mod assertions;
pub mod import;
pub mod ranges;
