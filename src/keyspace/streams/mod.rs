//! Streams: entries in the order of their ids, and who has read them.
//!
//! ```text
//! first tree:   id, fields and values: strings          the entries
//! second tree:  nothing, a `StreamState`                one element, so that it stays in the key's row
//! third tree:   'g', name of a group                    a `StreamGroup`
//!               'c', group u32, name of a consumer      a `Consumer`
//!               'p', group u32, id                      an entry that was delivered and not acknowledged: when u64,
//!                                                       how often u64, name of the consumer
//!               'q', group u32, name: string, id        nothing; the same in the order of consumers
//! id:           ms u64, sequence u64
//! ```
//!
//! The trees know how many elements come before any other, so the entries behind an id and those that wait for a
//! consumer are counted without a look at them, and removed together.

mod changing;
mod lag;
mod reading;
mod records;
mod redis_nodes;
mod references;

pub use lag::Counters;
pub use reading::{Entry, ReadStream};
pub use records::{COUNTER_MAX, Consumer, Pending, StreamGroup, StreamId, StreamState};
pub use references::Readers;

const STATE: usize = 1;
const GROUPS: usize = 2;

#[cfg(test)]
mod tests;
