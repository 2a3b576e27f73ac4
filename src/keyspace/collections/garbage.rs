//! Nodes of collections that are gone: deleted, expired, overwritten.
//!
//! To delete a million elements in one entry would hold up everyone behind it. The key's row goes at once, and
//! with it the only way to the nodes. If they are more than a few, the entry puts the topmost of them in a queue,
//! and clock entries delete the rest from there, a bounded number each. All of it is rows and entries, so it is the
//! same on every node. The nodes of an emptied database go with its space.
//!
//! ```text
//! row:    space 0, tag `G`                the queue, while there is one
//! value:  first u64, next u64, stepped_ms u64
//!
//! row:    space 0, tag `G`, number u64    one collection, first <= number < next
//! value:  space u32, id: index u64, number u32, then nodes: level u8, node u48
//!         or space u32, 12 zero bytes, key: a sorted set to purge (`stale_members.rs`)
//! ```

use std::collections::BTreeSet;

use bytes::{Buf, BufMut, Bytes, BytesMut};

use super::removals::STEP_EVERY_MS;
use super::{Keyspace, key_row};
use crate::keyspace::Stored;
use crate::keyspace::tree::{Content, Id, NODE_BYTES_MAX, NodeList, Place};
use crate::planted::{Bug, plants};
use crate::store::{Rows, RowsMut, StoreError};

const ROW: [u8; 5] = [0, 0, 0, 0, b'G'];
const QUEUE_BYTES: usize = 24;
const PLACE_BYTES: usize = 4 + 8 + 4;

/// Up to this many leaves are deleted at once instead of being queued. The value is part of the log
/// format.
const AT_ONCE_MAX: usize = 32;
/// The most tree nodes that one clock item deletes, about a millisecond of work. The value is part
/// of the log format.
const DELETED_PER_CLOCK_MAX: usize = 1000;

/// The bounds of the garbage queue.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Dead {
    first: u64,
    next: u64,
    /// The log clock at the latest collection step.
    stepped_ms: u64,
}

/// One entry of the queue.
enum Task {
    /// Deletes these nodes and their subtrees.
    Delete(Place, NodeList),
    /// Purges the member index of the sorted set at this key.
    Purge { space: u32, key: Bytes },
}

impl Dead {
    pub(super) fn read(rows: &(impl Rows + ?Sized)) -> Result<Dead, StoreError> {
        let Some(row) = rows.get(&ROW)? else { return Ok(Dead::default()) };
        if row.len() != QUEUE_BYTES {
            return Err(damaged());
        }
        let mut row = &row[..];
        Ok(Dead { first: row.get_u64(), next: row.get_u64(), stepped_ms: row.get_u64() })
    }

    /// Returns the row keys of all tree nodes that await deletion.
    pub(super) fn nodes(&self, rows: &dyn Rows) -> Result<BTreeSet<Bytes>, StoreError> {
        let mut all = BTreeSet::new();
        for number in self.first..self.next {
            let Task::Delete(place, mut nodes) = Dead::entry(rows, number)? else { continue };
            while let Some((level, node)) = nodes.0.pop() {
                let row = place.row(node);
                if level > 0
                    && let Some(branch) = rows.get(&row)?
                {
                    nodes.add_children(level, &branch)?;
                }
                all.insert(Bytes::copy_from_slice(&row));
            }
        }
        Ok(all)
    }

    /// Returns whether the entry with this number purges the sorted set at `key`.
    pub(super) fn purges(
        &self,
        rows: &dyn Rows,
        number: u64,
        space: u32,
        key: &[u8],
    ) -> Result<bool, StoreError> {
        if !(self.first..self.next).contains(&number) {
            return Ok(false);
        }
        let task = Dead::entry(rows, number)?;
        Ok(matches!(task, Task::Purge { space: found, key: name } if found == space && name == key))
    }

    fn entry(rows: &dyn Rows, number: u64) -> Result<Task, StoreError> {
        let mut value = rows.get(&row_of(number))?.ok_or_else(damaged)?;
        if value.len() < PLACE_BYTES {
            return Err(damaged());
        }
        let space = value.get_u32();
        let id = Id { index: value.get_u64(), number: value.get_u32() };
        // Collections are numbered from 1, so none has the id 0.
        if id == Id::default() {
            return Ok(Task::Purge { space, key: value });
        }
        Ok(Task::Delete(Place { space, id }, NodeList::decode(&value)?))
    }

    /// Returns when the next step is due, or `None` if the queue is empty.
    pub(super) fn due_ms(&self) -> Option<u64> {
        (self.first < self.next).then(|| self.stepped_ms.saturating_add(STEP_EVERY_MS))
    }
}

fn damaged() -> StoreError {
    StoreError::Damaged("the queue of dead collections".into())
}

fn row_of(number: u64) -> [u8; 13] {
    let mut row = [0; 13];
    row[..5].copy_from_slice(&ROW);
    row[5..].copy_from_slice(&number.to_be_bytes());
    row
}

impl Keyspace<'_> {
    /// Deletes or queues the tree nodes of a collection whose key is about to be deleted or
    /// overwritten.
    pub(super) fn bury(&mut self, database: usize, key: &[u8]) -> Result<(), StoreError> {
        let space = self.meta.databases[database].space;
        let Some(row) = self.rows.get(&key_row(space, key))? else { return Ok(()) };
        self.bury_nodes(space, &Content::decode(&Stored::decode(row)?.content())?)
    }

    /// Deletes or queues the tree nodes that this content refers to.
    pub(super) fn bury_nodes(&mut self, space: u32, content: &Content) -> Result<(), StoreError> {
        let Some(rooted) = content.rooted else { return Ok(()) };
        self.bury_below(Place { space, id: rooted.id }, &content.topmost()?);
        Ok(())
    }

    /// Deletes or queues these tree nodes and their subtrees.
    pub(super) fn bury_below(&mut self, place: Place, nodes: &NodeList) {
        if nodes.0.len() <= AT_ONCE_MAX && nodes.0.iter().all(|(level, _)| *level == 0) {
            nodes.0.iter().for_each(|(_, node)| self.rows.delete(&place.row(*node)));
        } else if !plants(Bug::DeadCollectionStays) {
            self.put_dead(self.meta.dead.next, place, nodes);
            self.meta.dead.next += 1;
        }
    }

    /// Appends a purge of the sorted set at this key to the queue, and returns the entry's number.
    pub(super) fn queue_purge(&mut self, space: u32, key: &[u8]) -> u64 {
        let number = self.meta.dead.next;
        let value = [&space.to_be_bytes()[..], &[0; PLACE_BYTES - 4], key].concat();
        self.rows.put(&row_of(number), value.into());
        self.meta.dead.next += 1;
        number
    }

    fn put_dead(&mut self, number: u64, place: Place, nodes: &NodeList) {
        let mut value = BytesMut::with_capacity(PLACE_BYTES + nodes.0.len() * 7);
        value.put_u32(place.space);
        value.put_u64(place.id.index);
        value.put_u32(place.id.number);
        nodes.encode(&mut value);
        self.rows.put(&row_of(number), value.freeze());
    }

    /// Runs one bounded step of garbage collection if one is due, starting with the oldest task.
    pub fn go_on_burying(&mut self) -> Result<(), StoreError> {
        let clock_ms = self.meta.clock_ms;
        if self.meta.dead.due_ms().is_none_or(|due_ms| clock_ms < due_ms) {
            return Ok(());
        }
        self.meta.dead.stepped_ms = clock_ms;
        let mut left = DELETED_PER_CLOCK_MAX;
        while left > 0 && self.meta.dead.first < self.meta.dead.next {
            let number = self.meta.dead.first;
            let (place, mut nodes) = match Dead::entry(&self.rows, number)? {
                Task::Delete(place, nodes) => (place, nodes),
                Task::Purge { space, key } => {
                    self.rows.delete(&row_of(number));
                    self.meta.dead.first += 1;
                    let cost = match self.database_of(space) {
                        Some(database) => self.purge_step(number, database, &key, left)?,
                        None => 0,
                    };
                    left = left.saturating_sub(1 + cost + key.len() / NODE_BYTES_MAX);
                    continue;
                }
            };
            // The nodes of a flushed database were dropped with its space.
            let mut databases = self.meta.databases.iter();
            let is_there = databases.any(|database| database.space == place.space);
            while let Some((level, node)) = nodes.0.pop_if(|_| is_there && left > 0) {
                let row = place.row(node);
                if level > 0 {
                    let branch = self.rows.get(&row)?.ok_or_else(damaged)?;
                    nodes.add_children(level, &branch)?;
                }
                self.rows.delete(&row);
                left -= 1;
            }
            if nodes.0.is_empty() || !is_there {
                self.rows.delete(&row_of(number));
                self.meta.dead.first += 1;
            } else {
                self.put_dead(number, place, &nodes);
            }
        }
        Ok(())
    }

    /// Writes the queue's bounds if the entry has changed them.
    pub(super) fn finish_burying(&mut self, before: Dead) {
        let Dead { first, next, stepped_ms } = self.meta.dead;
        if self.meta.dead == before {
            return;
        }
        if first == next {
            self.meta.dead = Dead::default();
            if before != Dead::default() {
                self.rows.delete(&ROW);
            }
            return;
        }
        let mut value = BytesMut::with_capacity(QUEUE_BYTES);
        value.put_u64(first);
        value.put_u64(next);
        value.put_u64(stepped_ms);
        self.rows.put(&ROW, Bytes::from(value));
    }
}
