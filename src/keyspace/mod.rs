//! Typed keys with versions and deadlines, on top of rows.
//!
//! A row is `[space: u32 big-endian][tag][rest]`:
//!
//! | space | tag | rest | value |
//! |---|---|---|---|
//! | 0 | `M` | | [`Meta`]: the log's clock, the databases and their counts |
//! | 0 | `C` | | [`ClusterRecord`]: who belongs to the cluster |
//! | 0 | `P` | | [`Skipped`]: commands that panicked here, see `skipped.rs` |
//! | 0 | `G` | maybe a number | Nodes of collections that are gone, see `dead.rs` |
//! | 0 | `S` | SHA1 | a script |
//! | 0 | `N` | | which events subscribers are told of, see `notifying.rs` |
//! | 0 | `X` | | what a script may use, see `script_limits.rs` |
//! | 0 | `B` | name | a library's code |
//! | 0 | `U` | name in lower case | a function, see `libraries.rs` |
//! | 0 | `R` | version | [`Removal`]: a range of keys that are gone, their rows not yet |
//! | 1.. | `K` | key | [`Header`], then a string's bytes or a collection's beginning |
//! | 1.. | `D` | deadline (u64 big-endian), key | nothing: the index by deadline |
//! | 1.. | `H` | deadline (u64 big-endian), key | nothing: hashes by the first deadline of a field |
//! | 1.. | `L` | id, node | a node of a collection, see `keyspace::tree` |
//! | u32::MAX | | | belongs to the store below |
//!
//! Byte order of rows is byte order of keys. A collection's nodes are found by its id, not by its key: so it
//! costs nothing to rename it, and to delete it no more than its first row.
//!
//! A logical database is a space; emptying one gives it a new space and retires the old, in
//! constant time. A key whose deadline is not after the log's clock is absent, whether its row is
//! still there or not; its row goes when a write meets it or a clock entry finds it in the index.
//! The same holds for a key that a removal hides.
//!
//! Invariants: a key with a deadline has exactly one `D` row, any other none; so has a hash with deadlines of
//! fields an `H` row. A database's counts are those of its `K`, `D` and `H` rows; its `earliest_ms` is not after
//! its first `D` or `H` row.
//!
//! Everything here depends on rows and arguments only, so it is the same on every node.

mod allowance;
mod budget;
mod bulk_load;
mod bulk_removal;
mod changed;
mod cluster;
mod collection;
mod counted;
mod dead;
mod elements;
mod expiring;
mod fields;
mod header;
mod libraries;
mod lifetimes;
mod meta;
mod notifying;
mod parts;
mod publishing;
mod random;
mod range;
mod removals;
mod removing;
mod script_limits;
mod scripts;
mod skipped;
mod stale_members;
mod streams;
pub mod tree;
mod verify;
mod view;
mod writer;

pub use allowance::{Allowance, Exceeded, ReadError};
pub use budget::{Budget, ITEM_BYTES_MAX, ITEM_STEPS_MAX, Limit, ROW_BYTES_MAX};
pub use bulk_load::HashField;
pub use changed::{Changed, Touched};
pub use cluster::{CLUSTER_VERSION, ClusterRecord, Identity, NewerVersion, V1, V2};
pub use collection::Collection;
pub use elements::{Elements, score_of};
pub use header::{FieldDeadlines, HEADER_BYTES, Header, Stored, Type, Version};
pub use libraries::Function;
pub use lifetimes::mean_lifetime_ms;
pub use meta::{DATABASES, Database, LogClock, Meta, earliest_deadline};
pub use notifying::{EventClass, EventClasses, KeyEvent};
pub use parts::part_of;
pub use publishing::{ChannelMessage, Published};
pub use random::Random;
pub use range::{KeyRange, after_prefix, next_key};
pub use removals::{BOUND_BYTES_MAX, REMOVALS_MAX, Removal};
pub use removing::Removed;
pub use script_limits::ScriptLimits;
pub use scripts::script_count;
pub use skipped::Skipped;
pub use streams::{
    COUNTER_MAX, Consumer, Counters, Entry, Pending, ReadStream, Readers, StreamGroup, StreamId,
    StreamState,
};
pub use verify::verify;
pub use view::View;
pub use writer::{Filled, Keyspace};

use bytes::{BufMut, Bytes, BytesMut};

const TAG_KEY: u8 = crate::store::BULK_TAG;
const TAG_DEADLINE: u8 = b'D';
const TAG_FIELD_DEADLINE: u8 = b'H';

/// Bytes of a row before its rest: space and tag.
const PREFIX_BYTES: usize = 5;

fn prefix(space: u32, tag: u8) -> [u8; PREFIX_BYTES] {
    let [a, b, c, d] = space.to_be_bytes();
    [a, b, c, d, tag]
}

/// The row of a key.
fn key_row(space: u32, key: &[u8]) -> Bytes {
    let mut row = BytesMut::with_capacity(PREFIX_BYTES + key.len());
    row.put_slice(&prefix(space, TAG_KEY));
    row.put_slice(key);
    row.freeze()
}

/// The row of a key in the index by deadline.
fn deadline_row(space: u32, deadline_ms: u64, key: &[u8]) -> Bytes {
    index_row(space, TAG_DEADLINE, deadline_ms, key)
}

/// The row of a key in one of the two indexes.
fn index_row(space: u32, tag: u8, deadline_ms: u64, key: &[u8]) -> Bytes {
    let mut row = BytesMut::with_capacity(PREFIX_BYTES + 8 + key.len());
    row.put_slice(&prefix(space, tag));
    row.put_u64(deadline_ms);
    row.put_slice(key);
    row.freeze()
}

/// Calls `with` with the row of a key, built on the stack when the key is short.
fn with_key_row<R>(space: u32, key: &[u8], with: impl FnOnce(&[u8]) -> R) -> R {
    let mut buffer = [0u8; 128];
    let length = PREFIX_BYTES + key.len();
    if length > buffer.len() {
        return with(&key_row(space, key));
    }
    buffer[..PREFIX_BYTES].copy_from_slice(&prefix(space, TAG_KEY));
    buffer[PREFIX_BYTES..length].copy_from_slice(key);
    with(&buffer[..length])
}

#[cfg(test)]
mod field_tests;
#[cfg(test)]
mod removal_tests;
#[cfg(test)]
mod stale_member_tests;
#[cfg(test)]
mod tests;
