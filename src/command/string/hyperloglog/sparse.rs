//! Registers as runs of equal ones, most of them 0.
//!
//! ```text
//! 00llllll            l + 1 registers are 0
//! 01llllll llllllll   the same for longer runs, higher bits first
//! 1rrrrrll            l + 1 registers have rank r + 1
//! ```
//!
//! The same registers can be written as different runs. So that the bytes are those of Redis, runs
//! are split and joined just as there.

use super::registers::{Damaged, HEADER_BYTES, REGISTERS, Registers};

/// A value that would be longer becomes dense: Redis' default for `hll-sparse-max-bytes`.
const BYTES_MAX: usize = 3000;
/// The highest rank that a run can have.
const RANK_MAX: u8 = 32;
/// The longest run of registers that are not 0.
const RANKED_LENGTH_MAX: usize = 4;
/// The longest run of zeros in one byte.
const SHORT_LENGTH_MAX: usize = 64;
/// Runs that are looked at after a change, to join neighbours.
const JOINED_RUNS: usize = 5;

/// Some registers of one rank.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Run {
    /// That of each register.
    pub rank: u8,
    /// How many registers.
    pub length: usize,
    /// How many bytes say so.
    pub bytes: usize,
}

impl Run {
    /// The run that the bytes begin with.
    fn read(bytes: &[u8]) -> Result<Run, Damaged> {
        let low = |byte: u8| usize::from(byte & 0x3f);
        match *bytes {
            [byte, ..] if byte & 0x80 != 0 => {
                let rank = (byte >> 2 & 0x1f) + 1;
                Ok(Run { rank, length: usize::from(byte & 3) + 1, bytes: 1 })
            }
            [byte, ..] if byte & 0x40 == 0 => Ok(Run { rank: 0, length: low(byte) + 1, bytes: 1 }),
            [high, byte, ..] => {
                Ok(Run { rank: 0, length: (low(high) << 8 | usize::from(byte)) + 1, bytes: 2 })
            }
            _ => Err(Damaged),
        }
    }

    /// Appends it in its shortest form; an empty run is nothing.
    fn write(rank: u8, length: usize, out: &mut Vec<u8>) {
        let Some(last) = length.checked_sub(1) else { return };
        match rank {
            0 if length > SHORT_LENGTH_MAX => out.extend([0x40 | (last >> 8) as u8, last as u8]),
            0 => out.push(last as u8),
            _ => out.push(0x80 | (rank - 1) << 2 | last as u8),
        }
    }
}

/// All runs of a value, up to where it is damaged.
pub fn runs(value: &[u8]) -> impl Iterator<Item = Result<Run, Damaged>> {
    let mut rest = &value[HEADER_BYTES..];
    std::iter::from_fn(move || {
        let run = (!rest.is_empty()).then(|| Run::read(rest))?;
        rest = run.map_or(&[], |run| &rest[run.bytes..]);
        Some(run)
    })
}

/// Sets registers, all 0, to what the runs say; also those before a place where the value is damaged.
pub fn read(value: &[u8], registers: &mut Registers) -> Result<(), Damaged> {
    let mut first = 0;
    for run in runs(value) {
        let run = run?;
        let end = first + run.length;
        registers[first..end.min(REGISTERS)].fill(run.rank);
        first = end;
        if first > REGISTERS {
            return Err(Damaged);
        }
    }
    if first == REGISTERS { Ok(()) } else { Err(Damaged) }
}

/// Writes no registers but zeros.
pub fn write_zeros(out: &mut Vec<u8>) {
    Run::write(0, REGISTERS, out);
}

/// Raises a register to a higher rank. Returns false, and has done nothing, if only a dense value can
/// hold it.
pub fn raise(value: &mut Vec<u8>, register: usize, rank: u8) -> Result<bool, Damaged> {
    if rank > RANK_MAX {
        return Ok(false);
    }
    let (mut at, mut before, mut first) = (HEADER_BYTES, HEADER_BYTES, 0);
    let run = loop {
        let run = Run::read(&value[at..])?;
        if register < first + run.length {
            break run;
        }
        (before, at, first) = (at, at + run.bytes, first + run.length);
    };
    let mut parts = Vec::with_capacity(5);
    Run::write(run.rank, register - first, &mut parts);
    Run::write(rank, 1, &mut parts);
    Run::write(run.rank, first + run.length - register - 1, &mut parts);
    if parts.len() > run.bytes && value.len() + parts.len() - run.bytes > BYTES_MAX {
        return Ok(false);
    }
    value.splice(at..at + run.bytes, parts);
    join(value, before);
    Ok(true)
}

/// Joins equal neighbours where one run can hold them, from the run at `at` on.
fn join(value: &mut Vec<u8>, mut at: usize) {
    for _ in 0..JOINED_RUNS {
        let Ok(run) = Run::read(&value[at..]) else { return };
        let next = Run::read(&value[at + run.bytes..]);
        match next {
            Ok(next)
                if run.rank > 0
                    && next.rank == run.rank
                    && run.length + next.length <= RANKED_LENGTH_MAX =>
            {
                let mut joined = Vec::with_capacity(1);
                Run::write(run.rank, run.length + next.length, &mut joined);
                value.splice(at..at + 2, joined);
            }
            _ => at += run.bytes,
        }
    }
}
