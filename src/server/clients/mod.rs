//! The connected clients of a node: their connections, their state and their limits.

pub mod cursors;
pub mod limits;
pub(super) mod mailbox;
pub(super) mod pause;
pub mod registry;
