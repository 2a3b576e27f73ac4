//! Requests that wait. Blocked clients wait either for a key to get elements ([`queues`]) or for an
//! event on this node, such as a finished snapshot (`waiters`). The `scheduler` keeps later requests behind
//! those that wait, by their `names`, and [`order`] connects it to the threads.

pub(super) mod deletion_queue;
pub(super) mod names;
pub mod order;
pub mod queues;
pub(super) mod scheduler;
pub(super) mod waiters;
