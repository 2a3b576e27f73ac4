//! The flush journal: a redo log for the memtables that are being flushed.
//!
//! Engine batches are atomic, but a flush of many batches is not, and a state between two log
//! entries must never be read or used as the base of a replay. All changes are therefore written to
//! the journal first, and are applied again if the process is killed. The journal is not durable.
//! If a power failure loses it in the middle of a flush, the engine is rebuilt.
//!
//! Layout, with little-endian integers: magic `ARKDRAIN`, version u8, from u64, end u64, the
//! changes (see [`encode_change`]), and a CRC32C of all preceding bytes.

use bytes::Bytes;

use crate::store::change::{Change, decode_changes, encode_change};

const MAGIC: &[u8; 8] = b"ARKDRAIN";
const VERSION: u8 = 1;
/// The size of a journal without its changes: the magic, the version, the applied indices before
/// and after the flush, and the checksum.
const FRAME_BYTES: usize = 8 + 1 + 8 + 8 + 4;

/// A decoded flush journal, which lists all changes of one memtable flush.
#[derive(Debug, PartialEq, Eq)]
pub(in crate::store) struct Journal {
    /// The engine's applied index before the flush.
    pub from: u64,
    /// The engine's applied index after the flush.
    pub end: u64,
    pub changes: Vec<Change>,
}

/// Encodes a journal.
pub(in crate::store) fn encode(from: u64, end: u64, changes: &[Change]) -> Vec<u8> {
    let lengths =
        changes.iter().map(|(row, value)| row.len() + value.as_ref().map_or(0, Bytes::len));
    // Allocate once, because growing the buffer would copy it repeatedly.
    let mut bytes =
        Vec::with_capacity(FRAME_BYTES + lengths.map(|length| length + 8).sum::<usize>());
    bytes.extend_from_slice(MAGIC);
    bytes.push(VERSION);
    bytes.extend_from_slice(&from.to_le_bytes());
    bytes.extend_from_slice(&end.to_le_bytes());
    for (row, value) in changes {
        encode_change(&mut bytes, row, value.as_ref());
    }
    let checksum = crc32c::crc32c(&bytes);
    bytes.extend_from_slice(&checksum.to_le_bytes());
    bytes
}

/// Decodes a journal. Returns `None` if it is incomplete or corrupt.
pub(in crate::store) fn decode(bytes: Vec<u8>) -> Option<Journal> {
    let bytes = Bytes::from(bytes);
    let body = bytes.len().checked_sub(4)?;
    let checksum = u32::from_le_bytes(bytes[body..].try_into().ok()?);
    if crc32c::crc32c(&bytes[..body]) != checksum {
        return None;
    }
    let rest = bytes[..body].strip_prefix(MAGIC)?;
    let (&VERSION, rest) = rest.split_first()? else { return None };
    let (from, rest) = rest.split_first_chunk::<8>()?;
    let (end, rest) = rest.split_first_chunk::<8>()?;
    let changes = decode_changes(bytes.slice(body - rest.len()..body))?;
    Some(Journal { from: u64::from_le_bytes(*from), end: u64::from_le_bytes(*end), changes })
}
