//! Opens a store, and rebuilds an engine that cannot be reused.

pub(super) mod rebuild;
pub(super) mod validate;
