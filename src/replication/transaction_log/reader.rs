//! Reads entries from the log, concurrently with the writer.

use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::RwLock;

use super::LogError;
use super::encoding::{
    RECORD_HEADER_BYTES, RecordHeader, RecordKind, RecordLocation, decode_save, entry_at,
};
use super::index::{IndexedRecord, LogIndex, Segment};
use crate::paxos::{Entry, Index, Position};

/// A reader of the log. It sees all appended entries, synced or not, and is cheap to clone.
#[derive(Clone)]
pub struct Reader {
    index: Arc<RwLock<LogIndex>>,
}

impl Reader {
    pub(super) fn new(index: Arc<RwLock<LogIndex>>) -> Self {
        Reader { index }
    }

    /// Returns the position (index and ballot) that precedes the first entry still in the log.
    pub fn base(&self) -> Position {
        self.index.read().base
    }

    /// Returns the position of the last entry or, if the log is empty, the position that the first
    /// entry will follow.
    pub fn last(&self) -> Position {
        self.index.read().last_position()
    }

    /// Returns the position (index and ballot) of the entry at `index`, or `None` if `index` is
    /// before the log's base (the last compacted entry) or after the last entry.
    pub fn position_at(&self, index: Index) -> Option<Position> {
        self.index.read().position_at(index)
    }

    /// Returns the approximate size of the records that hold the entries from `index` on.
    pub fn bytes_since(&self, index: Index) -> u64 {
        self.index.read().bytes_since(index)
    }

    /// Returns the size of the segment files that hold only entries before `below`, without the largest,
    /// which can stay on the disk as a spare.
    pub(crate) fn removable_bytes(&self, below: Index) -> u64 {
        let index = self.index.read();
        let ids = index.droppable(below);
        let sizes = ids.iter().map(|id| index.segments[id].length_bytes);
        sizes.clone().sum::<u64>() - sizes.max().unwrap_or(0)
    }

    /// Returns as many of the entries `from..=to` as fit in `bytes_max`, but at least one. The
    /// result is empty if the range is empty or starts after the end of the log. All entries come
    /// from one state of the log, even if it is truncated concurrently.
    ///
    /// # Errors
    /// [`LogError::Gone`] if `from` was compacted. [`LogError::Damaged`] if the data on disk is
    /// corrupt, in which case the node must stop.
    pub fn read(&self, from: Index, to: Index, bytes_max: usize) -> Result<Vec<Entry>, LogError> {
        let records: Vec<(IndexedRecord, Index, Segment)> = {
            let index = self.index.read();
            if from <= index.base.index {
                return Err(LogError::Gone { base: index.base });
            }
            let with_segment = |(location, last): (IndexedRecord, Index)| {
                (location, last, index.segments[&location.segment].clone())
            };
            index.records(from, to, bytes_max).into_iter().map(with_segment).collect()
        };
        let mut entries: Vec<Entry> = Vec::new();
        let mut bytes = 0;
        for (location, last, segment) in records {
            let body = read_body(&segment, location)?;
            let mut full = false;
            let save = decode_save(&body, |index, ballot, value| {
                if full || index < from || index > to || index > last {
                    return;
                }
                let entry = entry_at(&body, index, ballot, &value);
                bytes += entry.value.size_bytes();
                full = bytes > bytes_max && !entries.is_empty();
                if !full {
                    entries.push(entry);
                }
            });
            if save.is_none() {
                return Err(bad_record(&segment.path, location));
            }
            if full {
                break;
            }
        }
        Ok(entries)
    }
}

fn read_body(segment: &Segment, location: IndexedRecord) -> Result<Bytes, LogError> {
    let mut record = vec![0; location.length as usize];
    let count = segment
        .file
        .read_at(&mut record, u64::from(location.offset))
        .map_err(|e| LogError::io("read", &segment.path, e))?;
    let record = Bytes::from(record);
    if count < record.len() {
        return Err(bad_record(&segment.path, location));
    }
    let at = RecordLocation {
        segment: location.segment,
        seed: segment.seed,
        offset: u64::from(location.offset),
    };
    let body = record.slice(RECORD_HEADER_BYTES..);
    RecordHeader::decode(&record[..RECORD_HEADER_BYTES], at)
        .filter(|header| header.kind == RecordKind::Save && header.matches(&body))
        .map(|_| body)
        .ok_or_else(|| bad_record(&segment.path, location))
}

fn bad_record(path: &Path, location: IndexedRecord) -> LogError {
    LogError::damaged(path, u64::from(location.offset), "a record changed after it was written")
}
