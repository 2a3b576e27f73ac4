//! The earlier values of changed rows, for the readers that have released the memtables' lock.
//!
//! A change is recorded only for the newest reader, and only the first one of each row. So a reader finds
//! its value of a row in the first record from its own on.

use bytes::Bytes;

/// What the memtables had for a row: nothing, a tombstone or a value.
pub(in crate::store) type ReplacedValue = Option<Option<Bytes>>;

struct Reader {
    number: u64,
    /// The end of the last memtable that was frozen when the reader began.
    frozen_end: u64,
    rows: foldhash::HashMap<Box<[u8]>, ReplacedValue>,
}

#[derive(Default)]
pub(in crate::store) struct History {
    /// Oldest first.
    readers: Vec<Reader>,
    last_number: u64,
}

impl History {
    /// Adds a reader of the present state, and returns its number.
    pub fn begin(&mut self, frozen_end: u64) -> u64 {
        self.last_number += 1;
        self.readers.push(Reader {
            number: self.last_number,
            frozen_end,
            rows: Default::default(),
        });
        self.last_number
    }

    fn position(&self, number: u64) -> usize {
        self.readers.partition_point(|reader| reader.number < number)
    }

    pub fn end(&mut self, number: u64) {
        let position = self.position(number);
        let ended = self.readers.remove(position);
        if let Some(older) = self.readers[..position].last_mut() {
            for (row, earlier) in ended.rows {
                older.rows.entry(row).or_insert(earlier);
            }
        }
    }

    pub fn has_readers(&self) -> bool {
        !self.readers.is_empty()
    }

    /// Returns the index up to which memtables may be flushed. The engine and the row cache must not
    /// get a change that any reader is not to see.
    pub fn flushable(&self) -> u64 {
        self.readers.iter().map(|reader| reader.frozen_end).min().unwrap_or(u64::MAX)
    }

    /// Records a row that is about to change.
    pub fn record(&mut self, row: &[u8], earlier: impl FnOnce() -> ReplacedValue) {
        if let Some(newest) =
            self.readers.last_mut().filter(|newest| !newest.rows.contains_key(row))
        {
            newest.rows.insert(row.into(), earlier());
        }
    }

    /// Returns what a reader sees of a row, if that has changed since the reader began.
    pub fn earlier(&self, number: u64, row: &[u8]) -> Option<ReplacedValue> {
        self.readers[self.position(number)..]
            .iter()
            .find_map(|reader| reader.rows.get(row))
            .cloned()
    }
}
