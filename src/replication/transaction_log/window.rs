//! Reads the records of a segment in ascending order, with few reads and bounded memory.

use bytes::Bytes;

use super::LogError;
use super::encoding::{RECORD_HEADER_BYTES, RecordHeader, RecordLocation};
use super::index::Segment;

pub(super) const WINDOW_BYTES: usize = 256 << 10;

/// The part of a segment that was read last.
pub(super) struct Window<'a> {
    segment: &'a Segment,
    id: u64,
    /// Nothing at or beyond this offset is read.
    end: u64,
    start: u64,
    bytes: Bytes,
}

impl<'a> Window<'a> {
    pub fn new(segment: &'a Segment, id: u64, end: u64) -> Self {
        Window { segment, id, end, start: 0, bytes: Bytes::new() }
    }

    /// Returns `length` bytes at `offset`, or `None` if they extend past the end.
    pub fn get(&mut self, offset: u64, length: usize) -> Result<Option<Bytes>, LogError> {
        let Segment { file, path, .. } = self.segment;
        if offset.saturating_add(length as u64) > self.end {
            return Ok(None);
        }
        let at = offset.checked_sub(self.start).map(|at| at as usize);
        let known = at.and_then(|at| self.bytes.get(at..)).unwrap_or_default();
        if known.len() >= length {
            return Ok(Some(self.bytes.slice_ref(&known[..length])));
        }
        let mut bytes = vec![0; length.max(WINDOW_BYTES).min((self.end - offset) as usize)];
        let (kept, rest) = bytes.split_at_mut(known.len());
        kept.copy_from_slice(known);
        let read = file.read_at(rest, offset + known.len() as u64);
        let count = known.len() + read.map_err(|e| LogError::io("read", path, e))?;
        if count < length {
            return Err(LogError::damaged(path, offset + count as u64, "the file is truncated"));
        }
        bytes.truncate(count);
        (self.start, self.bytes) = (offset, bytes.into());
        Ok(Some(self.bytes.slice(..length)))
    }

    pub fn location(&self, offset: u64) -> RecordLocation {
        RecordLocation { segment: self.id, seed: self.segment.seed, offset }
    }

    /// Returns the header and the body of the record at `offset`, if both are valid.
    pub fn record(&mut self, offset: u64) -> Result<Option<(RecordHeader, Bytes)>, LogError> {
        let bytes = self.get(offset, RECORD_HEADER_BYTES)?;
        let header = bytes.and_then(|bytes| RecordHeader::decode(&bytes, self.location(offset)));
        let Some(header) = header else { return Ok(None) };
        let body = self.get(offset + RECORD_HEADER_BYTES as u64, header.body_bytes)?;
        Ok(body.filter(|body| header.matches(body)).map(|body| (header, body)))
    }
}
