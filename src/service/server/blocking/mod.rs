//! Blocked clients. They wait either for a key to get elements ([`queues`], [`phases`]) or for an
//! event on this node, such as a finished snapshot (`waiters`).

pub(super) mod deletion_queue;
pub mod phases;
pub mod queues;
pub(super) mod waiters;
