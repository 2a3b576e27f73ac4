//! Typed keys with versions and expiry times, stored in the rows of the store.
//!
//! A [`View`] reads one database, and a [`Keyspace`] applies one log entry. The folders define the
//! stored formats and add the methods of their subject to these two types:
//!
//! - `keys`: key headers, database metadata, expiry and range removal.
//! - `collections`: lists, sets, hashes and sorted sets, and garbage collection.
//! - `streams`: stream entries and consumer groups.
//! - `tree`: the B+ trees that hold the elements of collections and streams.
//! - `limits`: the budget of a log item and the quota of a read.
//! - `effects`: messages, keyspace events and key accesses that an entry reports.
//! - `scripting`: stored scripts, function libraries and script limits.
//!
//! A row key is `[space: u32 big-endian][tag][rest]`:
//!
//! | space | tag | rest | value |
//! |---|---|---|---|
//! | 0 | `M` | | [`Meta`]: the log clock, the databases and their counts |
//! | 0 | `C` | | [`ClusterRecord`]: the cluster's identity, members and version |
//! | 0 | `P` | | [`Skipped`]: commands that panicked on this node |
//! | 0 | `G` | none, or a number | the garbage queue (`collections/garbage.rs`) |
//! | 0 | `S` | SHA-1 | a script |
//! | 0 | `Q` | | the number of scripts |
//! | 0 | `N` | | [`EventClasses`]: the setting `notify-keyspace-events` |
//! | 0 | `X` | | [`ScriptLimits`] |
//! | 0 | `B` | name | a library's code |
//! | 0 | `U` | name in lower case | a [`Function`] |
//! | 0 | `R` | version | [`Removal`]: a range of deleted keys whose rows still exist |
//! | 0 | `F` | version | the key count of a finished range removal |
//! | 1.. | `K` | key | [`Header`], then a string's bytes or a collection's roots |
//! | 1.. | `D` | expiry time u64, key | empty: the index of keys by expiry time |
//! | 1.. | `H` | expiry time u64, key | empty: the index of hashes by earliest field expiry |
//! | 1.. | `L` | id, node | a tree node of a collection |
//! | u32::MAX | | | reserved for the store |
//!
//! Rows sort in the byte order of their keys. The tree nodes of a collection are addressed by its
//! id rather than by its key, so renaming or deleting it changes only the key's row at once.
//!
//! Each logical database is a space. Flushing a database gives it a new space and retires the old
//! one, in constant time. A key is absent once the log clock reaches its expiry time, even if its
//! row still exists. The row is deleted when a write accesses the key or a clock entry finds it in
//! the index. Keys hidden by a range removal are treated the same way.
//!
//! Invariants: a key has exactly one `D` row if it has an expiry time, and none otherwise.
//! Likewise, a hash has one `H` row exactly if it has expiring fields. A database's counts equal
//! the numbers of its `K`, `D` and `H` rows, and its `earliest_ms` is not after its first `D` or
//! `H` row.
//!
//! All results depend only on rows and arguments, so they are the same on every node.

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

/// The length of the space and tag at the start of a row key.
const PREFIX_BYTES: usize = 5;

fn prefix(space: u32, tag: u8) -> [u8; PREFIX_BYTES] {
    let [a, b, c, d] = space.to_be_bytes();
    [a, b, c, d, tag]
}

/// Returns the row key under which a key is stored.
fn key_row(space: u32, key: &[u8]) -> Bytes {
    let mut row = BytesMut::with_capacity(PREFIX_BYTES + key.len());
    row.put_slice(&prefix(space, TAG_KEY));
    row.put_slice(key);
    row.freeze()
}

/// Returns a key's row key in the index by expiry time.
fn deadline_row(space: u32, deadline_ms: u64, key: &[u8]) -> Bytes {
    index_row(space, TAG_DEADLINE, deadline_ms, key)
}

/// Returns a key's row key in the expiry index with this tag.
fn index_row(space: u32, tag: u8, deadline_ms: u64, key: &[u8]) -> Bytes {
    let mut row = BytesMut::with_capacity(PREFIX_BYTES + 8 + key.len());
    row.put_slice(&prefix(space, tag));
    row.put_u64(deadline_ms);
    row.put_slice(key);
    row.freeze()
}

/// Calls `with` with the result of [`key_row`], which is built on the stack if the key is short.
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
