//! Reads the consecutive nodes of a collection from the engine with one scan.
//!
//! A list, a stream or a long string numbers its nodes as it grows, so a command that walks it asks for
//! neighbouring rows. A lookup costs several times as much as the next row of a scan, and reads a whole
//! block for each node. The last four bytes of a node's row are the low bits of its number.

use super::engine::checksum::verify_portion;
use super::memtable::bulk::is_node;
use super::merge::Range;
use super::portion::{Part, Portion};
use super::shared::Shared;

/// Nodes are neighbours up to this distance, because some between them are in memory or deleted.
const DISTANCE_MAX: u32 = 8;
/// A scan follows this many neighbours in one direction.
const STREAK_MIN: u32 = 8;
/// A scan reads this many nodes for each of the streak, so a short walk wastes little.
const NODES_PER_STREAK: u32 = 4;
const STREAK_MAX: i32 = 64;
/// The size of the nodes that one scan keeps.
const BYTES_MAX: usize = 512 << 10;

/// The nodes around the latest ones that one reader has missed in memory.
#[derive(Default)]
pub(super) struct Neighbours {
    /// The row of the latest node without its number, and that number.
    collection: Vec<u8>,
    number: u32,
    /// The recent steps to a neighbour, of which those downwards count negatively.
    streak: i32,
    /// The result of the latest scan in ascending order, with checksums.
    nodes: Vec<(u32, Portion)>,
    /// [`super::memtable::Memtables::flushed`] before that scan.
    flushed: u64,
}

impl Neighbours {
    /// Returns `part` of a row that the caller has just found in no memtable, if it is part of a walk. Otherwise, and
    /// after any error, the caller must look it up.
    pub fn get(&mut self, shared: &Shared, row: &[u8], part: Part) -> Option<Portion> {
        let (collection, number) = row.split_last_chunk().filter(|_| is_node(row))?;
        let is_walking = self.step_to(collection, u32::from_be_bytes(*number));
        if !is_walking && self.nodes.is_empty() {
            return None;
        }
        // A flush that has ended since the scan may have changed the nodes.
        let flushed = shared.memtables.read_recursive().flushed;
        if flushed != std::mem::replace(&mut self.flushed, flushed) {
            self.nodes.clear();
        }
        if is_walking && self.current(part).is_none() && shared.loads_ahead() {
            self.scan(shared, part);
        }
        verify_portion(row, self.current(part)?).ok()
    }

    fn current(&self, part: Part) -> Option<&Portion> {
        let at = self.nodes.binary_search_by_key(&self.number, |(number, _)| *number).ok()?;
        Some(&self.nodes[at].1).filter(|node| node.has(part))
    }

    /// Returns whether the step continues a streak. A jump, as to a branch, only weakens that.
    fn step_to(&mut self, collection: &[u8], number: u32) -> bool {
        if self.collection != collection {
            collection.clone_into(&mut self.collection);
            (self.number, self.streak) = (number, 0);
            self.nodes.clear();
        }
        let before = std::mem::replace(&mut self.number, number);
        if number.abs_diff(before) > DISTANCE_MAX {
            self.streak /= 2;
            return false;
        }
        let direction = number.cmp(&before) as i32;
        self.streak = (self.streak + direction).clamp(-STREAK_MAX, STREAK_MAX);
        self.streak.unsigned_abs() >= STREAK_MIN && self.streak.signum() == direction
    }

    fn scan(&mut self, shared: &Shared, part: Part) {
        let node_bytes = self
            .nodes
            .last()
            .map_or(shared.engine_reads.recent_value_bytes(), |it| it.1.bytes.len());
        let count = (NODES_PER_STREAK * self.streak.unsigned_abs())
            .min((BYTES_MAX / node_bytes.max(1)) as u32);
        let reverse = self.streak < 0;
        let [first, end] = match reverse {
            true => [self.number.saturating_sub(count), self.number.saturating_add(1)],
            false => [self.number, self.number.saturating_add(count + 1)],
        }
        .map(|number| [&self.collection[..], &number.to_be_bytes()].concat());
        let (range, mut bytes) = (Range { first: &first, end: &end, reverse }, 0);
        self.nodes.clear();
        // The nodes before an error are valid, and a lookup meets the error again.
        let _ = shared.scan_engine(range, part, &|| Ok(()), &mut |row, value| {
            let number = row.strip_prefix(&self.collection[..]).and_then(|it| it.try_into().ok());
            bytes += value.as_ref().map_or(0, |value| value.bytes.len());
            self.nodes.extend(number.map(u32::from_be_bytes).zip(value));
            bytes < BYTES_MAX
        });
        if reverse {
            self.nodes.reverse();
        }
    }
}
