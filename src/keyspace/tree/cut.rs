//! Removes a range of adjacent elements by cutting out whole subtrees.

use std::ops::Range;

use super::branch::{children, encode};
use super::cache::{Cache, Data};
use super::content::{NodeList, Root};
use super::damaged;
use super::leaf::entry_at;
use super::order::Form;
use crate::store::{Rows, StoreError};

impl Root {
    /// Removes the elements at these ranks, in a time that depends only on the tree's height.
    /// Subtrees that are cut out are added to `gone`, and the caller must delete them. The cache
    /// must not hold modified nodes.
    pub fn remove_range(
        &mut self,
        form: Form,
        places: Range<u64>,
        rows: &dyn Rows,
        cache: &mut Cache,
        gone: &mut NodeList,
    ) -> Result<(), StoreError> {
        let node = std::mem::take(&mut self.node);
        self.node = Cut { form, rows, cache, gone }.node(self.level, node, places)?;
        self.sink(cache, rows)
    }
}

struct Cut<'c> {
    form: Form,
    rows: &'c dyn Rows,
    cache: &'c mut Cache,
    gone: &'c mut NodeList,
}

impl Cut<'_> {
    fn node(&mut self, level: u8, node: Data, places: Range<u64>) -> Result<Data, StoreError> {
        if level == 0 { self.leaf(node, places) } else { self.branch(level, &node, places) }
    }

    fn leaf(&self, mut leaf: Data, places: Range<u64>) -> Result<Data, StoreError> {
        let (mut at, mut begin) = (0, 0);
        for place in 0..places.end {
            if place == places.start {
                begin = at;
            }
            let entry = entry_at(&leaf, at, self.form)?;
            at = entry.ok_or_else(|| damaged("leaf: it has fewer elements"))?.end();
        }
        leaf.splice(begin..at, &[]);
        Ok(leaf)
    }

    fn branch(&mut self, level: u8, node: &[u8], places: Range<u64>) -> Result<Data, StoreError> {
        let (mut left, mut begin) = (Vec::new(), 0);
        for mut child in children(node)? {
            let end = begin + child.count;
            let cut = places.start.max(begin)..places.end.min(end);
            if cut.is_empty() {
                left.push(child);
            } else if cut == (begin..end) {
                self.gone.0.push((level - 1, child.node));
            } else {
                let node = self.cache.take(self.rows, child.node)?;
                let node = self.node(level - 1, node, cut.start - begin..cut.end - begin)?;
                self.cache.put(child.node, node);
                child.count -= cut.end - cut.start;
                left.push(child);
            }
            begin = end;
        }
        Ok(Data::Own(encode(&left)))
    }
}
