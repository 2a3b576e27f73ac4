//! BITFIELD and BITFIELD_RO, which treat a string as integers of any width at any bit offset.

use bytes::Bytes;
use resp::Reply;

use super::bits::bit_offset;
use super::values::string_of;
use crate::command::outcome::{Failure, Outcome};
use crate::command::parse::{SYNTAX, check_pair, integer, integer_argument, is};
use crate::command::spec::access::{CHANGE, READ};
use crate::command::spec::{
    Cost, Flag, Group, KeyFlags, KeySpec, More, Spec, read_kind, write_kind,
};
use crate::keyspace::{EventClass, Keyspace, View};

/// The specs of the commands in this module.
pub static COMMANDS: &[Spec] = &[
    Spec {
        name: "bitfield",
        arity: -2,
        kind: write_kind!(BitfieldCall::parse, bitfield),
        cost: Cost { asked: bytes_of_bitfield, ..Cost::VALUE },
        keys: &[KeySpec { flags_of_call: Some(access_of_bitfield), ..KeySpec::at(1, CHANGE) }],
        flags: &[Flag::DenyOom],
        group: Group::Bitmap,
        since: "3.2.0",
        syntax: "key [GET encoding offset | [OVERFLOW (WRAP | SAT | FAIL)] (SET encoding offset value:integer | INCRBY encoding offset increment)] ...",
        summary: "Reads, writes and increments integers of any width inside a string.",
        complexity: "O(N) for a string of N bytes",
        more: More::NONE,
    },
    Spec {
        name: "bitfield_ro",
        arity: -2,
        kind: read_kind!(bitfield_ro),
        cost: Cost::ARGUMENTS,
        keys: &[KeySpec::at(1, READ)],
        flags: &[Flag::Fast],
        group: Group::Bitmap,
        since: "6.0.0",
        syntax: "key [GET encoding offset] ...",
        summary: "Reads integers of any width from a string.",
        complexity: "O(N) for N integers",
        more: More::NONE,
    },
];

/// The OVERFLOW option: how to handle a result that does not fit its field.
#[derive(Clone, Copy)]
enum Overflow {
    /// Keep the low bits.
    Wrap,
    /// Clamp to the field's minimum or maximum.
    Saturate,
    /// Leave the field unchanged and return null.
    Fail,
}

/// The position and encoding of one integer that BITFIELD reads or writes.
#[derive(Clone, Copy)]
struct Field {
    signed: bool,
    /// The width: 1 to 64 bits if signed, 1 to 63 if unsigned.
    bits: u32,
    /// The offset of the first bit.
    offset: u64,
}

#[derive(Clone, Copy)]
enum Operation {
    Get,
    Set(i64, Overflow),
    Add(i64, Overflow),
}

struct BitfieldCall<'a> {
    key: &'a Bytes,
    operations: Vec<(Field, Operation)>,
    /// The string length, in bytes, that the writes need. 0 means that the call only reads.
    bytes: usize,
}

impl<'a> BitfieldCall<'a> {
    fn parse(args: &'a [Bytes]) -> Result<BitfieldCall<'a>, Failure> {
        let mut call = BitfieldCall { key: &args[1], operations: Vec::new(), bytes: 0 };
        let mut overflow = Overflow::Wrap;
        let mut rest = &args[2..];
        loop {
            rest = match rest {
                [] => break,
                [name, kind, offset, rest @ ..] if is(name, "GET") => {
                    call.operations.push((Field::parse(kind, offset)?, Operation::Get));
                    rest
                }
                [name, kind, offset, number, rest @ ..]
                    if is(name, "SET") || is(name, "INCRBY") =>
                {
                    let field = Field::parse(kind, offset)?;
                    let number = integer_argument(number)?;
                    let operation = match is(name, "SET") {
                        true => Operation::Set(number, overflow),
                        false => Operation::Add(number, overflow),
                    };
                    call.operations.push((field, operation));
                    let last_bit = field.offset + u64::from(field.bits) - 1;
                    call.bytes = call.bytes.max((last_bit / 8 + 1) as usize);
                    rest
                }
                [name, kind, rest @ ..] if is(name, "OVERFLOW") => {
                    overflow = match () {
                        () if is(kind, "WRAP") => Overflow::Wrap,
                        () if is(kind, "SAT") => Overflow::Saturate,
                        () if is(kind, "FAIL") => Overflow::Fail,
                        () => {
                            return Err(Reply::error("ERR Invalid OVERFLOW type specified").into());
                        }
                    };
                    rest
                }
                _ => return Err(SYNTAX.into()),
            };
        }
        check_pair(call.key, call.bytes)?;
        Ok(call)
    }
}

impl Field {
    fn parse(kind: &[u8], offset: &[u8]) -> Result<Field, Reply> {
        let invalid = "ERR Invalid bitfield type. Use something like i16 u8. \
                       Note that u64 is not supported but i64 is.";
        let (signed, bits) = match kind {
            [b'i', bits @ ..] => (true, integer(bits).filter(|bits| (1..=64).contains(bits))),
            [b'u', bits @ ..] => (false, integer(bits).filter(|bits| (1..=63).contains(bits))),
            _ => (false, None),
        };
        let bits = bits.ok_or_else(|| Reply::error(invalid))? as u32;
        Ok(Field { signed, bits, offset: bit_offset(offset, bits)? })
    }

    /// Reads the field. Bits past the end of the string are 0.
    fn get(&self, string: &[u8]) -> i64 {
        let mut number = 0u64;
        for position in self.offset..self.offset + u64::from(self.bits) {
            let byte = string.get((position / 8) as usize).copied().unwrap_or(0);
            number = number << 1 | u64::from(byte >> (7 - position % 8) & 1);
        }
        self.cut(i128::from(number))
    }

    /// Writes the low bits of `number` to the field. The string must be long enough.
    fn set(&self, string: &mut [u8], number: i64) {
        for position in 0..u64::from(self.bits) {
            let at = self.offset + position;
            let mask = 0x80 >> (at % 8);
            let bit = number >> (u64::from(self.bits) - 1 - position) & 1;
            let byte = &mut string[(at / 8) as usize];
            *byte = if bit == 1 { *byte | mask } else { *byte & !mask };
        }
    }

    /// Truncates a number to the field's width, with sign extension if the field is signed.
    fn cut(&self, number: i128) -> i64 {
        let unused = 128 - self.bits;
        let shifted = number << unused;
        (if self.signed { shifted >> unused } else { (shifted as u128 >> unused) as i128 }) as i64
    }

    /// Applies the overflow rule to a number. Returns `None` if it does not fit and the rule is
    /// FAIL.
    fn fit(&self, number: i128, overflow: Overflow) -> Option<i64> {
        let (least, greatest) = match self.signed {
            true => (-(1i128 << (self.bits - 1)), (1i128 << (self.bits - 1)) - 1),
            false => (0, (1i128 << self.bits) - 1),
        };
        if (least..=greatest).contains(&number) {
            return Some(number as i64);
        }
        match overflow {
            Overflow::Wrap => Some(self.cut(number)),
            Overflow::Saturate => Some(number.clamp(least, greatest) as i64),
            Overflow::Fail => None,
        }
    }
}

/// Returns the string length that a BITFIELD call needs, or 0 if it only reads.
fn bytes_of_bitfield(args: &[Bytes]) -> usize {
    BitfieldCall::parse(args).map_or(0, |call| call.bytes)
}

fn access_of_bitfield(args: &[Bytes]) -> KeyFlags {
    let writes = |argument: &Bytes| is(argument, "SET") || is(argument, "INCRBY");
    if args[2..].iter().any(writes) { CHANGE } else { READ }
}

fn bitfield(keyspace: &mut Keyspace, call: BitfieldCall) -> Outcome {
    let stored = keyspace.find(call.key)?;
    let old = stored.as_ref().map(string_of).transpose()?.unwrap_or_default();
    let mut value = old.to_vec();
    // As in Redis, the string grows even for an operation that then fails.
    value.resize(value.len().max(call.bytes), 0);
    let replies = call.operations.iter().map(|(field, operation)| {
        let before = field.get(&value);
        let (after, overflow) = match *operation {
            Operation::Get => return Reply::Integer(before),
            // For an unsigned field, the bits of a negative argument are read as a large unsigned
            // number.
            Operation::Set(number, overflow) if !field.signed => {
                (i128::from(number as u64), overflow)
            }
            Operation::Set(number, overflow) => (i128::from(number), overflow),
            Operation::Add(number, overflow) => (i128::from(before) + i128::from(number), overflow),
        };
        let Some(after) = field.fit(after, overflow) else { return Reply::Null };
        field.set(&mut value, after);
        Reply::Integer(if let Operation::Set(..) = operation { before } else { after })
    });
    let replies = Reply::Array(replies.collect());
    if value != old {
        let header = stored.as_ref().map(|stored| &stored.header);
        let deadline_ms = header.map_or(0, |header| header.deadline_ms);
        keyspace.put_string(call.key, &value, deadline_ms, header)?;
        keyspace.notify(EventClass::String, "setbit", call.key);
    }
    Ok(replies)
}

fn bitfield_ro(view: &View, args: &[Bytes]) -> Outcome {
    let call = BitfieldCall::parse(args)?;
    if call.bytes > 0 {
        return Err(Reply::error("ERR BITFIELD_RO only supports the GET subcommand").into());
    }
    let value = view.find(call.key)?.as_ref().map(string_of).transpose()?.unwrap_or_default();
    let get = |(field, _): &(Field, Operation)| Reply::Integer(field.get(&value));
    Ok(Reply::Array(call.operations.iter().map(get).collect()))
}
