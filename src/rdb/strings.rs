//! Lengths and strings, which all forms of values are made of.
//!
//! ```text
//! string:  length, bytes            or one of
//!          0xc0, i8                 a number in decimal
//!          0xc1, i16 little-endian  likewise
//!          0xc2, i32 little-endian  likewise
//!          0xc3, length of what follows, length of the string, LZF-compressed bytes
//! length:  00xxxxxx                 6 bits
//!          01xxxxxx and a byte      14 bits, big-endian
//!          0x80, u32 big-endian
//!          0x81, u64 big-endian
//! ```
//!
//! Strings are written plain or as numbers, never compressed.

use bytes::{Buf, BufMut, Bytes, BytesMut};

use super::DecodeError;
use super::DecodeError::{Format, TooLarge, TooLong, TooMany};

/// Longer compressed strings are refused. All nodes must have the same number.
const TEXT_BYTES_MAX: usize = 16 << 20;
/// What the compressed strings of one value may be together, since a few bytes can stand for many.
/// All nodes must have the same number.
const INFLATED_BYTES_MAX: usize = 64 << 20;

/// A compressed string begins with it.
const LZF: u8 = 0xc3;
/// What LZF makes of a byte at most: 264 bytes of 3.
const LZF_FACTOR: usize = 88;
pub(super) const LENGTH_BYTES_MAX: usize = 9;
/// Longest text that is tried as a number.
const NUMBER_BYTES_MAX: usize = 11;

/// How long the string in a dump can be; 0: no longer than the dump.
pub fn string_bytes_max(dump: &[u8]) -> usize {
    if dump.get(1) == Some(&LZF) { dump.len().saturating_mul(LZF_FACTOR) } else { 0 }
}

/// Reads from the front. Strings share the memory that they are read from.
pub(super) struct Reader {
    rest: Bytes,
    /// Bytes that further compressed strings may come to.
    inflatable: usize,
    /// The elements that were counted so far, and their limit.
    elements: u64,
    elements_max: u64,
}

/// Takes each element of a packed form.
pub(super) type Visit<'f> = dyn FnMut(Bytes) -> Result<(), DecodeError> + 'f;
/// Reads a packed form, such as a listpack.
pub(super) type Unpack = fn(Reader, &mut Visit) -> Result<(), DecodeError>;

/// A packed form whose elements are counted but not stored yet.
pub(super) struct Packed {
    bytes: Bytes,
    unpack: Unpack,
    count: usize,
}

impl Packed {
    /// Returns a node that holds a single element.
    pub fn single(element: Bytes) -> Packed {
        Packed { bytes: element, unpack: |only, visit| visit(only.rest), count: 1 }
    }

    /// Returns the elements of all these nodes, in order.
    pub fn elements(nodes: &[Packed]) -> Result<Vec<Bytes>, DecodeError> {
        let mut all = Vec::with_capacity(nodes.iter().map(|node| node.count).sum());
        for node in nodes {
            (node.unpack)(Reader::new(node.bytes.clone()), &mut |element| {
                all.push(element);
                Ok(())
            })?;
        }
        Ok(all)
    }
}

impl Reader {
    pub fn new(bytes: Bytes) -> Reader {
        Reader { rest: bytes, inflatable: INFLATED_BYTES_MAX, elements: 0, elements_max: u64::MAX }
    }

    pub fn limited_to(self, elements_max: u64) -> Reader {
        Reader { elements_max, ..self }
    }

    /// Counts elements that are about to be stored.
    pub fn count(&mut self, elements: u64) -> Result<(), DecodeError> {
        self.elements = self.elements.saturating_add(elements);
        if self.elements > self.elements_max { Err(TooMany(self.elements_max)) } else { Ok(()) }
    }

    pub fn is_empty(&self) -> bool {
        self.rest.is_empty()
    }

    /// Bytes that are left.
    pub fn len(&self) -> usize {
        self.rest.len()
    }

    pub fn take(&mut self, length: usize) -> Result<Bytes, DecodeError> {
        if length > self.rest.len() {
            return Err(Format);
        }
        Ok(self.rest.split_to(length))
    }

    /// The next bytes, for a number of fixed width.
    pub fn array<const N: usize>(&mut self) -> Result<[u8; N], DecodeError> {
        let bytes = *self.rest.first_chunk().ok_or(Format)?;
        self.rest.advance(N);
        Ok(bytes)
    }

    pub fn u8(&mut self) -> Result<u8, DecodeError> {
        self.array().map(u8::from_le_bytes)
    }

    pub fn length(&mut self) -> Result<u64, DecodeError> {
        let first = self.u8()?;
        self.length_from(first)
    }

    fn length_from(&mut self, first: u8) -> Result<u64, DecodeError> {
        Ok(match first {
            0x00..0x40 => u64::from(first),
            0x40..0x80 => u64::from(first & 0x3f) << 8 | u64::from(self.u8()?),
            0x80 => u64::from(u32::from_be_bytes(self.array()?)),
            0x81 => u64::from_be_bytes(self.array()?),
            _ => return Err(Format),
        })
    }

    /// As many items as the length before them says. No memory is reserved for those, since there
    /// may be fewer.
    pub fn repeated<T>(
        &mut self,
        mut item: impl FnMut(&mut Reader) -> Result<T, DecodeError>,
    ) -> Result<Vec<T>, DecodeError> {
        let (mut items, length) = (Vec::new(), self.length()?);
        // Each item takes at least a byte.
        if length > self.rest.len() as u64 {
            return Err(Format);
        }
        self.count(length)?;
        for _ in 0..length {
            items.push(item(self)?);
        }
        Ok(items)
    }

    pub fn string(&mut self) -> Result<Bytes, DecodeError> {
        self.string_up_to(TEXT_BYTES_MAX)
    }

    /// A string that holds many elements, and so may be longer than each of them.
    pub fn packed(&mut self, unpack: Unpack) -> Result<Packed, DecodeError> {
        let (bytes, before) = (self.string_up_to(usize::MAX)?, self.elements);
        unpack(Reader::new(bytes.clone()), &mut |_| self.count(1))?;
        Ok(Packed { bytes, unpack, count: (self.elements - before) as usize })
    }

    /// Returns the elements of such a string.
    pub fn unpacked(&mut self, unpack: Unpack) -> Result<Vec<Bytes>, DecodeError> {
        Packed::elements(&[self.packed(unpack)?])
    }

    fn string_up_to(&mut self, inflated_max: usize) -> Result<Bytes, DecodeError> {
        Ok(match self.u8()? {
            0xc0 => decimal(i8::from_le_bytes(self.array()?)),
            0xc1 => decimal(i16::from_le_bytes(self.array()?)),
            0xc2 => decimal(i32::from_le_bytes(self.array()?)),
            LZF => {
                let stored = to_usize(self.length()?)?;
                let length = to_usize(self.length()?)?;
                let stored = self.take(stored)?;
                // Memory for the whole length is reserved, so it must be one that can be right.
                if length == 0 || length > stored.len() * LZF_FACTOR {
                    return Err(Format);
                }
                if length > inflated_max {
                    return Err(TooLong);
                }
                self.inflatable = self.inflatable.checked_sub(length).ok_or(TooLarge)?;
                let bytes = lzf::decompress(&stored, length).map_err(|_| Format)?;
                if bytes.len() != length {
                    return Err(Format);
                }
                Bytes::from(bytes)
            }
            first => {
                let length = to_usize(self.length_from(first)?)?;
                self.take(length)?
            }
        })
    }
}

fn to_usize(length: u64) -> Result<usize, DecodeError> {
    usize::try_from(length).map_err(|_| Format)
}

/// A number as text.
pub(super) fn decimal(number: impl Into<i64>) -> Bytes {
    let number: i64 = number.into();
    let (mut text, mut rest) = ([b'-'; 20], number.unsigned_abs());
    let mut start = text.len();
    while rest > 0 || start == text.len() {
        start -= 1;
        text[start] = b'0' + (rest % 10) as u8;
        rest /= 10;
    }
    Bytes::copy_from_slice(&text[start - usize::from(number < 0)..])
}

pub(super) fn put_string(out: &mut BytesMut, text: &[u8]) {
    match number(text) {
        Some(number) => put_number(out, number),
        None => {
            put_length(out, text.len() as u64);
            out.put_slice(text);
        }
    }
}

/// The number that would be printed as exactly this text.
pub(super) fn number(text: &[u8]) -> Option<i32> {
    let digits = text.strip_prefix(b"-").unwrap_or(text);
    let printed = matches!(digits, [b'1'..=b'9', ..]) || text == b"0";
    if !printed || text.len() > NUMBER_BYTES_MAX {
        return None;
    }
    std::str::from_utf8(text).ok()?.parse().ok()
}

fn put_number(out: &mut BytesMut, number: i32) {
    if let Ok(number) = i8::try_from(number) {
        out.put_u8(0xc0);
        out.put_i8(number);
    } else if let Ok(number) = i16::try_from(number) {
        out.put_u8(0xc1);
        out.put_i16_le(number);
    } else {
        out.put_u8(0xc2);
        out.put_i32_le(number);
    }
}

pub(super) fn put_length(out: &mut BytesMut, length: u64) {
    match length {
        0..0x40 => out.put_u8(length as u8),
        0x40..0x4000 => out.put_u16(0x4000 | length as u16),
        0x4000..0x1_0000_0000 => {
            out.put_u8(0x80);
            out.put_u32(length as u32);
        }
        // Since Redis 4.0; only lifetimes are that long.
        _ => {
            out.put_u8(0x81);
            out.put_u64(length);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::{Value, decode, encode, sealed};
    use super::*;

    #[test]
    fn strings_are_those_of_redis_2_6() {
        // "foo" set to 10.
        let ten = b"\x00\xc0\n\x06\x00\xf8r?\xc5\xfb\xfb_(";
        assert_eq!(encode(&Value::String("10".into())), &ten[..]);
        assert_eq!(decode(&Bytes::from_static(ten)), Ok(Value::String("10".into())));
    }

    #[test]
    fn every_form_of_a_string_is_read() {
        for (body, text) in [
            (&b"\x00\x81\0\0\0\0\0\0\0\x03abc"[..], "abc"),
            (b"\x00\x80\0\0\0\x03abc", "abc"),
            (b"\x00\x40\x03abc", "abc"),
            (b"\x00\x03abc", "abc"),
            (b"\x00\xc1\x2e\xfb", "-1234"),
            // LZF: a literal, then a copy of eight bytes from one back.
            (b"\x00\xc3\x05\x0a\x00a\xe0\x00\x00", "aaaaaaaaaa"),
        ] {
            assert_eq!(decode(&sealed(body.into(), 9)), Ok(Value::String(text.into())), "{body:?}");
        }
    }

    #[test]
    fn little_is_not_inflated_to_much() {
        // A byte, then copies of 264 bytes: 70 MB.
        let mut compressed = vec![0, 0];
        compressed.extend([0xe0, 0xff, 0].repeat(265_152));
        let mut body = BytesMut::from(&[10, 0xc3][..]);
        put_length(&mut body, compressed.len() as u64);
        put_length(&mut body, 1 + 265_152 * 264);
        body.put_slice(&compressed);
        assert_eq!(decode(&sealed(body, 9)), Err(DecodeError::TooLarge));
    }
}
