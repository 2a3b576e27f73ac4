//! What a server answers.

use std::borrow::Cow;

use bytes::Bytes;

/// The version of the protocol that a connection speaks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Protocol {
    /// The default of every connection.
    Resp2,
    /// Chosen by `HELLO 3`.
    Resp3,
}

/// One answer. RESP3 types have a RESP2 form, chosen when the reply is encoded.
#[derive(Clone, Debug, PartialEq)]
pub enum Reply {
    /// `+OK` and the like.
    Simple(Cow<'static, str>),
    /// `-ERR ...`; the first word is the error's code.
    Error(Cow<'static, str>),
    /// `:1`
    Integer(i64),
    /// A string of bytes.
    Bulk(Bytes),
    /// No value: `$-1` in RESP2, `_` in RESP3.
    Null,
    /// No array (EXEC of a failed WATCH): `*-1` in RESP2, `_` in RESP3.
    NullArray,
    /// Replies in order.
    Array(Vec<Reply>),
    /// Pairs; a flat array in RESP2.
    Map(Vec<(Reply, Reply)>),
    /// Pairs in order; a flat array in RESP2, arrays of two in RESP3.
    Pairs(Vec<(Reply, Reply)>),
    /// Pairs; arrays of two in RESP2, a map in RESP3.
    Keyed(Vec<(Reply, Reply)>),
    /// Without order; an array in RESP2.
    Set(Vec<Reply>),
    /// A floating point number; a bulk string in RESP2.
    Double(f64),
    /// A floating point number with these digits; a bulk string in RESP2.
    Decimal(String),
    /// `#t`; an integer in RESP2.
    Boolean(bool),
    /// Text with a three-letter format (`txt`, `mkd`); a bulk string in RESP2.
    Verbatim([u8; 3], Bytes),
    /// An integer of any size, by its digits; a bulk string in RESP2.
    BigNumber(String),
    /// Out-of-band data; an array in RESP2.
    Push(Vec<Reply>),
}

impl Reply {
    /// `+OK`
    pub const OK: Reply = Reply::Simple(Cow::Borrowed("OK"));
    /// `+QUEUED`
    pub const QUEUED: Reply = Reply::Simple(Cow::Borrowed("QUEUED"));

    /// An error with this text, its code included.
    pub fn error(text: impl Into<Cow<'static, str>>) -> Reply {
        Reply::Error(text.into())
    }

    /// A bulk string.
    pub fn bulk(bytes: impl Into<Bytes>) -> Reply {
        Reply::Bulk(bytes.into())
    }

    /// About what it takes in memory.
    pub fn memory_bytes(&self) -> usize {
        const PART_BYTES: usize = 64;
        let all = |replies: &[Reply]| replies.iter().map(Reply::memory_bytes).sum();
        let content: usize = match self {
            Reply::Bulk(bytes) | Reply::Verbatim(_, bytes) => bytes.len(),
            Reply::Simple(text) | Reply::Error(text) => text.len(),
            Reply::BigNumber(digits) => digits.len(),
            Reply::Array(replies) | Reply::Set(replies) | Reply::Push(replies) => all(replies),
            Reply::Map(pairs) | Reply::Pairs(pairs) | Reply::Keyed(pairs) => {
                pairs.iter().map(|(one, other)| one.memory_bytes() + other.memory_bytes()).sum()
            }
            _ => 0,
        };
        PART_BYTES + content
    }
}
