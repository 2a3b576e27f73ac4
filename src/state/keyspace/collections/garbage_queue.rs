//! The stored format of the garbage queue, whose tasks `garbage.rs` runs.
//!
//! ```text
//! row:    space 0, tag `G`                the queue's bounds, unless it is empty
//! value:  first u64, next u64, stepped_ms u64
//!
//! row:    space 0, tag `G`, number u64    one task, first <= number < next
//! value:  space u32, id: index u64, number u32, then nodes: level u8, node u48
//!         or space u32, 12 zero bytes, key: a sorted set to purge (`stale_members.rs`)
//! ```

use std::collections::BTreeSet;

use bytes::{Buf, BufMut, Bytes, BytesMut};

use crate::keyspace::keys::deletion_record::STEP_EVERY_MS;
use crate::keyspace::tree::{Id, Location, NodeList};
use crate::store::{Rows, RowsMut, StoreError};

const ROW: [u8; 5] = [0, 0, 0, 0, b'G'];
const QUEUE_BYTES: usize = 24;
const LOCATION_BYTES: usize = 4 + 8 + 4;

/// The state of the garbage collection queue: the range of its task numbers, and when it was last
/// processed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct GarbageQueue {
    pub(super) first: u64,
    pub(super) next: u64,
    /// The time on the replicated clock at the latest round of garbage collection.
    pub(super) stepped_ms: u64,
}

/// A task in the garbage collection queue.
pub(super) enum Task {
    /// Deletes the listed nodes of a collection's tree, and their subtrees.
    Delete(Location, NodeList),
    /// Purges the entries of removed members from the member-to-score index of the sorted set at
    /// this key.
    Purge { space: u32, key: Bytes },
}

impl Task {
    /// Stores the task in the garbage queue's row for task `number`.
    pub(super) fn write(&self, rows: &mut dyn RowsMut, number: u64) {
        let mut value = BytesMut::new();
        match self {
            Task::Delete(location, nodes) => {
                value.put_u32(location.space);
                value.put_u64(location.id.index);
                value.put_u32(location.id.number);
                nodes.encode(&mut value);
            }
            Task::Purge { space, key } => {
                value.put_u32(*space);
                value.put_bytes(0, LOCATION_BYTES - 4);
                value.put_slice(key);
            }
        }
        rows.put(&row_of(number), value.freeze());
    }
}

impl GarbageQueue {
    /// Appends a task, and returns its number.
    pub(super) fn push(&mut self, rows: &mut dyn RowsMut, task: &Task) -> u64 {
        task.write(rows, self.next);
        self.next += 1;
        self.next - 1
    }

    /// Deletes the first task.
    pub(super) fn pop(&mut self, rows: &mut dyn RowsMut) {
        rows.delete(&row_of(self.first));
        self.first += 1;
    }

    /// Writes the queue's bounds if they differ from `before`, their value at the start of the log
    /// entry. An empty queue is reset and its row is deleted.
    pub(in crate::keyspace) fn write(&mut self, rows: &mut dyn RowsMut, before: GarbageQueue) {
        if *self == before {
            return;
        }
        if self.first == self.next {
            *self = GarbageQueue::default();
            if before != GarbageQueue::default() {
                rows.delete(&ROW);
            }
            return;
        }
        let numbers = [self.first, self.next, self.stepped_ms];
        rows.put(&ROW, numbers.map(u64::to_be_bytes).concat().into());
    }

    pub(in crate::keyspace) fn read(
        rows: &(impl Rows + ?Sized),
    ) -> Result<GarbageQueue, StoreError> {
        let Some(row) = rows.get(&ROW)? else { return Ok(GarbageQueue::default()) };
        if row.len() != QUEUE_BYTES {
            return Err(damaged());
        }
        let mut row = &row[..];
        Ok(GarbageQueue { first: row.get_u64(), next: row.get_u64(), stepped_ms: row.get_u64() })
    }

    /// Returns the row keys of all tree nodes that await deletion.
    pub(in crate::keyspace) fn nodes(
        &self,
        rows: &dyn Rows,
    ) -> Result<BTreeSet<Bytes>, StoreError> {
        let mut all = BTreeSet::new();
        for number in self.first..self.next {
            let Task::Delete(location, mut nodes) = GarbageQueue::entry(rows, number)? else {
                continue;
            };
            while let Some((level, node)) = nodes.0.pop() {
                let row = location.row(node);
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

    /// Returns whether task `number` purges stale entries from the member-to-score index of the
    /// sorted set at `key`.
    pub(in crate::keyspace) fn purges(
        &self,
        rows: &dyn Rows,
        number: u64,
        space: u32,
        key: &[u8],
    ) -> Result<bool, StoreError> {
        if !(self.first..self.next).contains(&number) {
            return Ok(false);
        }
        let task = GarbageQueue::entry(rows, number)?;
        Ok(matches!(task, Task::Purge { space: found, key: name } if found == space && name == key))
    }

    /// Reads the task with this number.
    pub(super) fn entry(rows: &dyn Rows, number: u64) -> Result<Task, StoreError> {
        let mut value = rows.get(&row_of(number))?.ok_or_else(damaged)?;
        if value.len() < LOCATION_BYTES {
            return Err(damaged());
        }
        let space = value.get_u32();
        let id = Id { index: value.get_u64(), number: value.get_u32() };
        // The collection id 0 marks a task that deletes removed members from a sorted set's
        // member-to-score lookup tree. Real collections are numbered from 1.
        if id == Id::default() {
            return Ok(Task::Purge { space, key: value });
        }
        Ok(Task::Delete(Location { space, id }, NodeList::decode(&value)?))
    }

    /// Returns when the next round of garbage collection is due, or `None` if the queue is empty.
    pub(in crate::keyspace) fn due_ms(&self) -> Option<u64> {
        (self.first < self.next).then(|| self.stepped_ms.saturating_add(STEP_EVERY_MS))
    }
}

pub(super) fn damaged() -> StoreError {
    StoreError::Damaged("invalid row in the garbage queue".into())
}

fn row_of(number: u64) -> [u8; 13] {
    let mut row = [0; 13];
    row[..5].copy_from_slice(&ROW);
    row[5..].copy_from_slice(&number.to_be_bytes());
    row
}
