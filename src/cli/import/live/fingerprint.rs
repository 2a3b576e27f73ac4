//! Summarizes a key by ordinary reads, which are independent of the RDB format and of its reader.

use anyhow::bail;
use bytes::Bytes;
use resp::Reply;
use xxhash_rust::xxh3::xxh3_128;

use super::server::{field, items, text};

/// A value is read only if it has at most this many elements and bytes. That bounds the memory
/// here, and the time for which the read blocks the source.
const ELEMENTS_MAX: i64 = 10_000;
const BYTES_MAX: i64 = 4 << 20;
/// The limit for elements if the source does not tell the size of a value.
const UNMEASURED_ELEMENTS_MAX: i64 = 100;

/// Sends a command to a server and returns the reply, which may be an error reply.
pub(super) type Call<'a> = &'a mut dyn FnMut(&[&[u8]]) -> anyhow::Result<Reply>;

/// What is compared of one key.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Fingerprint {
    kind: String,
    length: i64,
    /// The deadline as Unix time, or -1 for none. A source before Redis 7 cannot tell the exact time,
    /// so every deadline is then 0.
    deadline_ms: i64,
    /// A hash of the content, unless the value is too large.
    content: Option<u128>,
}

impl Fingerprint {
    /// Reads a key. For the cluster's copy, `original` is the source's fingerprint, which decides
    /// how much is read.
    pub fn read(call: Call, key: &[u8], original: Option<&Fingerprint>) -> anyhow::Result<Self> {
        let kind = match call(&[b"TYPE", key])? {
            Reply::Simple(kind) => kind.into_owned(),
            other => bail!("cannot compare the keys: TYPE replied {other:?}"),
        };
        let (measure, read, options): (&[u8], &[u8], &[&[u8]]) = match kind.as_str() {
            "string" => (b"STRLEN", b"GET", &[]),
            "list" => (b"LLEN", b"LRANGE", &[b"0", b"-1"]),
            "set" => (b"SCARD", b"SMEMBERS", &[]),
            "hash" => (b"HLEN", b"HGETALL", &[]),
            "zset" => (b"ZCARD", b"ZRANGE", &[b"0", b"-1", b"WITHSCORES"]),
            "stream" => (b"XLEN", b"XRANGE", &[b"-", b"+"]),
            _ => return Ok(Fingerprint { kind, ..Fingerprint::default() }),
        };
        let length = integer(call(&[measure, key])?).unwrap_or(-1);
        let deadline_ms = match integer(call(&[b"PEXPIRETIME", key])?) {
            Some(deadline_ms) if original.is_some_and(|it| it.deadline_ms == 0) => {
                deadline_ms.min(0)
            }
            Some(deadline_ms) => deadline_ms,
            None => integer(call(&[b"PTTL", key])?).unwrap_or(-2).min(0),
        };
        let is_small = match original {
            Some(original) => original.content.is_some() && original.length == length,
            None if kind == "string" => length <= BYTES_MAX,
            None if length > ELEMENTS_MAX => false,
            None => match integer(call(&[b"MEMORY", b"USAGE", key, b"SAMPLES", b"0"])?) {
                Some(bytes) => bytes <= BYTES_MAX,
                None => length <= UNMEASURED_ELEMENTS_MAX,
            },
        };
        let mut content = None;
        if is_small {
            let mut hash = hash_value(&kind, &call(&[&[read, key], options].concat())?);
            if kind == "stream" {
                hash ^= hash_groups(&call(&[b"XINFO", b"GROUPS", key])?);
            }
            content = Some(hash);
        }
        Ok(Fingerprint { kind, length, deadline_ms, content })
    }

    pub fn exists(&self) -> bool {
        self.kind != "none"
    }

    pub fn has_content(&self) -> bool {
        self.content.is_some()
    }

    /// Describes how the cluster's `copy` differs from this key of the source.
    pub fn difference(&self, copy: &Fingerprint) -> Option<String> {
        let versus = |what, there: &dyn std::fmt::Display, here: &dyn std::fmt::Display| {
            Some(format!("its {what} is {there} on the source and {here} in the cluster"))
        };
        if self.kind != copy.kind {
            versus("type", &self.kind, &copy.kind)
        } else if self.length != copy.length {
            versus("length", &self.length, &copy.length)
        } else if self.deadline_ms != copy.deadline_ms {
            versus("deadline", &self.deadline_ms, &copy.deadline_ms)
        } else {
            (self.content != copy.content).then(|| "its content differs".to_owned())
        }
    }
}

fn integer(reply: Reply) -> Option<i64> {
    if let Reply::Integer(number) = reply { Some(number) } else { None }
}

fn hash_value(kind: &str, value: &Reply) -> u128 {
    let unordered = |size| items(value).chunks(size).map(hash).fold(0, u128::wrapping_add);
    match (kind, value) {
        // Bytes 8 to 15 of a HyperLogLog cache its cardinality, which a read may update.
        ("string", Reply::Bulk(bytes)) if bytes.starts_with(b"HYLL") && bytes.len() >= 16 => {
            hash(&[Reply::Bulk(bytes.slice(..8)), Reply::Bulk(bytes.slice(16..))])
        }
        ("set", _) => unordered(1),
        ("hash", _) => unordered(2),
        // Servers print the same score with different numbers of digits.
        ("zset", _) => {
            let member = |pair: &[Reply]| {
                let score = text(&pair[1]).and_then(|score| score.parse::<f64>().ok());
                let bits = score.map_or(0, |score| (score + 0.0).to_bits());
                hash(&[pair[0].clone(), Reply::Bulk(Bytes::copy_from_slice(&bits.to_le_bytes()))])
            };
            items(value).chunks_exact(2).map(member).fold(0, u128::wrapping_add)
        }
        _ => hash(std::slice::from_ref(value)),
    }
}

fn hash_groups(groups: &Reply) -> u128 {
    let group = |group: &Reply| {
        let fields = ["name", "pending", "last-delivered-id"];
        hash(&fields.map(|name| field(group, name).cloned().unwrap_or(Reply::Null)))
    };
    items(groups).iter().map(group).fold(0, u128::wrapping_add)
}

fn hash(replies: &[Reply]) -> u128 {
    let mut encoded = bytes::BytesMut::new();
    replies.iter().for_each(|reply| reply.encode(resp::Protocol::Resp2, &mut encoded));
    xxh3_128(&encoded)
}
