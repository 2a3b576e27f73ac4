//! Blocked clients. They wait either for a key to get elements ([`queues`], [`phases`]) or for an
//! event on this node, such as a finished snapshot (`waiters`). [`order`] keeps later requests
//! behind those that wait.

pub(super) mod deletion_queue;
pub mod order;
pub mod phases;
pub mod queues;
pub(super) mod unapplied;
pub(super) mod waiters;
