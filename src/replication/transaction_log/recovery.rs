//! Recovers the log from disk: verifies every record, rebuilds the in-memory index and discards a
//! torn tail.
//!
//! All segments except the last were fully synced, so any error in them is corruption. Each record
//! stores the offset up to which its segment had been synced. In the last segment, damage before
//! the highest such offset is corruption, and later damage is a torn tail. Records after the damage
//! count too, because a power failure may keep unsynced sectors in any order.
//!
//! Files are read in bounded windows, and a length is used only after its checksum is verified.

use std::path::Path;

use super::encoding::{
    RECORD_ALIGNMENT, RECORD_HEADER_BYTES, RecordHeader, RecordKind, RecordLocation,
    decode_checkpoint, decode_save,
};
use super::index::{Change, LogIndex, Segment, extend_runs};
use super::segment::{SEGMENT_HEADER_BYTES, SegmentHeader, segment_ids, segment_path};
use super::{Identity, LogError, TornTail};
use crate::disk::{Disk, DiskFile, Open, write_zeros};
use crate::paxos::{DurableState, Index};
use crate::planted::{Bug, plants};

const WINDOW_BYTES: usize = 1 << 20;
const RECORD_HEADER: u64 = RECORD_HEADER_BYTES as u64;
const RECORDS_START: u64 = SEGMENT_HEADER_BYTES as u64;

/// The result of recovery.
pub(super) struct Found {
    pub index: LogIndex,
    pub active: Active,
    pub state: DurableState,
    pub chosen: Index,
    pub torn_tail: Option<TornTail>,
}

pub(super) fn read_identity(
    disk: &dyn Disk,
    directory: &Path,
) -> Result<Option<Identity>, LogError> {
    let Some(id) = segment_ids(disk, directory)?.first().copied() else { return Ok(None) };
    let path = segment_path(directory, id);
    let file = disk.open(&path, Open::Read).map_err(|e| LogError::io("open", &path, e))?;
    let (header, _) = SegmentHeader::read(&*file, &path)?;
    Ok(Some(header.identity))
}

/// Recovers the log in `directory`, which must contain at least one segment.
pub(super) fn recover(
    disk: &dyn Disk,
    directory: &Path,
    identity: &Identity,
) -> Result<Found, LogError> {
    // The previous run may have renamed a segment without syncing the directory.
    disk.sync_directory(directory).map_err(|e| LogError::io("sync", directory, e))?;
    let ids = segment_ids(disk, directory)?;
    let mut replay = Replay {
        index: LogIndex::new(Default::default()),
        state: DurableState::default(),
        chosen: Index(0),
        previous_end: None,
    };
    let mut tail = None;
    let mut cluster_version = 1;
    for (at, id) in ids.iter().copied().enumerate() {
        let path = segment_path(directory, id);
        if at > 0 && ids[at - 1] + 1 != id {
            let missing = segment_path(directory, ids[at - 1] + 1);
            return Err(LogError::damaged(&missing, 0, "this segment is missing"));
        }
        let is_last = at + 1 == ids.len();
        let how = if is_last { Open::Write } else { Open::Read };
        let file = disk.open(&path, how).map_err(|e| LogError::io("open", &path, e))?;
        let (header, seed) = SegmentHeader::read(&*file, &path)?;
        check_header(&*file, &path, &header, id, identity)?;
        let length_bytes = header.length_bytes;
        cluster_version = header.cluster_version;
        let mut segment = Segment { file, path, seed, length_bytes, end: 0 };
        let mut scan = Scan::new(&segment, id);
        let end = scan.replay_records(&mut replay)?;
        // A file that was reused from an older segment has stale data after its records, so
        // non-zero bytes there do not indicate damage. A missing record is detected later instead:
        // the next segment's first record stores where this segment ended.
        let remainder = match is_last || header.is_zeroed {
            true => scan.examine_tail(end, header.is_zeroed)?,
            false => Tail::NONE,
        };
        let synced = scan.synced;
        let limit = if is_last { synced } else { length_bytes };
        let trusted = !plants(Bug::CorruptionTreatedAsTornTail);
        if remainder.damaged && end < limit && trusted {
            let reason =
                format!("{}; everything below byte {limit} had been synced", remainder.reason);
            return Err(LogError::damaged(&segment.path, end, reason));
        }
        segment.end = end;
        replay.previous_end = Some(end);
        if is_last {
            tail = Some((id, segment.clone(), synced.min(end), remainder.damaged_to));
        }
        replay.index.segments.insert(id, segment);
    }
    let (id, segment, synced, damaged_to) =
        tail.ok_or_else(|| LogError::Empty(directory.to_owned()))?;
    let torn_tail = make_durable(&segment, synced, damaged_to)?;
    let end = segment.end;
    Ok(Found {
        index: replay.index,
        active: Active { id, segment, end, synced: end, cluster_version },
        state: replay.state,
        chosen: replay.chosen,
        torn_tail,
    })
}

fn check_header(
    file: &dyn DiskFile,
    path: &Path,
    header: &SegmentHeader,
    id: u64,
    identity: &Identity,
) -> Result<(), LogError> {
    if header.id != id {
        let reason = format!("the header belongs to segment {}", header.id);
        return Err(LogError::damaged(path, 16, reason));
    }
    if header.identity != *identity {
        let reason =
            format!("the header has the identity {:?} instead of {identity:?}", header.identity);
        return Err(LogError::damaged(path, 32, reason));
    }
    let length = file.length().map_err(|e| LogError::io("read the length of", path, e))?;
    if length < header.length_bytes {
        let reason = format!("the file is truncated; it should have {} bytes", header.length_bytes);
        return Err(LogError::damaged(path, length, reason));
    }
    Ok(())
}

/// Rewrites the possibly unsynced records, overwrites the rest of the segment with zeros, and
/// syncs.
///
/// A sync alone is not enough. If a sync failed before the restart, the kernel may consider the
/// pages clean and never write them. For the same reason, a range that already reads as zeros is
/// overwritten too. An earlier recovery whose sync failed may have left those zeros in the page
/// cache, while the disk still holds the old tail.
fn make_durable(
    segment: &Segment,
    synced: u64,
    damaged_to: Option<u64>,
) -> Result<Option<TornTail>, LogError> {
    let Segment { file, path, end, .. } = segment;
    let failed = |action| move |e| LogError::io(action, path, e);
    let mut at = synced.max(RECORDS_START);
    let mut buffer = vec![0; WINDOW_BYTES.min((end - at.min(*end)) as usize)];
    while at < *end {
        let count = buffer.len().min((end - at) as usize);
        let count = file.read_at(&mut buffer[..count], at).map_err(failed("read"))?;
        if count == 0 {
            return Err(LogError::damaged(path, at, "the file became shorter while it was read"));
        }
        file.write_at(&buffer[..count], at).map_err(failed("write"))?;
        at += count as u64;
    }
    let rest_bytes = segment.length_bytes - *end;
    write_zeros(&|zeros, at| file.write_at(zeros, at), *end, rest_bytes)
        .map_err(failed("write"))?;
    file.sync().map_err(failed("sync"))?;
    Ok(damaged_to.map(|to| TornTail { file: path.clone(), offset: *end, bytes: to - end }))
}

/// The state of the log that has been replayed so far.
struct Replay {
    index: LogIndex,
    state: DurableState,
    chosen: Index,
    /// The end offset of the previous segment's records, or `None` for the first segment.
    previous_end: Option<u64>,
}

impl Replay {
    /// Applies a segment's first record, which repeats the Paxos state and says where the previous
    /// segment ended. Returns an error if the previous segment ended elsewhere.
    fn checkpoint(&mut self, body: &[u8]) -> Result<(), String> {
        let checkpoint = decode_checkpoint(body).ok_or("the checkpoint is malformed")?;
        match self.previous_end {
            None => self.index = LogIndex::new(checkpoint.last),
            Some(end) => {
                let last = self.index.last_position();
                if (last, end) != (checkpoint.last, checkpoint.previous_end) {
                    return Err(format!(
                        "the previous segment ends at byte {end} with {last:?}, but it should \
                         end at byte {} with {:?}",
                        checkpoint.previous_end, checkpoint.last
                    ));
                }
            }
        }
        self.state = checkpoint.state;
        self.chosen = self.chosen.max(checkpoint.chosen);
        Ok(())
    }

    fn save(&mut self, body: &[u8], segment: u64, offset: u64) -> Result<(), String> {
        let mut runs = Vec::new();
        let mut count = 0;
        let save = decode_save(body, |index, ballot, _| {
            count += 1;
            extend_runs(&mut runs, index, ballot);
        })
        .ok_or("the record is malformed")?;
        let length = RECORD_HEADER + body.len() as u64;
        self.index.apply(&Change {
            reset_to: save.reset_to,
            truncate_from: save.truncate_from,
            after: save.after,
            count,
            runs,
            segment,
            offset,
            length,
        })?;
        self.chosen = self.chosen.max(save.chosen);
        if let Some(state) = save.state {
            self.state = state;
        }
        Ok(())
    }
}

/// A description of the data after the last valid record.
struct Tail {
    damaged: bool,
    reason: &'static str,
    /// The offset at which the torn or damaged data ends: after the last non-zero byte. In a file
    /// that was reused from an older segment, it ends after the last record of the current segment.
    damaged_to: Option<u64>,
}

impl Tail {
    const NONE: Tail = Tail { damaged: false, reason: "nothing is wrong", damaged_to: None };
}

/// Scans one segment.
struct Scan<'a> {
    segment: &'a Segment,
    id: u64,
    /// Each record stores how far the segment was synced when it was written. This is the highest
    /// such offset seen so far.
    synced: u64,
    window: Vec<u8>,
    window_start: u64,
}

impl<'a> Scan<'a> {
    fn new(segment: &'a Segment, id: u64) -> Self {
        Scan { segment, id, synced: 0, window: Vec::new(), window_start: 0 }
    }

    /// Returns `length` bytes at `offset`, or `None` if they extend past the end of the segment.
    fn get(&mut self, offset: u64, length: usize) -> Result<Option<&[u8]>, LogError> {
        let Segment { file, path, length_bytes, .. } = self.segment;
        if offset + length as u64 > *length_bytes {
            return Ok(None);
        }
        let window_end = self.window_start + self.window.len() as u64;
        if offset < self.window_start || offset + length as u64 > window_end {
            let wanted = length.max(WINDOW_BYTES).min((length_bytes - offset) as usize);
            self.window.resize(wanted, 0);
            self.window_start = offset;
            let count = file
                .read_at(&mut self.window, offset)
                .map_err(|e| LogError::io("read", path, e))?;
            if count < wanted {
                return Err(LogError::damaged(
                    path,
                    offset + count as u64,
                    "the file is truncated",
                ));
            }
        }
        let at = (offset - self.window_start) as usize;
        Ok(Some(&self.window[at..at + length]))
    }

    fn location(&self, offset: u64) -> RecordLocation {
        RecordLocation { segment: self.id, seed: self.segment.seed, offset }
    }

    /// Replays the records up to the first invalid one, and returns their end offset.
    fn replay_records(&mut self, replay: &mut Replay) -> Result<u64, LogError> {
        let (id, path) = (self.id, &self.segment.path);
        let mut offset = RECORDS_START;
        loop {
            let location = self.location(offset);
            let Some(bytes) = self.get(offset, RECORD_HEADER_BYTES)? else { break };
            let Some(header) = RecordHeader::decode(bytes, location) else { break };
            self.synced = self.synced.max(header.synced_offset);
            let body_start = offset + RECORD_HEADER;
            let Some(body) = self.get(body_start, header.body_bytes)? else { break };
            if !header.matches(body) {
                break;
            }
            // The checksum is valid, so the record was written completely. If its contents are
            // inconsistent, that is corruption rather than a torn write.
            let is_first = offset == RECORDS_START;
            let taken = match header.kind {
                RecordKind::Checkpoint if is_first => replay.checkpoint(body),
                RecordKind::Save if !is_first => replay.save(body, id, offset),
                _ => Err("a segment must start with a checkpoint and contain no other".to_owned()),
            };
            taken.map_err(|reason| LogError::damaged(path, offset, reason))?;
            offset = body_start + header.body_bytes as u64;
        }
        if offset == RECORDS_START {
            // The first record was synced before the file was renamed to a segment, so it cannot be
            // a torn write.
            return Err(LogError::damaged(path, offset, "the checkpoint is not valid"));
        }
        Ok(offset)
    }

    /// Examines the bytes after the last valid record, to tell a torn write from corruption. Finds
    /// where the non-zero data ends, and checks the synced offset stored in any record found there.
    /// A reused file also holds records of an older segment there.
    fn examine_tail(&mut self, end: u64, is_zeroed: bool) -> Result<Tail, LogError> {
        let length_bytes = self.segment.length_bytes;
        let mut damaged_to = None;
        let mut first_byte = None;
        let mut offset = end;
        while offset < length_bytes {
            let count = (WINDOW_BYTES - RECORD_HEADER_BYTES).min((length_bytes - offset) as usize);
            let overlap = RECORD_HEADER_BYTES.min((length_bytes - offset) as usize - count);
            let location = self.location(offset);
            let Some(bytes) = self.get(offset, count + overlap)? else { break };
            let mut highest_synced = 0;
            if let Some(last) = bytes[..count].iter().rposition(|byte| *byte != 0) {
                if is_zeroed {
                    first_byte = first_byte.or(bytes[..count].iter().position(|byte| *byte != 0));
                    damaged_to = Some(offset + last as u64 + 1);
                }
                for at in (0..=last).step_by(RECORD_ALIGNMENT) {
                    let Some(header) = bytes.get(at..at + RECORD_HEADER_BYTES) else { break };
                    if header[16..24] != location.segment.to_le_bytes() {
                        continue;
                    }
                    let location =
                        RecordLocation { offset: location.offset + at as u64, ..location };
                    if let Some(header) = RecordHeader::decode(header, location) {
                        highest_synced = highest_synced.max(header.synced_offset);
                        if !is_zeroed {
                            first_byte = first_byte.or(Some(at));
                            let record_end =
                                location.offset + RECORD_HEADER + header.body_bytes as u64;
                            damaged_to = damaged_to.max(Some(record_end.min(length_bytes)));
                        }
                    }
                }
            }
            self.synced = self.synced.max(highest_synced);
            offset += count as u64;
        }
        let reason = match first_byte {
            None => "nothing is wrong",
            Some(0..RECORD_HEADER_BYTES) => "a record's checksum does not match",
            Some(_) => "a record is missing, but later data exists",
        };
        Ok(Tail { damaged: damaged_to.is_some() || !is_zeroed, reason, damaged_to })
    }
}

/// The segment that is being appended to.
#[derive(Clone)]
pub(super) struct Active {
    pub id: u64,
    pub segment: Segment,
    /// The offset of the next record.
    pub end: u64,
    /// The offset up to which the segment is durable.
    pub synced: u64,
    /// The cluster version that a program must support to read this segment. See
    /// [`super::TransactionLog::require_cluster_version`].
    pub cluster_version: u16,
}
