//! Reads the commands of a replication stream in bounded memory.

use std::io::{self, BufRead, ErrorKind, Read};

use bytes::Bytes;

use crate::command::parse::PAIR_BYTES_LIMIT;
use crate::rdb::load::{SPLIT_ARGUMENTS, SPLIT_BYTES, repeated_arguments};

/// The limits of one command. They leave room for the command that carries it to the nodes.
pub(super) const COMMAND_BYTES_MAX: u64 = 31 << 20;
pub(super) const ARGUMENTS_MAX: usize = 500_000;
/// An oversized command keeps its later arguments up to this length, because they may be keys.
const KEPT_BYTES_MAX: u64 = 1024;
const KEPT_TOTAL_BYTES_MAX: u64 = COMMAND_BYTES_MAX + (8 << 20);
/// The longest line with a count, including its type byte and line break.
const COUNT_LINE_BYTES_MAX: u64 = 24;

/// A command, or a part of one that has the same effect when it is sent in parts.
pub(super) struct Parsed {
    /// Never empty.
    pub arguments: Vec<Bytes>,
    /// Whether the command exceeds a limit. Its long arguments are then empty, and the last ones
    /// may be missing.
    pub is_oversized: bool,
}

/// The state between the parts of one command.
#[derive(Default)]
pub(super) struct Commands {
    /// The number of unread arguments.
    left: u64,
    /// The leading arguments, which each part repeats.
    repeated: Vec<Bytes>,
}

impl Commands {
    /// Returns whether the last result was followed by further parts of its command.
    pub fn is_within_command(&self) -> bool {
        self.left > 0
    }

    /// Reads a command or its next part. Returns `None` for an empty line.
    pub fn read(&mut self, input: &mut impl BufRead) -> io::Result<Option<Parsed>> {
        if self.left == 0 {
            if matches!(input.fill_buf()?.first(), Some(b'\r' | b'\n')) {
                input.consume(1);
                return Ok(None);
            }
            self.left = count("*", input)?;
            if self.left == 0 {
                return Ok(None);
            }
        }
        let (mut arguments, mut is_oversized) = (std::mem::take(&mut self.repeated), false);
        let mut bytes: u64 = arguments.iter().map(|argument| argument.len() as u64).sum();
        while self.left > 0 {
            self.left -= 1;
            let length = count("$", input)?;
            let (total, has_room) = (bytes.saturating_add(length), arguments.len() < ARGUMENTS_MAX);
            is_oversized |=
                length >= PAIR_BYTES_LIMIT as u64 || total > COMMAND_BYTES_MAX || !has_room;
            let is_short = length <= KEPT_BYTES_MAX && total <= KEPT_TOTAL_BYTES_MAX;
            let mut argument = Vec::new();
            if !is_oversized || (is_short && has_room) {
                argument = vec![0; length as usize];
                input.read_exact(&mut argument)?;
                bytes = total;
            } else {
                io::copy(&mut input.take(length), &mut io::sink())?;
            }
            arguments.extend(has_room.then(|| argument.into()));
            let mut end = [0; 2];
            input.read_exact(&mut end)?;
            if end != *b"\r\n" {
                return Err(malformed("an argument does not end at its length"));
            }
            let is_full = bytes >= SPLIT_BYTES || arguments.len() >= SPLIT_ARGUMENTS;
            if (is_full || is_oversized)
                && self.left > 0
                && let Some(repeated) = repeated_arguments(&arguments)
            {
                self.repeated = repeated.to_vec();
                break;
            }
        }
        Ok(Some(Parsed { arguments, is_oversized }))
    }
}

/// Reads a line that consists of `mark` and a number.
fn count(mark: &str, input: &mut impl BufRead) -> io::Result<u64> {
    let mut line = Vec::with_capacity(COUNT_LINE_BYTES_MAX as usize);
    input.take(COUNT_LINE_BYTES_MAX).read_until(b'\n', &mut line)?;
    if !line.ends_with(b"\n") && (line.len() as u64) < COUNT_LINE_BYTES_MAX {
        return Err(ErrorKind::UnexpectedEof.into());
    }
    let number = |line: &str| line.strip_prefix(mark)?.strip_suffix("\r\n")?.parse().ok();
    std::str::from_utf8(&line).ok().and_then(number).ok_or_else(|| {
        malformed(&format!("expected '{mark}' and a number, but read \"{}\"", line.escape_ascii()))
    })
}

fn malformed(cause: &str) -> io::Error {
    io::Error::new(ErrorKind::InvalidData, cause)
}
