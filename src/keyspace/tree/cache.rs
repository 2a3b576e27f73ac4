//! Caches tree nodes while a collection is edited, so that each node is read and written once.

use std::collections::BTreeMap;
use std::ops::{Deref, Range};

use bytes::Bytes;

use super::{NODE_BYTES_MAX, Nodes, Place, damaged};
use crate::keyspace::parts::part_of;
use crate::store::{Rows, RowsMut, StoreError};

/// The bytes of a node, copied on the first write.
#[derive(Clone, Debug)]
pub enum Data {
    /// The bytes as they are in the store.
    Shared(Bytes),
    /// Modified bytes.
    Own(Vec<u8>),
}

impl Data {
    /// Replaces the bytes in `range` with `new`.
    pub fn splice(&mut self, range: Range<usize>, new: &[u8]) {
        match self {
            Data::Shared(old) => {
                *self = Data::Own([&old[..range.start], new, &old[range.end..]].concat());
            }
            Data::Own(bytes) => {
                let (before, behind) = (bytes.len(), range.start + new.len());
                if new.len() > range.len() {
                    bytes.resize(before + new.len() - range.len(), 0);
                }
                bytes.copy_within(range.end..before, behind);
                bytes.truncate(before - range.len() + new.len());
                bytes[range.start..behind].copy_from_slice(new);
            }
        }
    }

    /// Returns a range of the bytes.
    pub fn slice(&self, range: Range<usize>) -> Bytes {
        self.look().slice(range)
    }

    /// Borrows the bytes for reading.
    pub fn look(&self) -> Node<'_> {
        match self {
            Data::Shared(bytes) => Node::Shared(bytes.clone()),
            Data::Own(bytes) => Node::Own(bytes),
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
            Data::Own(bytes) => bytes,
        }
    }
}

/// The bytes of a node, for reading.
#[derive(Clone, Debug)]
pub enum Node<'a> {
    /// The bytes as they are in the store.
    Shared(Bytes),
    /// Modified bytes in the cache.
    Own(&'a [u8]),
}

impl Node<'_> {
    /// Returns a range of the bytes.
    pub fn slice(&self, range: Range<usize>) -> Bytes {
        match self {
            Node::Shared(bytes) => part_of(bytes, range),
            Node::Own(bytes) => Bytes::copy_from_slice(&bytes[range]),
        }
    }
}

impl Deref for Node<'_> {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        match self {
            Node::Shared(bytes) => bytes,
            Node::Own(bytes) => bytes,
        }
    }
}

/// The nodes of one collection that an item of an entry has read, changed and deleted.
pub struct Cache {
    place: Place,
    next_node: u64,
    /// Nodes with this number or a higher one are not in the store yet.
    first_new: u64,
    /// Whether branches that are split or built get truncated separators, as from cluster version 2 on.
    pub(super) truncates_separators: bool,
    /// The cached nodes by number. `None` marks a deleted node.
    nodes: BTreeMap<u64, Option<Data>>,
    /// The total length of `nodes`.
    bytes: usize,
}

impl Cache {
    /// Creates an empty cache. `next_node` must be higher than the number of every existing node.
    pub fn new(place: Place, next_node: u64, truncates_separators: bool) -> Cache {
        let nodes = BTreeMap::new();
        Cache { place, next_node, first_new: next_node, truncates_separators, nodes, bytes: 0 }
    }

    /// Writes the changes and empties the cache.
    pub fn flush(&mut self, rows: &mut dyn RowsMut) {
        let empty = Cache::new(self.place, self.next_node, self.truncates_separators);
        std::mem::replace(self, empty).write(rows);
    }

    /// Returns the bytes of the nodes that are held in memory.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Accounts for a node that has left `nodes`, and returns it.
    fn release(&mut self, old: Option<Option<Data>>) -> Option<Option<Data>> {
        self.bytes -= old.iter().flatten().map(|data| data.len()).sum::<usize>();
        old
    }

    /// Returns where the nodes are stored.
    pub fn place(&self) -> Place {
        self.place
    }

    /// Returns the number that the next new node gets.
    pub fn next_node(&self) -> u64 {
        self.next_node
    }

    pub(super) fn take(&mut self, rows: &dyn Rows, node: u64) -> Result<Data, StoreError> {
        let old = self.nodes.remove(&node);
        match self.release(old) {
            Some(found) => found.ok_or_else(|| damaged("branch: it has a node that was deleted")),
            None => read(rows, self.place, node).map(Data::Shared),
        }
    }

    pub(super) fn put(&mut self, node: u64, data: Data) {
        self.bytes += data.len();
        let old = self.nodes.insert(node, Some(data));
        self.release(old);
    }

    pub(super) fn add(&mut self, data: Data) -> u64 {
        let node = self.next_node;
        self.next_node += 1;
        let data = match data {
            // The bytes are not stored under the new number yet, so they have to be written.
            Data::Shared(bytes) => Data::Own(bytes.into()),
            own => own,
        };
        self.put(node, data);
        node
    }

    pub(super) fn delete(&mut self, node: u64) {
        let old = match node < self.first_new {
            true => self.nodes.insert(node, None),
            false => self.nodes.remove(&node),
        };
        self.release(old);
    }

    /// Writes the modified nodes and deletes the deleted ones.
    pub fn write(self, rows: &mut dyn RowsMut) {
        for (node, data) in self.nodes {
            let row = self.place.row(node);
            match data {
                Some(Data::Own(bytes)) => rows.put(&row, Bytes::from(bytes)),
                Some(Data::Shared(_)) => {}
                None => rows.delete(&row),
            }
        }
    }
}

/// Reads a tree node from the rows.
pub fn read(rows: &dyn Rows, place: Place, node: u64) -> Result<Bytes, StoreError> {
    rows.get(&place.row(node))?
        .inspect(|bytes| prefetch(bytes))
        .ok_or_else(|| damaged("node: it is missing"))
}

/// Loads a whole node into the processor's cache. A search finds each element from the length of
/// the previous one, and would otherwise wait for one cache line after the other.
fn prefetch(node: &[u8]) {
    const LINE_BYTES: usize = 64;
    let lines = node[..node.len().min(NODE_BYTES_MAX)].as_chunks::<LINE_BYTES>().0;
    std::hint::black_box(lines.iter().fold(0, |all, line| all ^ line[0]));
}

/// Reads nodes from the cache, or from the rows if they are not cached.
pub struct Changing<'a> {
    /// The stored nodes.
    pub rows: &'a dyn Rows,
    /// The changes that are not written yet.
    pub cache: &'a Cache,
}

impl Nodes for Changing<'_> {
    type Error = StoreError;

    fn node(&self, node: u64) -> Result<Node<'_>, StoreError> {
        match self.cache.nodes.get(&node) {
            Some(Some(data)) => Ok(data.look()),
            Some(None) => Err(damaged("branch: it has a node that was deleted")),
            None => read(self.rows, self.cache.place, node).map(Node::Shared),
        }
    }
}
