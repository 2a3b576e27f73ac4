//! The status of a node, and the replies that are built from it.

mod absent_fields;
pub mod hello;
pub(super) mod info;
pub(super) mod process;
pub(super) mod trouble;
pub(super) mod trouble_log;
