//! Messages that are pushed to clients: published messages, keyspace notifications and the
//! invalidations of client-side caching.

pub mod broker;
mod census;
mod forwarded;
mod history;
mod interest;
mod lookup;
pub(super) mod receivers;
pub mod sequence;
pub(super) mod subscriptions;
pub(super) mod tracking;
pub(super) mod wake_queue;
