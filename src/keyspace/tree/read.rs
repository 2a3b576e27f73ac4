//! Looking at a tree's elements.

use bytes::Bytes;

use super::branch::{Child, Search, child_at, children, skip_bare};
use super::cache::Node;
use super::leaf::{Entry, entries, entry_at, find};
use super::order::{Form, Order, SortKey, bytes_of_cursor, cursor_of};
use crate::store::StoreError;

/// Where a tree's nodes come from.
pub trait Nodes {
    /// Why there is none.
    type Error: From<StoreError>;

    /// The bytes of a node.
    fn node(&self, node: u64) -> Result<Node<'_>, Self::Error>;
}

/// An element.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Found {
    /// Its name, or all there is.
    pub name: Bytes,
    /// Its value; empty where elements are single strings.
    pub value: Bytes,
}

impl Found {
    fn new(leaf: &Node, entry: &Entry) -> Found {
        Found { name: leaf.slice(entry.name.clone()), value: leaf.slice(entry.value.clone()) }
    }
}

/// Reads one tree.
pub struct Reader<'a, N> {
    /// Where its nodes are.
    pub nodes: &'a N,
    /// What its elements are.
    pub form: Form,
    /// Of its root.
    pub level: u8,
    /// Its root.
    pub root: Node<'a>,
}

impl<'a, N: Nodes> Reader<'a, N> {
    fn search<'s>(&'s self, level: u8, branch: &'s [u8]) -> Search<'s, N> {
        Search { nodes: self.nodes, form: self.form, level, branch }
    }

    /// The element of this name.
    pub fn find(&self, name: &[u8]) -> Result<Option<Found>, N::Error> {
        let (key, mut leaf) = (SortKey::new(self.form.order, name), self.root.clone());
        for level in (1..=self.level).rev() {
            leaf = self.nodes.node(self.search(level, &leaf).child(&key)?.node)?;
        }
        Ok(find(&leaf, name, self.form)?.map(|entry| Found::new(&leaf, &entry)))
    }

    /// How many elements are before these bytes, where they are in the order of theirs.
    pub fn rank(&self, bytes: &[u8]) -> Result<u64, N::Error> {
        let (key, mut rank) = (SortKey::exact(bytes), 0);
        let mut node = self.root.clone();
        for level in (1..=self.level).rev() {
            let (child, before) = self.search(level, &node).child_with_rank(&key)?;
            rank += before;
            node = self.nodes.node(child.node)?;
        }
        let mut at = 0;
        while let Some(entry) = entry_at(&node, at, self.form)? {
            if key.compare(&node, entry.name.clone()).is_le() {
                break;
            }
            rank += 1;
            at = entry.end();
        }
        Ok(rank)
    }

    /// Visits elements from the one that has `skip` before it (behind it, when `reverse`) until `visit` answers
    /// false.
    pub fn scan(
        &self,
        mut skip: u64,
        reverse: bool,
        visit: &mut dyn FnMut(Found) -> Result<bool, N::Error>,
    ) -> Result<(), N::Error> {
        self.walk(&self.root, self.level, &mut skip, reverse, visit).map(drop)
    }

    /// Whether to go on.
    fn walk(
        &self,
        node: &Node,
        level: u8,
        skip: &mut u64,
        reverse: bool,
        visit: &mut dyn FnMut(Found) -> Result<bool, N::Error>,
    ) -> Result<bool, N::Error> {
        if level == 0 && !reverse {
            let mut at = 0;
            while let Some(entry) = entry_at(node, at, self.form)? {
                at = entry.end();
                if *skip > 0 {
                    *skip -= 1;
                } else if !visit(Found::new(node, &entry))? {
                    return Ok(false);
                }
            }
            return Ok(true);
        }
        if level == 0 {
            for entry in entries(node, self.form)?.iter().rev() {
                if *skip > 0 {
                    *skip -= 1;
                } else if !visit(Found::new(node, entry))? {
                    return Ok(false);
                }
            }
            return Ok(true);
        }
        let (mut behind, mut at) = (Vec::new(), 0);
        if !reverse {
            (at, *skip) = skip_bare(node, *skip);
        }
        let mut below = |child: &Child| -> Result<bool, N::Error> {
            if *skip >= child.count {
                *skip -= child.count;
                return Ok(true);
            }
            self.walk(&self.nodes.node(child.node)?, level - 1, skip, reverse, visit)
        };
        while let Some(child) = child_at(node, at, 0)? {
            at = child.separator.end;
            if reverse {
                behind.push(child);
            } else if !below(&child)? {
                return Ok(false);
            }
        }
        for child in behind.iter().rev() {
            if !below(child)? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Visits elements in the order of hashes from a cursor on, at least `count` if there are as many, and
    /// answers the next cursor; 0 is the beginning, and the end. An element that is there from the first page to
    /// the last comes exactly once, whatever happens to the others.
    pub fn page(
        &self,
        cursor: u64,
        count: u64,
        visit: &mut dyn FnMut(Found) -> Result<bool, N::Error>,
    ) -> Result<u64, N::Error> {
        assert_eq!(self.form.order, Order::Hash, "only hashes have cursors");
        let (mut from, mut visited) = (bytes_of_cursor(cursor).to_vec(), 0);
        loop {
            let (leaf, next) = self.leaf_of(&SortKey::exact(&from))?;
            let mut at = 0;
            while let Some(entry) = entry_at(&leaf, at, self.form)? {
                at = entry.end();
                let name = &leaf[entry.name.clone()];
                // The leaf may have been joined with one that was visited.
                if cursor == 0 || SortKey::new(Order::Hash, name).cursor() >= cursor {
                    visited += 1;
                    if !visit(Found::new(&leaf, &entry))? {
                        return Ok(0);
                    }
                }
            }
            let Some(next) = next else { return Ok(0) };
            // Elements with one hash may be in several leaves; a cursor cannot tell them apart.
            let is_clean = next.len() <= bytes_of_cursor(0).len();
            if visited >= count && is_clean {
                return Ok(cursor_of(&next));
            }
            from = next;
        }
    }

    /// The leaf in which an element of this key is or would be, and the separator behind it.
    fn leaf_of(&self, key: &SortKey) -> Result<(Node<'a>, Option<Vec<u8>>), N::Error> {
        let (mut node, mut next) = (self.root.clone(), None);
        for level in (1..=self.level).rev() {
            let search = self.search(level, &node);
            let child = search.child(key)?;
            if let Some(behind) = child_at(&node, child.separator.end, 0)? {
                next = Some(search.lower_bound(&behind)?);
            }
            node = self.nodes.node(child.node)?;
        }
        Ok((node, next))
    }
}

/// How many elements are below a node; an error where a branch counts others. For tests: it looks at all of them.
pub fn sum_of_elements(
    level: u8,
    node: &[u8],
    form: Form,
    read: &dyn Fn(u64) -> Result<Bytes, StoreError>,
) -> Result<u64, StoreError> {
    if level == 0 {
        return Ok(entries(node, form)?.len() as u64);
    }
    let mut sum = 0;
    for child in children(node)? {
        let found = sum_of_elements(level - 1, &read(child.node)?, form, read)?;
        if found != child.count {
            let what = format!("a branch that counts {} elements where {found} are", child.count);
            return Err(StoreError::Damaged(what));
        }
        sum += found;
    }
    Ok(sum)
}
