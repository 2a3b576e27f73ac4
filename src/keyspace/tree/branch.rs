//! Nodes that hold other nodes.

use std::cmp::Ordering;
use std::ops::Range;

use super::leaf::{length_bytes, put_string, string_at};
use super::order::SortKey;
use super::{U48_BYTES, damaged, read_u48, u48};
use crate::store::StoreError;

/// A child, by where it is in its branch.
#[derive(Clone, Debug)]
pub struct Child {
    /// Which of the children, from 0.
    pub number: usize,
    /// Its node.
    pub node: u64,
    /// Elements below it,
    pub count: u64,
    /// and where that number is.
    pub count_at: usize,
    /// Its separator.
    pub separator: Range<usize>,
}

/// The child that begins at `at`; `None`: that is the end.
#[inline]
pub fn child_at(branch: &[u8], at: usize, number: usize) -> Result<Option<Child>, StoreError> {
    if at == branch.len() {
        return Ok(None);
    }
    let count_at = at + U48_BYTES;
    let child = || {
        let (node, count) = (read_u48(branch.get(at..)?)?, read_u48(branch.get(count_at..)?)?);
        let separator = string_at(branch, count_at + U48_BYTES)?;
        Some(Child { number, node, count, count_at, separator })
    };
    child().map(Some).ok_or_else(|| damaged("branch"))
}

/// The last child whose separator is not after the key.
pub fn by_key(branch: &[u8], key: &SortKey) -> Result<Child, StoreError> {
    by_key_passing(branch, key, |_| ())
}

/// The same, and how many elements are below the children before it.
pub fn by_key_with_rank(branch: &[u8], key: &SortKey) -> Result<(Child, u64), StoreError> {
    let mut count = 0;
    let add = |at: usize| count += read_u48(&branch[at + U48_BYTES..]).unwrap_or(0);
    let child = by_key_passing(branch, key, add)?;
    let before = count - child.count;
    Ok((child, before))
}

/// `pass` gets the offset of each child up to the one that is found, and of that.
fn by_key_passing(
    branch: &[u8],
    key: &SortKey,
    mut pass: impl FnMut(usize),
) -> Result<Child, StoreError> {
    let (mut number, mut found_at, mut at) = (0, 0, 0);
    while at < branch.len() {
        let separator = string_at(branch, at + 2 * U48_BYTES).ok_or_else(|| damaged("branch"))?;
        let next = separator.end;
        if at > 0 && key.compare(branch, separator) == Ordering::Less {
            break;
        }
        pass(at);
        (number, found_at, at) = (number + usize::from(at > 0), at, next);
    }
    child_at(branch, found_at, number)?.ok_or_else(|| damaged("branch without children"))
}

/// The child in which the element of this rank is, and its rank there. `behind`: the place behind a child's last
/// element counts as one of the child.
pub fn by_rank(branch: &[u8], rank: u64, behind: bool) -> Result<(Child, u64), StoreError> {
    let (mut at, mut left) = skip_bare(branch, rank);
    let mut number = at / BARE_CHILD_BYTES;
    while let Some(child) = child_at(branch, at, number)? {
        if left < child.count || behind && left == child.count {
            return Ok((child, left));
        }
        left -= child.count;
        at = child.separator.end;
        number += 1;
    }
    Err(damaged("branch: it has fewer elements than it says"))
}

/// Bytes of a child without a separator, as all are in lists.
const BARE_CHILD_BYTES: usize = 2 * U48_BYTES + 1;

/// Passes children without a separator that end before this rank: the offset behind them, and the rank from there. They
/// are equally long, so no step waits for the one before.
pub fn skip_bare(branch: &[u8], mut rank: u64) -> (usize, u64) {
    let mut at = 0;
    for child in branch.as_chunks::<BARE_CHILD_BYTES>().0 {
        let [.., a, b, c, d, e, f, 0] = *child else { break };
        let count = u64::from_be_bytes([0, 0, a, b, c, d, e, f]);
        if count >= rank {
            break;
        }
        (at, rank) = (at + BARE_CHILD_BYTES, rank - count);
    }
    (at, rank)
}

/// All children, to change them.
pub fn children(branch: &[u8]) -> Result<Vec<Member>, StoreError> {
    let (mut all, mut at) = (Vec::new(), 0);
    while let Some(child) = child_at(branch, at, all.len())? {
        at = child.separator.end;
        let separator = branch[child.separator].to_vec();
        all.push(Member { node: child.node, count: child.count, separator });
    }
    Ok(all)
}

/// A child by itself.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Member {
    pub node: u64,
    pub count: u64,
    pub separator: Vec<u8>,
}

impl Member {
    pub fn bytes(&self) -> usize {
        2 * U48_BYTES + length_bytes(self.separator.len()) + self.separator.len()
    }
}

/// The branch that has these children. The first one's separator is left out.
pub fn encode(children: &[Member]) -> Vec<u8> {
    let mut out = Vec::with_capacity(children.iter().map(Member::bytes).sum());
    for (at, child) in children.iter().enumerate() {
        out.extend_from_slice(&u48(child.node));
        out.extend_from_slice(&u48(child.count));
        put_string(&mut out, if at == 0 { &[] } else { &child.separator });
    }
    out
}
