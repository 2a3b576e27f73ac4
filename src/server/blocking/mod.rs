//! Clients that wait: for elements of a key ([`queues`], [`phases`]), or for an event of the node
//! (`waiters`).

pub(super) mod deletion_queue;
pub mod phases;
pub mod queues;
pub(super) mod waiters;
