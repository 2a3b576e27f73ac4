//! The reply type and the protocol versions.

use std::borrow::Cow;

use bytes::Bytes;

/// The protocol version of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Protocol {
    /// The default for a new connection.
    Resp2,
    /// Selected with `HELLO 3`.
    Resp3,
}

/// A server's reply. Each RESP3 type has a RESP2 fallback, which is selected during encoding.
#[derive(Clone, Debug, PartialEq)]
pub enum Reply {
    /// A simple string, such as `+OK`.
    Simple(Cow<'static, str>),
    /// An error, such as `-ERR ...`. The first word is the error code.
    Error(Cow<'static, str>),
    /// An integer, such as `:1`.
    Integer(i64),
    /// A bulk string of arbitrary bytes.
    Bulk(Bytes),
    /// One bulk string in several pieces, which spares a long one a copy. No decoder returns this.
    Pieces(Vec<Bytes>),
    /// A missing value: `$-1` in RESP2, `_` in RESP3.
    Null,
    /// A missing array, as from EXEC after a watched key changed: `*-1` in RESP2, `_` in RESP3.
    NullArray,
    /// An ordered list of replies.
    Array(Vec<Reply>),
    /// A map in RESP3, and a flat array in RESP2.
    Map(Vec<(Reply, Reply)>),
    /// An array of two-element arrays in RESP3, and a flat array in RESP2.
    Pairs(Vec<(Reply, Reply)>),
    /// A map in RESP3, and an array of two-element arrays in RESP2.
    Keyed(Vec<(Reply, Reply)>),
    /// A set in RESP3, and an array in RESP2.
    Set(Vec<Reply>),
    /// A double in RESP3, and a bulk string in RESP2.
    Double(f64),
    /// Like [`Reply::Double`], but already formatted.
    Decimal(String),
    /// A boolean in RESP3, and the integer 0 or 1 in RESP2.
    Boolean(bool),
    /// Text with a three-letter format (`txt`, `mkd`) in RESP3, and a bulk string in RESP2.
    Verbatim([u8; 3], Bytes),
    /// The digits of an arbitrarily large integer: a big number in RESP3, and a bulk string in
    /// RESP2.
    BigNumber(String),
    /// An out-of-band message in RESP3, and an array in RESP2.
    Push(Vec<Reply>),
    /// A reply whose shape differs between the protocols: the one for RESP2, and the one for RESP3.
    ByProtocol(Box<[Reply; 2]>),
}

impl Reply {
    /// `+OK`
    pub const OK: Reply = Reply::Simple(Cow::Borrowed("OK"));
    /// `+QUEUED`
    pub const QUEUED: Reply = Reply::Simple(Cow::Borrowed("QUEUED"));

    /// Creates an error reply. `text` must begin with the error code.
    pub fn error(text: impl Into<Cow<'static, str>>) -> Reply {
        Reply::Error(text.into())
    }

    /// Creates a bulk string reply.
    pub fn bulk(bytes: impl Into<Bytes>) -> Reply {
        Reply::Bulk(bytes.into())
    }

    /// Creates a reply with one shape for each protocol. They should share their strings.
    pub fn by_protocol(resp2: Reply, resp3: Reply) -> Reply {
        Reply::ByProtocol(Box::new([resp2, resp3]))
    }

    /// Returns what a client with this protocol gets. A reply can be an error in one protocol only.
    pub fn in_protocol(&self, protocol: Protocol) -> &Reply {
        match self {
            Reply::ByProtocol(both) => &both[usize::from(protocol == Protocol::Resp3)],
            reply => reply,
        }
    }

    /// Returns an estimate of the reply's size in memory.
    pub fn memory_bytes(&self) -> usize {
        const PART_BYTES: usize = 64;
        let all = |replies: &[Reply]| replies.iter().map(Reply::memory_bytes).sum();
        let content: usize = match self {
            Reply::Bulk(bytes) | Reply::Verbatim(_, bytes) => bytes.len(),
            Reply::Pieces(pieces) => pieces.iter().map(Bytes::len).sum(),
            Reply::Simple(text) | Reply::Error(text) => text.len(),
            Reply::BigNumber(digits) => digits.len(),
            Reply::Array(replies) | Reply::Set(replies) | Reply::Push(replies) => all(replies),
            Reply::Map(pairs) | Reply::Pairs(pairs) | Reply::Keyed(pairs) => {
                pairs.iter().map(|(one, other)| one.memory_bytes() + other.memory_bytes()).sum()
            }
            Reply::ByProtocol(both) => both[0].memory_bytes().max(both[1].memory_bytes()),
            _ => 0,
        };
        PART_BYTES + content
    }
}
