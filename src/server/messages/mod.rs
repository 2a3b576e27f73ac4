//! What clients get without asking: published messages, and invalidations of keys that they cache.

pub(super) mod crowd;
pub(super) mod mailbox;
pub mod publishing;
pub(super) mod subscriptions;
pub(super) mod tracking;
