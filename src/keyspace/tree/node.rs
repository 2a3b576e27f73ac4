//! The bytes of a tree node, and the trait through which trees read their nodes.

use std::cell::OnceCell;
use std::ops::{Deref, Range};

use bytes::Bytes;

use super::NODE_BYTES_MAX;
use crate::keyspace::limits::slices::part_of;
use crate::store::{Splice, StoreError};

/// A source of tree nodes.
pub trait Nodes {
    /// The error of a failed read.
    type Error: From<StoreError>;

    /// Returns the bytes of a node.
    fn node(&self, node: u64) -> Result<Node<'_>, Self::Error>;
}

/// The bytes of a node. They are copied when a changed node is read or changed again.
#[derive(Clone, Debug)]
pub enum Data {
    /// The bytes as they are in the store.
    Shared(Bytes),
    /// The stored bytes with one change, and the result once it has been read. Most commands change
    /// a node once and do not read it again, so the store can edit its own copy in place.
    Spliced(Box<(Splice, OnceCell<Vec<u8>>)>),
    /// Modified bytes.
    Owned(Vec<u8>),
}

impl Data {
    /// Returns the number of bytes, without copying them.
    pub fn len(&self) -> usize {
        match self {
            Data::Spliced(spliced) => spliced.0.value_bytes(),
            _ => self.deref().len(),
        }
    }

    /// Returns whether the node has no bytes.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Appends the bytes to `out`.
    pub fn append_to(&self, out: &mut Vec<u8>) {
        match self {
            Data::Spliced(it) => it.0.parts().iter().for_each(|part| out.extend_from_slice(part)),
            _ => out.extend_from_slice(self),
        }
    }

    /// Replaces the bytes in `range` with `new`.
    pub fn splice(&mut self, range: Range<usize>, new: &[u8]) {
        match self {
            Data::Shared(old) if old.len().max(new.len()) <= NODE_BYTES_MAX => {
                let splice = Splice { old: std::mem::take(old), range, new: new.to_vec() };
                *self = Data::Spliced(Box::new((splice, OnceCell::new())));
            }
            Data::Shared(old) => {
                *self = Data::Owned([&old[..range.start], new, &old[range.end..]].concat());
            }
            Data::Spliced(spliced) => {
                let (first, result) = &mut **spliced;
                *self = Data::Owned(result.take().unwrap_or_else(|| first.parts().concat()));
                self.splice(range, new);
            }
            Data::Owned(bytes) => {
                let (before, after) = (bytes.len(), range.start + new.len());
                if new.len() > range.len() {
                    bytes.resize(before + new.len() - range.len(), 0);
                }
                bytes.copy_within(range.end..before, after);
                bytes.truncate(before - range.len() + new.len());
                bytes[range.start..after].copy_from_slice(new);
            }
        }
    }

    /// Returns a range of the bytes.
    pub fn slice(&self, range: Range<usize>) -> Bytes {
        self.as_node().slice(range)
    }

    /// Borrows the bytes for reading.
    pub fn as_node(&self) -> Node<'_> {
        match self {
            Data::Shared(bytes) => Node::Shared(bytes.clone()),
            Data::Spliced(_) | Data::Owned(_) => Node::Owned(self),
        }
    }
}

impl Default for Data {
    fn default() -> Data {
        Data::Shared(Bytes::new())
    }
}

impl Deref for Data {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        match self {
            Data::Shared(bytes) => bytes,
            Data::Spliced(spliced) => spliced.1.get_or_init(|| spliced.0.parts().concat()),
            Data::Owned(bytes) => bytes,
        }
    }
}

/// The bytes of a node, for reading.
#[derive(Clone, Debug)]
pub enum Node<'a> {
    /// The bytes as they are in the store.
    Shared(Bytes),
    /// The modified bytes of a tree node, borrowed from the node cache.
    Owned(&'a [u8]),
}

impl Node<'_> {
    /// Returns a range of the bytes.
    pub fn slice(&self, range: Range<usize>) -> Bytes {
        match self {
            Node::Shared(bytes) => part_of(bytes, range),
            Node::Owned(bytes) => Bytes::copy_from_slice(&bytes[range]),
        }
    }
}

impl Deref for Node<'_> {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        match self {
            Node::Shared(bytes) => bytes,
            Node::Owned(bytes) => bytes,
        }
    }
}
