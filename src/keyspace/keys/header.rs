//! What each key's own row begins with.

use bytes::{Buf, BufMut, Bytes, BytesMut};

use crate::keyspace::tree::Content;
use crate::store::COPIED_BYTES_MAX;
use crate::store::StoreError;

/// When a key last changed: the entry's index in the log, and the item's place in the entry's
/// batch. Ordered as the log is; also of use to clients as a fencing token.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Version {
    /// Index of the log entry, from 1.
    pub index: u64,
    /// Place of the item in its batch, from 0.
    pub place: u32,
}

impl Version {
    /// The version of a key that is not there.
    pub const ABSENT: Version = Version { index: 0, place: 0 };
}

/// The type of a key's value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Type {
    /// A string of bytes, kept behind the header.
    String,
    /// The others are collections, see `keyspace::tree`: strings in the order in which they were put,
    List,
    /// fields with values,
    Hash,
    /// strings without an order,
    Set,
    /// strings in the order of their scores,
    SortedSet,
    /// lists of fields in the order of their ids.
    Stream,
}

impl Type {
    /// The name that TYPE answers and SCAN takes.
    pub fn name(self) -> &'static str {
        match self {
            Type::String => "string",
            Type::List => "list",
            Type::Hash => "hash",
            Type::Set => "set",
            Type::SortedSet => "zset",
            Type::Stream => "stream",
        }
    }

    /// Whether it may have rows beside the key's.
    pub fn is_collection(self) -> bool {
        self != Type::String
    }

    fn code(self) -> u8 {
        match self {
            Type::String => 1,
            Type::List => 2,
            Type::Hash => 3,
            Type::Set => 4,
            Type::SortedSet => 5,
            Type::Stream => 6,
        }
    }

    fn of_code(code: u8) -> Option<Type> {
        let all = [Type::String, Type::List, Type::Hash, Type::Set, Type::SortedSet, Type::Stream];
        all.into_iter().find(|kind| kind.code() == code)
    }
}

/// When fields of a hash expire, by the log's clock in ms since the epoch.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct FieldDeadlines {
    /// The earliest deadline of a stored field; 0: none has one.
    pub first_ms: u64,
    /// From then on no field is there; 0: some field never expires.
    pub last_ms: u64,
    /// Fields that have expired since are not in the key's version yet.
    pub counted_ms: u64,
}

/// Bytes of an encoded [`Header`], but for what only some keys have.
pub const HEADER_BYTES: usize = 1 + 8 + 4 + 8 + 8;
/// Added to the type of an overwritten key: the version in which it came into being stands behind the
/// rest of the header.
const OVERWRITTEN: u8 = 0x80;
const BORN_BYTES: usize = 8 + 4;
/// Added to the type of a hash that has fields with a deadline: [`FieldDeadlines`] are the header's end.
const FIELDS_EXPIRE: u8 = 0x40;
const FIELD_DEADLINES_BYTES: usize = 8 + 8 + 8;
/// What new values share.
const ROOM_BYTES: usize = 4 << 10;

/// What the row of a key begins with, whatever its type.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Header {
    /// Type of the value.
    pub kind: Type,
    /// Last change.
    pub version: Version,
    /// The change since which the key has been there, overwritten or not; never after `version`. Rows from
    /// before the cluster kept it have `version` here.
    pub born: Version,
    /// The key is absent once the log's clock reaches this, in ms since the epoch; 0: never.
    pub deadline_ms: u64,
    /// Bytes of a string, elements of a collection; fields count until they are no longer stored.
    pub size: u64,
    /// Of a hash.
    pub fields: FieldDeadlines,
}

impl Header {
    /// Header and, for a string, its bytes. Short ones are put beside each other in `room`, where the
    /// processor's caches have them until the store copies them to their places.
    pub fn encode(&self, content: &[u8], room: &mut BytesMut) -> Bytes {
        let size_bytes = self.bytes() + content.len();
        if size_bytes > COPIED_BYTES_MAX {
            let mut row = BytesMut::with_capacity(size_bytes);
            self.write(content, &mut row);
            return row.freeze();
        }
        if room.capacity() < size_bytes {
            room.reserve(ROOM_BYTES);
        }
        self.write(content, room);
        room.split().freeze()
    }

    /// What it takes in front of a string's bytes.
    pub fn bytes(&self) -> usize {
        let born = if self.is_overwritten() { BORN_BYTES } else { 0 };
        let fields = if self.fields_expire() { FIELD_DEADLINES_BYTES } else { 0 };
        HEADER_BYTES + born + fields
    }

    fn fields_expire(&self) -> bool {
        self.fields.first_ms != 0
    }

    fn is_overwritten(&self) -> bool {
        self.born != self.version
    }

    fn write(&self, content: &[u8], row: &mut BytesMut) {
        let overwritten = if self.is_overwritten() { OVERWRITTEN } else { 0 };
        let fields_expire = if self.fields_expire() { FIELDS_EXPIRE } else { 0 };
        row.put_u8(self.kind.code() | overwritten | fields_expire);
        row.put_u64(self.version.index);
        row.put_u32(self.version.place);
        row.put_u64(self.deadline_ms);
        row.put_u64(self.size);
        if self.is_overwritten() {
            row.put_u64(self.born.index);
            row.put_u32(self.born.place);
        }
        if self.fields_expire() {
            row.put_u64(self.fields.first_ms);
            row.put_u64(self.fields.last_ms);
            row.put_u64(self.fields.counted_ms);
        }
        row.put_slice(content);
    }

    /// The header of a key's row.
    pub fn decode(row: &[u8]) -> Result<Header, StoreError> {
        let damaged = || StoreError::Damaged(format!("key row of {} bytes", row.len()));
        let header = row.first_chunk::<HEADER_BYTES>().ok_or_else(damaged)?;
        let u64_at = |at: usize| {
            let mut bytes = [0; 8];
            bytes.copy_from_slice(&header[at..at + 8]);
            u64::from_be_bytes(bytes)
        };
        let unknown = || StoreError::Damaged(format!("key of unknown type {}", header[0]));
        let code = header[0] & !(OVERWRITTEN | FIELDS_EXPIRE);
        let kind = Type::of_code(code).ok_or_else(unknown)?;
        let place = u32::from_be_bytes([header[9], header[10], header[11], header[12]]);
        let version = Version { index: u64_at(1), place };
        let mut rest = &row[HEADER_BYTES..];
        let born = match header[0] & OVERWRITTEN {
            0 => version,
            _ if rest.len() < BORN_BYTES => return Err(damaged()),
            _ => Version { index: rest.get_u64(), place: rest.get_u32() },
        };
        let fields = match header[0] & FIELDS_EXPIRE {
            0 => FieldDeadlines::default(),
            _ if rest.len() < FIELD_DEADLINES_BYTES => return Err(damaged()),
            _ => FieldDeadlines {
                first_ms: rest.get_u64(),
                last_ms: rest.get_u64(),
                counted_ms: rest.get_u64(),
            },
        };
        Ok(Header { kind, version, born, deadline_ms: u64_at(13), size: u64_at(21), fields })
    }

    /// From when on the key is gone: its own deadline, or the last one of its fields; 0: never.
    pub fn gone_ms(&self) -> u64 {
        match (self.deadline_ms, self.fields.last_ms) {
            (0, last_ms) => last_ms,
            (deadline_ms, 0) => deadline_ms,
            (deadline_ms, last_ms) => deadline_ms.min(last_ms),
        }
    }

    /// Whether the key is gone when the log's clock shows `clock_ms`.
    pub fn gone_at(&self, clock_ms: u64) -> bool {
        is_past(self.gone_ms(), clock_ms)
    }
}

/// Whether a deadline has come when a clock shows `clock_ms`; 0 never comes.
pub fn is_past(deadline_ms: u64, clock_ms: u64) -> bool {
    deadline_ms != 0 && deadline_ms <= clock_ms
}

/// A key that is there: its header and its whole row.
#[derive(Clone, Debug)]
pub struct Stored {
    /// The decoded header.
    pub header: Header,
    row: Bytes,
}

impl Stored {
    pub(super) fn decode(row: Bytes) -> Result<Stored, StoreError> {
        Ok(Stored { header: Header::decode(&row)?, row })
    }

    /// Bytes of a string, or of all elements.
    pub fn bytes(&self) -> Result<u64, StoreError> {
        match self.header.kind.is_collection() {
            true => Ok(Content::decode(&self.content())?.bytes),
            false => Ok(self.header.size),
        }
    }

    /// The bytes behind the header: a string's value, or the beginning of a collection.
    pub fn content(&self) -> Bytes {
        self.row.slice(self.header.bytes()..)
    }
}
