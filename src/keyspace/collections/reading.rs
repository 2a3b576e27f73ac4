//! Reads a collection through a view.

use bytes::Bytes;

use super::allowance::{ReadError, steps_of};
use super::fields::Expired;
use super::header::is_past;
use super::stale_members::is_valid;
use super::{Header, Stored, Type, View};
use crate::keyspace::tree::{Content, Form, Found, Node, Nodes, Order, Place, Reader, read_node};
use crate::store::StoreError;

/// Strings in insertion position: the elements of a list.
pub(super) const PLACES: Form = Form { order: Order::Place, pairs: false };
/// Strings in hash order: the members of a set.
pub(super) const NAMES: Form = Form { order: Order::Hash, pairs: false };
/// Pairs in hash order: the fields of a hash, or the member index of a sorted set.
pub(super) const FIELDS: Form = Form { order: Order::Hash, pairs: true };
/// Strings in byte order, such as the score tree of a sorted set.
pub(super) const SCORES: Form = Form { order: Order::Bytes, pairs: false };

/// Pairs in byte order: all trees of a stream.
pub(super) const ENTRIES: Form = Form { order: Order::Bytes, pairs: true };

/// Visiting this many elements costs one step.
pub(super) const ELEMENTS_OF_STEP: u64 = 8;

/// The length of an encoded score.
pub(super) const SCORE_BYTES: usize = 8;

/// Returns the layout of a collection's first tree.
pub(super) fn form_of(kind: Type) -> Form {
    match kind {
        Type::List => PLACES,
        Type::Hash => FIELDS,
        Type::Set => NAMES,
        Type::SortedSet => SCORES,
        Type::Stream => ENTRIES,
        Type::String => panic!("a string is no collection"),
    }
}

/// Returns the layout of each tree of a collection that has this many trees.
pub(super) fn forms_of(kind: Type, trees: usize) -> Vec<Form> {
    let more = if kind == Type::Stream { [ENTRIES, ENTRIES] } else { [FIELDS, SCORES] };
    let more = more.into_iter().take(trees - 1);
    std::iter::once(form_of(kind)).chain(more).collect()
}

/// Encodes a score so that byte order equals numeric order. 0 and -0 are equal, so they share one
/// encoding.
pub fn score_bytes(score: f64) -> [u8; SCORE_BYTES] {
    let bits = if score == 0.0 { 0 } else { score.to_bits() };
    let ordered = if bits >> 63 == 0 { bits | 1 << 63 } else { !bits };
    ordered.to_be_bytes()
}

/// Decodes the score at the start of `bytes`.
pub fn score_of(bytes: &[u8]) -> Option<f64> {
    let ordered = u64::from_be_bytes(*bytes.first_chunk()?);
    Some(f64::from_bits(if ordered >> 63 == 1 { ordered & !(1 << 63) } else { !ordered }))
}

/// Returns the element of the score tree for a member: the encoded score followed by the member.
pub(super) fn scored(score: f64, member: &[u8]) -> Vec<u8> {
    [&score_bytes(score), member].concat()
}

/// Splits an element of the score tree into score and member.
pub(super) fn split_scored(element: &Bytes) -> Result<(f64, Bytes), StoreError> {
    let score = score_of(element);
    let score = score.ok_or_else(|| StoreError::Damaged("an element without a score".into()))?;
    Ok((score, element.slice(SCORE_BYTES..)))
}

/// A collection as seen through a view. Reads are charged to the view's quota.
pub struct Elements<'v, 'a> {
    nodes: ViewNodes<'v, 'a>,
    kind: Type,
    count: u64,
    content: Content,
    pub(super) expired: Expired,
}

pub(super) struct ViewNodes<'v, 'a> {
    view: &'v View<'a>,
    place: Place,
}

impl Nodes for ViewNodes<'_, '_> {
    type Error = ReadError;

    fn node(&self, node: u64) -> Result<Node<'_>, ReadError> {
        let bytes = read_node(self.view.rows, self.place, node)?;
        self.view.spend(steps_of(&bytes))?;
        Ok(Node::Shared(bytes))
    }
}

impl<'a> View<'a> {
    /// Opens the collection that a key holds.
    pub fn elements<'v>(&'v self, stored: &Stored) -> Result<Elements<'v, 'a>, ReadError> {
        let content = Content::decode(&stored.content())?;
        let id = content.rooted.map(|rooted| rooted.id).unwrap_or_default();
        let nodes = ViewNodes { view: self, place: Place { space: self.database.space, id } };
        let Header { kind, size, fields, .. } = stored.header;
        let expired = Expired::default();
        let mut elements = Elements { nodes, kind, count: size, content, expired };
        if is_past(fields.first_ms, self.now_ms()) {
            elements.expired = elements.count_expired()?;
        }
        Ok(elements)
    }
}

/// A callback that receives an element and returns whether to continue.
pub type Visit<'f> = dyn FnMut(Found) -> Result<bool, ReadError> + 'f;

impl<'v, 'a> Elements<'v, 'a> {
    /// Returns the number of elements, without expired fields.
    pub fn count(&self) -> u64 {
        self.count - self.gone()
    }

    /// Returns the collection's type.
    pub fn kind(&self) -> Type {
        self.kind
    }

    /// Returns the size of all elements in bytes.
    pub fn bytes(&self) -> u64 {
        self.content.bytes
    }

    /// Returns whether this is a sorted set whose member index has stale entries.
    pub fn has_stale_entries(&self) -> bool {
        self.content.stale.is_some()
    }

    /// Returns the view that the collection is read through.
    pub fn view(&self) -> &'v View<'a> {
        self.nodes.view
    }

    pub(super) fn trees(&self) -> usize {
        self.content.trees.len()
    }

    pub(super) fn tree(&self, tree: usize, form: Form) -> Reader<'_, ViewNodes<'v, 'a>> {
        let root = &self.content.trees[tree];
        Reader { nodes: &self.nodes, form, level: root.level, root: root.node.look() }
    }

    pub(super) fn first(&self) -> Reader<'_, ViewNodes<'v, 'a>> {
        self.tree(0, form_of(self.kind))
    }

    /// Returns the value of a hash field, or an empty value for a set member.
    pub fn get(&self, name: &[u8]) -> Result<Option<Bytes>, ReadError> {
        self.view().spend_from_v2(steps_of(name))?;
        match self.first().find(name)? {
            Some(found) if self.shows(name)? => Ok(Some(found.value)),
            _ => Ok(None),
        }
    }

    /// Returns the score of a member of a sorted set.
    pub fn score(&self, member: &[u8]) -> Result<Option<f64>, ReadError> {
        self.view().spend_from_v2(steps_of(member))?;
        if self.content.trees.len() > 1 {
            let Some(entry) = self.tree(1, FIELDS).find(member)? else { return Ok(None) };
            let valid = is_valid(self.content.stale.as_ref(), &entry, &self.first())?;
            return Ok(score_of(&entry.value).filter(|_| valid));
        }
        let root = &self.content.trees[0];
        if root.level == 0 && memchr::memmem::find(&root.node, member).is_none() {
            return Ok(None);
        }
        self.view().spend_from_v2(self.count / ELEMENTS_OF_STEP)?;
        let mut score = None;
        self.first().scan(0, false, &mut |found| {
            if found.name.get(SCORE_BYTES..) == Some(member) {
                score = score_of(&found.name);
            }
            Ok(score.is_none())
        })?;
        Ok(score)
    }

    /// Returns how many members of a sorted set sort before this score and member, which need not
    /// exist.
    pub fn rank(&self, score: f64, member: &[u8]) -> Result<u64, ReadError> {
        self.first().rank(&scored(score, member))
    }

    /// Returns how many members of a sorted set have a lower score, or with `or_equal` at most this
    /// score.
    pub fn below(&self, score: f64, or_equal: bool) -> Result<u64, ReadError> {
        let mut bytes = score_bytes(score);
        if or_equal {
            // This cannot overflow, because only NaN has all bits set.
            bytes = (u64::from_be_bytes(bytes) + 1).to_be_bytes();
        }
        self.first().rank(&bytes)
    }

    /// Visits the elements in order, or in reverse order, after skipping the first `skip`. For
    /// sorted sets, use [`Elements::scan_scored`].
    pub fn scan(&self, skip: u64, reverse: bool, visit: &mut Visit) -> Result<(), ReadError> {
        self.view().spend(1)?;
        let gone = self.gone_names()?;
        // Expired fields do not count towards `skip`, so each skipped field has to be examined.
        let (skip, mut skip_seen) = if gone.is_empty() { (skip, 0) } else { (0, skip) };
        let mut visited = 0;
        self.first().scan(skip, reverse, &mut |found| {
            visited += 1;
            if visited % ELEMENTS_OF_STEP == 0 {
                self.view().spend(1)?;
            }
            if gone.contains(&found.name) {
                return Ok(true);
            }
            if skip_seen > 0 {
                skip_seen -= 1;
                return Ok(true);
            }
            visit(found)
        })
    }

    /// Like [`Elements::scan`], for the members and scores of a sorted set.
    pub fn scan_scored(
        &self,
        skip: u64,
        reverse: bool,
        visit: &mut dyn FnMut(Bytes, f64) -> Result<bool, ReadError>,
    ) -> Result<(), ReadError> {
        self.scan(skip, reverse, &mut |found| {
            let (score, member) = split_scored(&found.name)?;
            visit(member, score)
        })
    }

    /// Returns the element at this rank.
    pub fn at(&self, rank: u64) -> Result<Option<Found>, ReadError> {
        let mut at = None;
        self.scan(rank, false, &mut |found| {
            at = Some(found);
            Ok(false)
        })?;
        Ok(at)
    }

    /// Visits one page of fields or members, and returns the next cursor, or 0 at the end. In a
    /// sorted set, the value is the encoded score ([`score_of`]). A small collection is a single
    /// page.
    pub fn page(&self, cursor: u64, count: u64, visit: &mut Visit) -> Result<u64, ReadError> {
        match (self.kind, self.content.trees.len()) {
            (Type::SortedSet, 1) => {
                self.first().scan(0, false, &mut |Found { name, .. }| {
                    let value = name.slice(..SCORE_BYTES.min(name.len()));
                    visit(Found { name: name.slice(value.len()..), value })
                })?;
                Ok(0)
            }
            (Type::SortedSet, _) => {
                self.tree(1, FIELDS).page(cursor, count, &mut |entry| match is_valid(
                    self.content.stale.as_ref(),
                    &entry,
                    &self.first(),
                )? {
                    true => visit(entry),
                    false => Ok(true),
                })
            }
            _ => self.first().page(cursor, count, &mut |found| match self.shows(&found.name)? {
                true => visit(found),
                false => Ok(true),
            }),
        }
    }
}

#[test]
fn scores_are_in_the_order_of_their_bytes() {
    let scores = [
        f64::NEG_INFINITY,
        f64::MIN,
        -1.5,
        -1.0,
        -f64::MIN_POSITIVE,
        0.0,
        5e-324,
        1.0,
        1.5,
        f64::MAX,
        f64::INFINITY,
    ];
    assert!(scores.is_sorted_by(|one, other| score_bytes(*one) < score_bytes(*other)));
    assert!(scores.iter().all(|score| score_of(&score_bytes(*score)) == Some(*score)));
    assert_eq!(score_bytes(-0.0), score_bytes(0.0));
}
