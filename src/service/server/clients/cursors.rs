//! Maps the numeric SCAN cursors that clients see to encoded positions (`command::generic::scan`).
//!
//! A cursor can be used repeatedly while it is in the table. The table is bounded, and evicts the
//! oldest cursors first. The upper bits of a cursor identify this node and process, so that another
//! node's cursor is refused instead of misread. All cursors are below 2^53, so every client can
//! hold them in a floating-point number.

use std::collections::VecDeque;

use bytes::Bytes;

use crate::planted::{Bug, plants};

const COUNTER_BITS: u32 = 32;
/// The largest tag. A tag occupies the upper 21 bits of a SCAN cursor, and identifies the node and
/// process that issued the cursor. Tags begin at 1.
const TAG_MAX: u64 = (1 << 21) - 1;

/// The maximum number of SCAN cursors that the table keeps.
const CURSORS_MAX: usize = 65_536;
/// The maximum total size of the stored scan positions, in bytes. The newest cursor is kept even if
/// it alone is larger.
const POSITION_BYTES_MAX: usize = 16 << 20;

/// The cursor table that the sessions of a node share.
#[derive(Debug)]
pub struct Cursors {
    tag: u64,
    /// The scan position of each cursor, oldest first. The front element belongs to cursor number
    /// `first`.
    positions: VecDeque<Bytes>,
    first: u64,
    position_bytes: usize,
}

impl Cursors {
    /// Creates an empty table. `seed` should differ between nodes and between starts.
    pub fn new(seed: u64) -> Cursors {
        Cursors { tag: 1 + seed % TAG_MAX, positions: VecDeque::new(), first: 0, position_bytes: 0 }
    }

    /// Stores the encoded scan position `position`, and returns a new numeric SCAN cursor for it.
    pub fn insert(&mut self, position: Bytes) -> u64 {
        self.position_bytes += position.len();
        self.positions.push_back(position);
        while self.positions.len() > CURSORS_MAX
            || self.position_bytes > POSITION_BYTES_MAX && self.positions.len() > 1
        {
            let oldest = self.positions.pop_front().unwrap_or_default();
            self.position_bytes -= oldest.len();
            self.first += 1;
        }
        let number = self.first + self.positions.len() as u64 - 1;
        (self.tag << COUNTER_BITS) | (number & u64::from(u32::MAX))
    }

    /// Returns whether a cursor looks like one that another node or an earlier process has issued.
    pub fn is_foreign(&self, cursor: u64) -> bool {
        let tag = cursor >> COUNTER_BITS;
        tag != self.tag && (1..=TAG_MAX).contains(&tag)
    }

    /// Returns the scan position that a cursor stands for; `None` if the cursor was evicted or was
    /// issued by another cursor table, such as another node's.
    pub fn find(&self, cursor: u64) -> Option<Bytes> {
        if cursor >> COUNTER_BITS != self.tag && !plants(Bug::CursorOfAnotherNode) {
            return None;
        }
        let number = (cursor as u32).wrapping_sub(self.first as u32);
        self.positions.get(number as usize).cloned()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cursor_is_found_again_until_it_is_evicted() {
        let mut cursors = Cursors::new(u64::MAX);
        let first = cursors.insert(Bytes::from("a"));
        assert!(first < 1 << 53);
        assert_eq!(cursors.find(first), Some(Bytes::from("a")));
        assert_eq!(cursors.find(first), Some(Bytes::from("a")));
        for _ in 0..CURSORS_MAX {
            cursors.insert(Bytes::from("b"));
        }
        assert_eq!(cursors.find(first), None);
        assert_eq!(cursors.find(first + 1), Some(Bytes::from("b")));
    }

    #[test]
    fn a_cursor_of_another_start_is_unknown() {
        let cursor = Cursors::new(1).insert(Bytes::from("a"));
        let mut other = Cursors::new(2);
        other.insert(Bytes::from("z"));
        assert_eq!(other.find(cursor), None);
        assert_eq!(other.find(0), None);
    }

    #[test]
    fn large_positions_evict_old_cursors() {
        let mut cursors = Cursors::new(3);
        let first = cursors.insert(Bytes::from("a"));
        let large = cursors.insert(Bytes::from(vec![0; POSITION_BYTES_MAX + 1]));
        assert_eq!(cursors.find(first), None);
        assert!(cursors.find(large).is_some());
    }
}
