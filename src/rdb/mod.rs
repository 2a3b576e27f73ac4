//! Values as Redis writes them to its own files, which DUMP answers and RESTORE takes.
//!
//! ```text
//! dump:  u8 type, value, u16 version, CRC-64 of all before (Jones' polynomial); little-endian
//! ```
//!
//! Read are the strings, lists, sets, hashes, sorted sets and streams of Redis 2.6 to 8 and Valkey 7 to 9.
//! What follows the value is not looked at, as in Redis.
//!
//! Each type is written in one plain form, with the oldest version that has it, so that the oldest
//! servers read it too:
//!
//! | Value | Type | Version | Read since |
//! |---|---|---|---|
//! | string | 0 | 6 | Redis 2.6 |
//! | list, set | 1, 2 | 6 | Redis 2.6 |
//! | hash | 4 | 6 | Redis 2.6 |
//! | hash with deadlines of fields | 24 | 12 | Redis 7.4; Valkey has another form |
//! | sorted set | 5 | 8 | Redis 4.0, the first with binary scores |
//! | stream | 19 | 10 | Redis 7.0, the first that counts entries |
//! | stream with a consumer that got nothing when it was last seen | 21 | 11 | Redis 7.2 |
//!
//! Reading never panics, and reserves memory only for what is there. Elements are counted against
//! [`Rules::elements_max`] before they are stored. The parts of a value share the
//! dump's memory, or that of what was compressed in it.

mod functions;
mod hash;
mod intset;
mod list;
mod listpack;
mod sorted_set;
mod stream;
mod strings;
#[cfg(test)]
mod tests;
mod types;
mod ziplist;
mod zipmap;

use bytes::{Buf, BufMut, Bytes, BytesMut};
use crc::{CRC_64_REDIS, Crc};

pub use functions::{decode_libraries, encode_libraries};
pub use stream::{Consumer, Group, Id, Pending, Stream};
pub use strings::string_bytes_max;
use strings::{Reader, put_length, put_string};

const CRC: Crc<u64> = Crc::<u64>::new(&CRC_64_REDIS);
const FOOTER_BYTES: usize = 2 + 8;

/// The formats' versions, by the oldest Redis that reads them.
const VERSION_2_6: u16 = 6;
const VERSION_4_0: u16 = 8;
const VERSION_7_0: u16 = 10;
const VERSION_7_2: u16 = 11;
const VERSION_7_4: u16 = 12;

/// A value of any type. Collections are never empty, but for streams, and name nothing twice.
#[derive(Clone, Debug, PartialEq)]
pub enum Value {
    /// Bytes.
    String(Bytes),
    /// Elements from left to right.
    List(Vec<Bytes>),
    /// Members in no order.
    Set(Vec<Bytes>),
    /// Fields in no order.
    Hash(Vec<Field>),
    /// Members with their scores, which are numbers or infinite, in no order.
    SortedSet(Vec<(Bytes, f64)>),
    /// Entries, and who has read them.
    Stream(Stream),
}

/// A field of a hash.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Field {
    /// What it is found by.
    pub name: Bytes,
    /// What it holds.
    pub value: Bytes,
    /// When it goes, in ms since the epoch; 0: never.
    pub deadline_ms: u64,
}

/// A dump has no value that can be restored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    /// Cut short or changed.
    #[error("DUMP payload version or checksum are wrong")]
    Checksum,
    /// The bytes are truncated or malformed.
    #[error("Bad data format")]
    Format,
    /// The bytes are well-formed, but no server has such a value.
    #[error("{0}")]
    Invalid(&'static str),
    /// The value has more elements than this limit.
    #[error("the payload has more than {0} elements")]
    TooMany(u64),
    /// A compressed string is longer than any value may be.
    #[error("the payload has a string of more than 16 MiB")]
    TooLong,
    /// No supported server writes this type.
    #[error("type {0} is unknown")]
    UnknownType(u8),
    /// Compressed parts that are too long together.
    #[error("DUMP payload is too large when decompressed")]
    TooLarge,
    /// A type that is known, but not here.
    #[error("DUMP payload is of a type that is not supported: {0}")]
    Unsupported(&'static str),
}

/// What a reader accepts.
#[derive(Clone, Copy, Debug)]
pub struct Rules {
    /// The most elements in a value. Each string and number in a packed form counts as one.
    pub elements_max: u64,
    /// Whether the stream types of Redis 8.6 and 8.8 are read.
    pub reads_new_streams: bool,
}

impl Rules {
    /// The rules of the newest cluster version. A decoded element takes about 40 bytes in addition to its own.
    pub const NEWEST: Rules = Rules { elements_max: 10_000_000, reads_new_streams: true };
}

/// Whether a dump's checksum is that of its bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Checksum {
    /// It is.
    Right,
    /// It is not; it was set to 0.
    Zero,
    /// It is not.
    Wrong,
}

/// A dump whose value has not been read yet.
#[derive(Clone, Debug)]
pub struct Dump {
    /// Type and value.
    body: Bytes,
    /// Of the format that it was written in.
    pub version: u16,
    /// Whether it is undamaged.
    pub checksum: Checksum,
}

impl Dump {
    /// `None`: too short for a dump.
    pub fn open(dump: &Bytes) -> Option<Dump> {
        let body = dump.len().checked_sub(FOOTER_BYTES)?;
        let mut footer = &dump[body..];
        let version = footer.get_u16_le();
        let checksum = match footer.get_u64_le() {
            checksum if checksum == CRC.checksum(&dump[..body + 2]) => Checksum::Right,
            0 => Checksum::Zero,
            _ => Checksum::Wrong,
        };
        Some(Dump { body: dump.slice(..body), version, checksum })
    }

    /// Reads the value, whatever the checksum.
    pub fn value(&self, rules: Rules) -> Result<Value, DecodeError> {
        let mut rest = Reader::new(self.body.clone()).limited_to(rules.elements_max);
        types::read(&mut rest, self.version, rules)
    }
}

/// Reads an undamaged dump.
pub fn decode(dump: &Bytes) -> Result<Value, DecodeError> {
    match Dump::open(dump) {
        Some(dump) if dump.checksum == Checksum::Right => dump.value(Rules::NEWEST),
        _ => Err(DecodeError::Checksum),
    }
}

/// Writes a dump.
pub fn encode(value: &Value) -> Bytes {
    let mut out = BytesMut::new();
    let version = match value {
        Value::String(text) => {
            out.reserve(1 + strings::LENGTH_BYTES_MAX + text.len() + FOOTER_BYTES);
            out.put_u8(types::STRING);
            put_string(&mut out, text);
            VERSION_2_6
        }
        Value::List(elements) => {
            out.put_u8(types::LIST);
            put_strings(&mut out, elements);
            VERSION_2_6
        }
        Value::Set(members) => {
            out.put_u8(types::SET);
            put_strings(&mut out, members);
            VERSION_2_6
        }
        Value::Hash(fields) if fields.iter().all(|field| field.deadline_ms == 0) => {
            out.put_u8(types::HASH);
            hash::put_plain(&mut out, fields);
            VERSION_2_6
        }
        Value::Hash(fields) => {
            out.put_u8(types::HASH_LIFETIMES);
            hash::put_with_lifetimes(&mut out, fields);
            VERSION_7_4
        }
        Value::SortedSet(members) => {
            out.put_u8(types::SORTED_SET);
            sorted_set::put(&mut out, members);
            VERSION_4_0
        }
        Value::Stream(stream) => {
            let form = stream::form_of(stream);
            let (kind, version) = match form {
                stream::Form::Active => (types::STREAM_3, VERSION_7_2),
                _ => (types::STREAM_2, VERSION_7_0),
            };
            out.put_u8(kind);
            stream::put(&mut out, stream, form);
            version
        }
    };
    sealed(out, version)
}

/// A dump of this type and value.
pub(crate) fn sealed(mut body: BytesMut, version: u16) -> Bytes {
    body.put_u16_le(version);
    let checksum = CRC.checksum(&body);
    body.put_u64_le(checksum);
    body.freeze()
}

fn put_strings(out: &mut BytesMut, texts: &[Bytes]) {
    put_length(out, texts.len() as u64);
    for text in texts {
        put_string(out, text);
    }
}
