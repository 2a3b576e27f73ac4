//! Decodes a server's replies in RESP2 and RESP3, for clients.
//!
//! Incomplete aggregates are kept on an explicit stack, so nesting is bounded and nothing is parsed
//! twice. Attributes are discarded. Streamed strings and streamed aggregates are not supported,
//! because Redis never sends them.

use std::borrow::Cow;

use bytes::{Buf, Bytes, BytesMut};
use redis_protocol::resp3;
use redis_protocol::resp3::types::BytesFrame;

use crate::number::parse_integer;
use crate::reply::Reply;

/// The deepest allowed nesting of aggregates.
const DEPTH_MAX: usize = 32;
/// The longest allowed line without a length prefix, in bytes.
const LINE_BYTES_MAX: usize = 1024 * 1024;

/// The server sent invalid RESP or exceeded a limit.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReplyDecodeError {
    /// A value has an unknown type or is malformed.
    #[error("malformed reply: {0}")]
    Malformed(&'static str),
    /// The reply has too many bytes, items or levels of nesting.
    #[error("reply too big: more than {0}")]
    TooBig(&'static str),
}

use ReplyDecodeError::{Malformed, TooBig};

#[derive(Clone, Copy, Debug)]
enum Aggregate {
    Array,
    Set,
    Push,
    Map,
    Attribute,
}

/// An aggregate whose items are still arriving.
#[derive(Debug)]
struct OpenAggregate {
    kind: Aggregate,
    remaining: usize,
    items: Vec<Reply>,
}

/// An incremental decoder of replies.
#[derive(Debug)]
pub struct ReplyDecoder {
    bulk_bytes_max: usize,
    items_max: usize,
    open: Vec<OpenAggregate>,
    /// The number of values decoded so far in the current reply.
    items: usize,
    /// The buffer has no line break before this offset.
    scanned: usize,
}

impl Default for ReplyDecoder {
    /// Accepts strings of up to 512 MiB, like Redis, and 64 Mi values in one reply.
    fn default() -> ReplyDecoder {
        ReplyDecoder::new(512 * 1024 * 1024, 64 * 1024 * 1024)
    }
}

impl ReplyDecoder {
    /// Creates a decoder that accepts strings of up to `bulk_bytes_max` bytes and replies of up to
    /// `items_max` values, including nested ones.
    pub fn new(bulk_bytes_max: usize, items_max: usize) -> ReplyDecoder {
        ReplyDecoder { bulk_bytes_max, items_max, open: Vec::new(), items: 0, scanned: 0 }
    }

    /// Removes the next complete reply from the front of `buffer`, or returns `None` if more bytes
    /// are needed. It may consume the bytes of an incomplete reply. The decoder must not be used
    /// after an error.
    pub fn decode(&mut self, buffer: &mut BytesMut) -> Result<Option<Reply>, ReplyDecodeError> {
        while let Some(end) = self.find_line_end(buffer)? {
            let Some(mut value) = self.decode_value(end, buffer)? else {
                return Ok(None);
            };
            self.items += 1;
            if self.items > self.items_max {
                return Err(TooBig("the allowed number of values"));
            }
            // Close every aggregate that this value completes.
            while let Some(reply) = value.take() {
                match self.open.last_mut() {
                    None => {
                        self.items = 0;
                        return Ok(Some(reply));
                    }
                    Some(open) => {
                        open.items.push(reply);
                        open.remaining -= 1;
                        if open.remaining == 0 {
                            value = self.open.pop().and_then(close);
                        }
                    }
                }
            }
        }
        Ok(None)
    }

    /// Returns the offset of the `\r\n` that ends the first line.
    fn find_line_end(&mut self, buffer: &BytesMut) -> Result<Option<usize>, ReplyDecodeError> {
        match memchr::memchr(b'\r', &buffer[self.scanned..]) {
            Some(offset) => {
                self.scanned += offset;
                match buffer.get(self.scanned + 1) {
                    None => Ok(None),
                    Some(b'\n') => Ok(Some(self.scanned)),
                    Some(_) => Err(Malformed("a carriage return inside a line")),
                }
            }
            None if buffer.len() > LINE_BYTES_MAX => Err(TooBig("the allowed line length")),
            None => {
                self.scanned = buffer.len();
                Ok(None)
            }
        }
    }

    /// Consumes the value or aggregate header whose first line ends at `end`. Returns `None` if
    /// more bytes are needed, and `Some(None)` for a header whose items follow.
    #[allow(clippy::option_option)]
    fn decode_value(
        &mut self,
        end: usize,
        buffer: &mut BytesMut,
    ) -> Result<Option<Option<Reply>>, ReplyDecodeError> {
        let Some(kind) = buffer[..end].first().copied() else {
            return Err(Malformed("an empty line"));
        };
        let reply = match kind {
            b'+' => Reply::Simple(take_text(&self.take_line(end, buffer)[1..])),
            b'-' => Reply::Error(take_text(&self.take_line(end, buffer)[1..])),
            b':' => {
                let line = self.take_line(end, buffer);
                Reply::Integer(parse_integer(&line[1..]).ok_or(Malformed("an invalid integer"))?)
            }
            b'$' | b'=' | b'!' => {
                if &buffer[..end] == b"$-1" {
                    self.take_line(end, buffer);
                    return Ok(Some(Some(Reply::Null)));
                }
                let length = parse_length(&buffer[1..end])?;
                if length > self.bulk_bytes_max {
                    return Err(TooBig("the allowed string length"));
                }
                let whole = end + 2 + length + 2;
                if buffer.len() < whole {
                    return Ok(None);
                }
                if &buffer[whole - 2..whole] != b"\r\n" {
                    return Err(Malformed("no line break after a string"));
                }
                self.scanned = 0;
                if kind == b'$' {
                    buffer.advance(end + 2);
                    let bytes = buffer.split_to(length).freeze();
                    buffer.advance(2);
                    Reply::Bulk(bytes)
                } else if let (b'=', &[a, b, c, b':', ..]) = (kind, &buffer[end + 2..whole - 2]) {
                    Reply::Verbatim(
                        [a, b, c],
                        buffer.split_to(whole).freeze().slice(end + 6..whole - 2),
                    )
                } else {
                    decode_scalar(&buffer.split_to(whole).freeze())?
                }
            }
            b'_' | b'#' | b',' | b'(' => {
                self.scanned = 0;
                decode_scalar(&buffer.split_to(end + 2).freeze())?
            }
            b'*' | b'~' | b'>' | b'%' | b'|' => return self.open(kind, end, buffer).map(Some),
            _ => return Err(Malformed("an unknown type")),
        };
        Ok(Some(Some(reply)))
    }

    /// Consumes an aggregate's header. Returns the value immediately if the aggregate is empty or
    /// null.
    fn open(
        &mut self,
        kind: u8,
        end: usize,
        buffer: &mut BytesMut,
    ) -> Result<Option<Reply>, ReplyDecodeError> {
        let line = self.take_line(end, buffer);
        if &line[..] == b"*-1" {
            return Ok(Some(Reply::NullArray));
        }
        let count = parse_length(&line[1..])?;
        if count > self.items_max {
            return Err(TooBig("the allowed number of values"));
        }
        let (kind, remaining) = match kind {
            b'*' => (Aggregate::Array, count),
            b'~' => (Aggregate::Set, count),
            b'>' => (Aggregate::Push, count),
            b'%' => (Aggregate::Map, count * 2),
            _ => (Aggregate::Attribute, count * 2),
        };
        let open = OpenAggregate { kind, remaining, items: Vec::new() };
        if remaining == 0 {
            return Ok(close(open));
        }
        if self.open.len() == DEPTH_MAX {
            return Err(TooBig("the allowed nesting depth"));
        }
        self.open.push(open);
        Ok(None)
    }

    fn take_line(&mut self, end: usize, buffer: &mut BytesMut) -> BytesMut {
        self.scanned = 0;
        let mut line = buffer.split_to(end + 2);
        line.truncate(end);
        line
    }
}

/// Converts a complete aggregate to a reply. Returns `None` for an attribute.
fn close(open: OpenAggregate) -> Option<Reply> {
    match open.kind {
        Aggregate::Array => Some(Reply::Array(open.items)),
        Aggregate::Set => Some(Reply::Set(open.items)),
        Aggregate::Push => Some(Reply::Push(open.items)),
        Aggregate::Map => {
            let mut items = open.items.into_iter();
            let mut pairs = Vec::with_capacity(items.len() / 2);
            while let (Some(key), Some(value)) = (items.next(), items.next()) {
                pairs.push((key, value));
            }
            Some(Reply::Map(pairs))
        }
        Aggregate::Attribute => None,
    }
}

fn parse_length(digits: &[u8]) -> Result<usize, ReplyDecodeError> {
    parse_integer(digits)
        .and_then(|length| usize::try_from(length).ok())
        .ok_or(Malformed("an invalid length"))
}

fn take_text(text: &[u8]) -> Cow<'static, str> {
    match text {
        b"OK" => Cow::Borrowed("OK"),
        _ => Cow::Owned(String::from_utf8_lossy(text).into_owned()),
    }
}

/// Decodes one complete scalar value.
fn decode_scalar(bytes: &Bytes) -> Result<Reply, ReplyDecodeError> {
    let frame = match resp3::decode::complete::decode_bytes(bytes) {
        Ok(Some((frame, length))) if length == bytes.len() => frame,
        _ => return Err(Malformed("an invalid RESP3 value")),
    };
    match frame {
        BytesFrame::Null => Ok(Reply::Null),
        BytesFrame::Boolean { data, .. } => Ok(Reply::Boolean(data)),
        BytesFrame::Double { data, .. } => Ok(Reply::Double(data)),
        BytesFrame::BigNumber { data, .. } => Ok(Reply::BigNumber(take_text(&data).into_owned())),
        BytesFrame::BlobError { data, .. } => Ok(Reply::Error(take_text(&data))),
        _ => Err(Malformed("an invalid RESP3 value")),
    }
}
