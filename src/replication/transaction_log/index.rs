//! The in-memory index from log entries to the on-disk records that hold them, with all truncations
//! applied.
//!
//! It takes 24 bytes per record that holds entries. Truncated entries stay in their record on disk,
//! but readers ignore every entry at or after the next record's first log index.

use std::collections::{BTreeMap, VecDeque};
use std::path::PathBuf;
use std::sync::Arc;

use crate::disk::DiskFile;
use crate::paxos::{Ballot, Entry, Index, Position};

/// A segment that is part of the log.
#[derive(Clone)]
pub(super) struct Segment {
    pub file: Arc<dyn DiskFile>,
    pub path: PathBuf,
    /// The seed for the checksums of the segment's records.
    pub seed: u32,
    pub length_bytes: u64,
    /// The offset at which the segment's records end.
    pub end: u64,
}

/// The location of an on-disk record. The record holds the log entries from `first` up to, but
/// excluding, the next record's `first`.
#[derive(Clone, Copy, Debug)]
pub(super) struct IndexedRecord {
    pub first: Index,
    pub segment: u64,
    pub offset: u32,
    /// The record's length, including its header.
    pub length: u32,
}

/// The effect of one record on the index. The fields are applied in order.
#[derive(Clone, Debug)]
pub(super) struct Change {
    pub reset_to: Option<Position>,
    pub truncate_from: Option<Index>,
    /// The log's last position before the append.
    pub after: Position,
    /// The number of appended entries.
    pub count: u64,
    /// The ballots of the appended entries, run-length encoded: each pair gives the index at which
    /// a ballot starts.
    pub runs: Vec<(Index, Ballot)>,
    pub segment: u64,
    pub offset: u64,
    pub length: u64,
}

/// Adds an entry's ballot to a run-length encoded list of ballots.
pub(super) fn extend_runs(runs: &mut Vec<(Index, Ballot)>, index: Index, ballot: Ballot) {
    if runs.last().is_none_or(|(_, last)| *last != ballot) {
        runs.push((index, ballot));
    }
}

pub(super) fn runs_of(entries: &[Entry]) -> Vec<(Index, Ballot)> {
    let mut runs = Vec::new();
    for entry in entries {
        extend_runs(&mut runs, entry.index, entry.ballot);
    }
    runs
}

/// The in-memory index of the log entries that have not been compacted. `records` and `runs` (the
/// run-length encoded ballots) are ordered by log index, and `records` also by segment.
pub(super) struct LogIndex {
    pub base: Position,
    pub last: Index,
    pub segments: BTreeMap<u64, Segment>,
    records: VecDeque<IndexedRecord>,
    runs: VecDeque<(Index, Ballot)>,
}

impl LogIndex {
    pub fn new(base: Position) -> Self {
        LogIndex {
            base,
            last: base.index,
            segments: BTreeMap::new(),
            records: VecDeque::new(),
            runs: VecDeque::new(),
        }
    }

    /// Returns the position (index and ballot) of the entry at `index`, or `None` if `index` is
    /// before the log's base (the last compacted entry) or after the last entry.
    pub fn position_at(&self, index: Index) -> Option<Position> {
        if index == self.base.index {
            return Some(self.base);
        }
        if index < self.base.index || index > self.last {
            return None;
        }
        let run = self.runs.partition_point(|(first, _)| *first <= index);
        let (_, ballot) = self.runs[run - 1];
        Some(Position { index, ballot })
    }

    pub fn last_position(&self) -> Position {
        self.position_at(self.last).expect("the last index is the base or has a run")
    }

    /// Returns the ballots of the retained entries, each with the index at which it starts.
    pub fn ballots(&self) -> Vec<(Index, Ballot)> {
        self.runs.iter().copied().collect()
    }

    /// Applies a record to the in-memory index. If the record does not directly follow the end of
    /// the log, returns an error, and the index must not be used again.
    pub fn apply(&mut self, change: &Change) -> Result<(), String> {
        if let Some(position) = change.reset_to {
            self.reset(position);
        }
        match change.truncate_from {
            // The record truncates the log at an index whose segment has since been compacted away.
            Some(from) if from <= self.base.index => self.reset(change.after),
            Some(from) => self.truncate(from),
            None => {}
        }
        let last = self.last_position();
        if change.after != last {
            return Err(format!(
                "the record follows {:?}, but the log ends at {last:?}",
                change.after
            ));
        }
        if change.count > 0 {
            self.records.push_back(IndexedRecord {
                first: last.index.next(),
                segment: change.segment,
                offset: u32::try_from(change.offset)
                    .map_err(|_| "the record's offset exceeds 4 GiB")?,
                length: u32::try_from(change.length)
                    .map_err(|_| "the record is longer than 4 GiB")?,
            });
            for (first, ballot) in &change.runs {
                if self.runs.back().is_none_or(|(_, last)| last != ballot) {
                    self.runs.push_back((*first, *ballot));
                }
            }
            self.last = Index(last.index.0 + change.count);
        }
        Ok(())
    }

    fn reset(&mut self, base: Position) {
        self.records.clear();
        self.runs.clear();
        self.base = base;
        self.last = base.index;
    }

    fn truncate(&mut self, from: Index) {
        if from > self.last {
            return;
        }
        while self.records.back().is_some_and(|location| location.first >= from) {
            self.records.pop_back();
        }
        while self.runs.back().is_some_and(|(first, _)| *first >= from) {
            self.runs.pop_back();
        }
        self.last = from.previous();
    }

    /// Returns the records that hold the entries `from..=to`, until their total size reaches
    /// `bytes_max`. Each record is paired with the index of its last entry that was not truncated.
    /// Returns at least one record if the log contains `from`.
    pub fn records(&self, from: Index, to: Index, bytes_max: usize) -> Vec<(IndexedRecord, Index)> {
        let mut found = Vec::new();
        let mut bytes = 0;
        if from <= self.base.index || from > self.last {
            return found;
        }
        let start = self.records.partition_point(|location| location.first <= from) - 1;
        for at in start..self.records.len() {
            let location = self.records[at];
            if location.first > to || (bytes >= bytes_max && !found.is_empty()) {
                break;
            }
            let last = self.records.get(at + 1).map_or(self.last, |next| next.first.previous());
            // The first record may mostly hold entries before `from`. Its size then does not count
            // toward `bytes_max`, so that the next record is returned too.
            bytes += if location.first < from { 0 } else { location.length as usize };
            found.push((location, last));
        }
        found
    }

    /// Returns the ids of the segments that hold only entries before `below`, oldest first. The
    /// newest segment is never included.
    pub fn droppable(&self, below: Index) -> Vec<u64> {
        let newest = self.segments.keys().next_back().copied().unwrap_or(0);
        let at = self.records.partition_point(|location| location.first <= below).saturating_sub(1);
        let keep_from = if below > self.last {
            newest
        } else {
            self.records.get(at).map_or(newest, |location| location.segment)
        };
        self.segments.range(..keep_from.min(newest)).map(|(id, _)| *id).collect()
    }

    /// Removes the oldest segment and its entries from the index. Reads in progress keep the file
    /// open.
    pub fn drop_oldest(&mut self, id: u64) -> Segment {
        let oldest = self.segments.keys().next().copied();
        assert!(oldest == Some(id), "cannot drop segment {id}; the oldest is {oldest:?}");
        let segment = self.segments.remove(&id).expect("the oldest segment exists");
        while self.records.front().is_some_and(|location| location.segment == id) {
            self.records.pop_front();
        }
        let base = self.records.front().map_or(self.last, |location| location.first.previous());
        self.base = self.position_at(base).expect("the base moves within the log");
        while self.runs.get(1).is_some_and(|(first, _)| *first <= base.next()) {
            self.runs.pop_front();
        }
        match self.runs.front_mut() {
            Some(_) if base == self.last => self.runs.clear(),
            Some((first, _)) => *first = (*first).max(base.next()),
            None => {}
        }
        segment
    }

    /// Returns the total size of the segment files.
    pub fn bytes_on_disk(&self) -> u64 {
        self.segments.values().map(|segment| segment.length_bytes).sum()
    }

    /// Returns the total size of the record that holds entry `index` and of all later records.
    pub fn bytes_since(&self, index: Index) -> u64 {
        let at = self.records.partition_point(|location| location.first <= index).saturating_sub(1);
        let Some(location) = self.records.get(at).filter(|_| index <= self.last) else { return 0 };
        let ends: u64 =
            self.segments.range(location.segment..).map(|(_, segment)| segment.end).sum();
        ends - u64::from(location.offset)
    }
}
