//! Collections: elements in order, with their number known under every branch.
//!
//! A collection's beginning is in its key's row, behind the header. As long as all elements fit there, that
//! row is all there is. What grows past [`NODE_BYTES_MAX`] becomes a B+ tree whose nodes are rows of their own:
//!
//! ```text
//! content:  0, then a leaf                                        a small collection
//!           1, id: index u64 and number u32, next node u48, bytes u64,
//!              then for each tree: level u8, length, root node    a large one, or one of several trees
//!           2, as 1, with [`StaleMembers`] before the trees       a sorted set with stale index entries
//! row:      [space u32]['L'][id][node u48], a node
//! leaf:     entries: a string, or a name and a value: two strings
//! branch:   children: node u48, number of elements below it u48, separator: string
//! string:   length, bytes
//! length:   LEB128, at most five bytes
//! ```
//!
//! Numbers are big-endian. Level 0 is a leaf. A child's separator is not after its first element and after the
//! last one of the child before; the first child's is empty.
//!
//! From cluster version 2 on, a separator is truncated to [`SEPARATOR_BYTES_MAX`], and the highest bit of its child's
//! node number marks that. Elements that start with a truncated separator can be on both sides of it, so a search for
//! one compares with the child's first element.
//!
//! | Order | Elements | Separators |
//! |---|---|---|
//! | [`Order::Place`] | where they were put: lists | all empty |
//! | [`Order::Hash`] | leaves by the names' hashes, within a leaf as they came: fields and members | first bytes of hash (48 bits of XXH3) and name |
//! | [`Order::Bytes`] | by their bytes: scores with members | first bytes of the element |
//!
//! So small hashes and sets keep the order in which they were made, as in Redis, a scan of large ones has a
//! number for a cursor that is good on every node and after each change, and an element chosen by its place is
//! any of them with the same probability.
//!
//! What an update costs grows with the logarithm of the size. Everything depends on rows and arguments
//! only, so the nodes are the same everywhere: [`NODE_BYTES_MAX`] and the rules of `edit.rs` are a part of the
//! format.

mod branch;
mod build;
mod cache;
mod content;
mod cut;
mod edit;
mod leaf;
mod merge;
mod order;
mod read;
mod retain;
#[cfg(test)]
mod tests;

pub use build::Builder;
pub use cache::{Cache, Changing, Data, Node, read as read_node};
pub use content::{Content, NodeList, Root, Rooted, StaleMembers};
pub use edit::{Action, Seek};
pub use leaf::{entry_bytes, put_string, string_at};
pub use merge::Element;
pub use order::{Form, Order, cursor_of, hash_order};
pub use read::{Found, Nodes, Reader, sum_of_elements};
pub use retain::Keep;

use crate::store::StoreError;

/// The maximum size of a node that has more than one element.
pub const NODE_BYTES_MAX: usize = 2 << 10;
/// A node that shrinks below this size is merged with a sibling, subject to [`JOINED_BYTES_MAX`].
const NODE_BYTES_MIN: usize = NODE_BYTES_MAX / 4;
/// Two nodes are merged only up to this total size, so that the result does not split again soon.
const JOINED_BYTES_MAX: usize = NODE_BYTES_MAX / 4 * 3;

/// A branch holds at most two separators of this length, so it stays far below the row limit.
pub const SEPARATOR_BYTES_MAX: usize = 64 << 10;

/// The tag of the rows that hold tree nodes.
pub const NODE_TAG: u8 = crate::store::UNSCANNED_TAG;

/// The length of a node number or an element count.
const U48_BYTES: usize = 6;

/// Identifies the collection that a node belongs to. A collection gets an id when it outgrows its
/// key's row, and ids are never reused.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Id {
    /// The index of the log entry that allocated the id.
    pub index: u64,
    /// The id's number within that entry, starting at 1.
    pub number: u32,
}

/// The common prefix of the rows that hold a collection's nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Place {
    /// The space of the collection's database.
    pub space: u32,
    /// The collection's id.
    pub id: Id,
}

/// The length of a node's row key.
const ROW_BYTES: usize = 4 + 1 + 8 + 4 + U48_BYTES;

impl Place {
    /// Returns the row key of a node.
    pub fn row(&self, node: u64) -> [u8; ROW_BYTES] {
        let mut row = [0; ROW_BYTES];
        row[..4].copy_from_slice(&self.space.to_be_bytes());
        row[4] = NODE_TAG;
        row[5..13].copy_from_slice(&self.id.index.to_be_bytes());
        row[13..17].copy_from_slice(&self.id.number.to_be_bytes());
        row[17..].copy_from_slice(&u48(node));
        row
    }
}

fn u48(number: u64) -> [u8; U48_BYTES] {
    let [0, 0, rest @ ..] = number.to_be_bytes() else {
        panic!("{number} takes more than 48 bits")
    };
    rest
}

#[inline]
fn read_u48(bytes: &[u8]) -> Option<u64> {
    let [a, b, c, d, e, f] = *bytes.first_chunk::<U48_BYTES>()?;
    Some(u64::from_be_bytes([0, 0, a, b, c, d, e, f]))
}

fn damaged(what: &str) -> StoreError {
    StoreError::Damaged(format!("a collection's {what}"))
}
