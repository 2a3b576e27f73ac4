//! SCAN's cursors: numbers for clients, encoded places (`command::generic::scan`) for us.
//!
//! A cursor can be sent again and continues from the same place, as long as the table has it; the
//! table is bounded, and the oldest cursors go first. A cursor carries a tag of this node and start
//! in its upper bits, so that one of another node is refused instead of mistaken. All cursors stay
//! below 2^53, which every client can keep in a floating point number.

use std::collections::VecDeque;

use bytes::Bytes;

use crate::planted::{Bug, plants};

const COUNTER_BITS: u32 = 32;
/// Tags take 21 bits: 1 to this.
const TAG_MAX: u64 = (1 << 21) - 1;

/// Cursors kept at most.
const CURSORS_MAX: usize = 65_536;
/// Bytes of places kept at most; the newest cursor is kept even when it alone is larger.
const PLACE_BYTES_MAX: usize = 16 << 20;

/// The table of one node, shared by its sessions.
#[derive(Debug)]
pub struct Cursors {
    tag: u64,
    /// Of the cursors numbered `first` and following.
    places: VecDeque<Bytes>,
    first: u64,
    place_bytes: usize,
}

impl Cursors {
    /// An empty table. `seed` should differ from node to node and start to start.
    pub fn new(seed: u64) -> Cursors {
        Cursors { tag: 1 + seed % TAG_MAX, places: VecDeque::new(), first: 0, place_bytes: 0 }
    }

    /// A new cursor that continues at `place`.
    pub fn insert(&mut self, place: Bytes) -> u64 {
        self.place_bytes += place.len();
        self.places.push_back(place);
        while self.places.len() > CURSORS_MAX
            || self.place_bytes > PLACE_BYTES_MAX && self.places.len() > 1
        {
            let oldest = self.places.pop_front().unwrap_or_default();
            self.place_bytes -= oldest.len();
            self.first += 1;
        }
        let number = self.first + self.places.len() as u64 - 1;
        (self.tag << COUNTER_BITS) | (number & u64::from(u32::MAX))
    }

    /// The place at which a cursor continues; `None`: not of this table, or no longer.
    pub fn find(&self, cursor: u64) -> Option<Bytes> {
        if cursor >> COUNTER_BITS != self.tag && !plants(Bug::CursorOfAnotherNode) {
            return None;
        }
        let number = (cursor as u32).wrapping_sub(self.first as u32);
        self.places.get(number as usize).cloned()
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
    fn long_places_push_out_old_cursors() {
        let mut cursors = Cursors::new(3);
        let first = cursors.insert(Bytes::from("a"));
        let large = cursors.insert(Bytes::from(vec![0; PLACE_BYTES_MAX + 1]));
        assert_eq!(cursors.find(first), None);
        assert!(cursors.find(large).is_some());
    }
}
