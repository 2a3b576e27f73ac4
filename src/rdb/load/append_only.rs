//! Reads the commands of an append-only file.
//!
//! The file holds RESP arrays of bulk strings, and between them annotations such as `#TS:1700000000`.
//! The RESP decoder of the server is not used, because it must hold a whole command, while this
//! reader splits or skips a large one.

use bytes::Bytes;

use super::commands::Output;
use super::input::{Input, STRING_BYTES_MAX};
use super::{Cause, DATABASES, Finding, Item, Reason};

/// The limits of one command. They leave room for the command that carries it to the nodes.
const COMMAND_BYTES_MAX: u64 = 31 << 20;
const ARGUMENTS_MAX: u64 = 1_000_000;
/// A command that can be split is split once it has this many bytes or arguments.
pub const SPLIT_BYTES: u64 = 4 << 20;
/// See [`SPLIT_BYTES`].
pub const SPLIT_ARGUMENTS: usize = 64 << 10;
/// The longest line with a count, including its type byte and line break.
const COUNT_LINE_BYTES_MAX: usize = 24;

/// The commands that have the same effect if they are sent in parts. Each has its name, the number
/// of leading arguments that every part repeats, and the number of arguments for one element.
const SPLITTABLE: [(&str, usize, usize); 12] = [
    ("RPUSH", 2, 1),
    ("LPUSH", 2, 1),
    ("SADD", 2, 1),
    ("SREM", 2, 1),
    ("ZADD", 2, 2),
    ("ZREM", 2, 1),
    ("HSET", 2, 2),
    ("HMSET", 2, 2),
    ("HDEL", 2, 1),
    ("MSET", 1, 2),
    ("DEL", 1, 1),
    ("UNLINK", 1, 1),
];

/// The state of reading one append-only file.
#[derive(Default)]
pub(super) struct AppendOnly {
    database: u32,
    is_in_transaction: bool,
    /// The offset of the current command.
    offset: u64,
    /// The number of unread arguments of the current command.
    left: u64,
    /// The leading arguments of the current command if a part of it has been queued.
    repeated: Vec<Bytes>,
}

impl AppendOnly {
    /// Reads an annotation, a command, or a part of a large command. Returns `false` at the end.
    pub fn advance(&mut self, input: &mut Input, out: &mut Output) -> Result<bool, Cause> {
        if self.left == 0 {
            self.offset = input.offset();
            match input.peek()? {
                None if self.is_in_transaction => return Err(Cause::TruncatedCommand),
                None => return Ok(false),
                Some(b'#') => return skip_line(input).map(|()| true).map_err(in_command),
                Some(_) => self.left = count(b'*', input).map_err(in_command)?,
            }
        }
        let (arguments, refusal) = self.read_arguments(input).map_err(in_command)?;
        let is = |name: &str| arguments.first().is_some_and(|it| is_word(it, name));
        let refusal = refusal.or((self.database >= DATABASES).then_some(Reason::Database));
        if is("SELECT") {
            let number = arguments.get(1).and_then(|number| parse(number));
            let number = number.ok_or_else(|| Cause::Damaged("SELECT lacks a number".into()))?;
            self.database = u32::try_from(number).unwrap_or(u32::MAX);
        } else if is("MULTI") || is("EXEC") {
            if self.is_in_transaction == is("MULTI") {
                return Err(Cause::Damaged("MULTI and EXEC do not alternate".into()));
            }
            self.is_in_transaction = is("MULTI");
        } else if is("FLUSHALL") || is("FUNCTION") || is("SCRIPT") || is("SWAPDB") {
            // These commands have the same effect in every database, even one that a node lacks.
            self.queue(0, arguments, refusal.filter(|it| *it != Reason::Database), out);
        } else if arguments.is_empty() && refusal.is_none() {
            return Err(Cause::Damaged("a command is empty".into()));
        } else {
            self.queue(self.database, arguments, refusal, out);
        }
        if !self.is_in_transaction && self.left == 0 {
            out.close();
        }
        Ok(true)
    }

    fn queue(
        &self,
        database: u32,
        arguments: Vec<Bytes>,
        refusal: Option<Reason>,
        out: &mut Output,
    ) {
        let offset = self.offset;
        match refusal {
            None => out.add(database, arguments, None, offset),
            Some(reason) => {
                let key = arguments.get(1).cloned();
                out.push(Item::Finding(Finding { database, key, reason, offset }));
            }
        }
    }

    /// Reads the rest of the command, or its next part. If the command is too large, only its start
    /// is returned, together with the reason.
    fn read_arguments(&mut self, input: &mut Input) -> Result<(Vec<Bytes>, Option<Reason>), Cause> {
        let (mut arguments, mut refusal) = (std::mem::take(&mut self.repeated), None);
        let mut bytes: u64 = arguments.iter().map(|argument| argument.len() as u64).sum();
        while self.left > 0 {
            self.left -= 1;
            let length = count(b'$', input)?;
            bytes = bytes.saturating_add(length);
            refusal = refusal.or_else(|| check(length, bytes, arguments.len() as u64 + 1).err());
            if refusal.is_some() {
                input.skip(length)?;
            } else {
                let mut argument = Vec::new();
                input.pass(length, |part| argument.extend_from_slice(part))?;
                arguments.push(argument.into());
            }
            if input.array()? != *b"\r\n" {
                return Err(Cause::Damaged("an argument does not end at its length".into()));
            }
            let is_full = bytes >= SPLIT_BYTES || arguments.len() >= SPLIT_ARGUMENTS;
            if is_full
                && self.left > 0
                && refusal.is_none()
                && let Some(repeated) = repeated_arguments(&arguments)
            {
                self.repeated = repeated.to_vec();
                break;
            }
        }
        Ok((arguments, refusal))
    }
}

/// Checks the length of a command's newest argument, its total size, and its number of arguments.
fn check(length: u64, bytes: u64, arguments: u64) -> Result<(), Reason> {
    Reason::check_bytes("an argument", length, STRING_BYTES_MAX)?;
    Reason::check_bytes("the start of a command", bytes, COMMAND_BYTES_MAX)?;
    if arguments > ARGUMENTS_MAX {
        let (what, unit) = ("a command", "arguments or more");
        return Err(Reason::TooLarge { what, size: arguments, limit: ARGUMENTS_MAX, unit });
    }
    Ok(())
}

/// If the command can be split behind `arguments`, returns the arguments that the next part repeats.
pub fn repeated_arguments(arguments: &[Bytes]) -> Option<&[Bytes]> {
    let &(name, mut repeated, each) =
        SPLITTABLE.iter().find(|(name, ..)| is_word(&arguments[0], name))?;
    if name == "ZADD" {
        let is_option = |it: &&Bytes| ["NX", "XX", "GT", "LT", "CH"].iter().any(|o| is_word(it, o));
        repeated += arguments.iter().skip(repeated).take(5).take_while(is_option).count();
    }
    let (repeated, elements) = arguments.split_at_checked(repeated)?;
    (!elements.is_empty() && elements.len().is_multiple_of(each)).then_some(repeated)
}

fn is_word(argument: &[u8], word: &str) -> bool {
    argument.eq_ignore_ascii_case(word.as_bytes())
}

/// Reads a line that consists of `mark` and a number.
fn count(mark: u8, input: &mut Input) -> Result<u64, Cause> {
    let damaged = || Cause::Damaged(format!("expected '{}' and a number", char::from(mark)));
    if input.peek()?.is_some_and(|first| first != mark) {
        return Err(damaged());
    }
    let mut line = [0; COUNT_LINE_BYTES_MAX];
    for at in 0..line.len() {
        line[at] = input.u8()?;
        if line[at] == b'\n' {
            return line[1..at].strip_suffix(b"\r").and_then(parse).ok_or_else(damaged);
        }
    }
    Err(damaged())
}

fn parse(digits: &[u8]) -> Option<u64> {
    std::str::from_utf8(digits).ok()?.parse().ok()
}

fn skip_line(input: &mut Input) -> Result<(), Cause> {
    while input.u8()? != b'\n' {}
    Ok(())
}

fn in_command(cause: Cause) -> Cause {
    if matches!(cause, Cause::Truncated) { Cause::TruncatedCommand } else { cause }
}
