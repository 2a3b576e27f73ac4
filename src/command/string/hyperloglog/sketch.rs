//! A HyperLogLog as the string that Redis stores.
//!
//! ```text
//! "HYLL", encoding u8 (0: dense, 1: sparse), three bytes 0,
//! count u64, little-endian; the highest bit: it is not known,
//! registers: see `dense` and `sparse`
//! ```

use super::registers::{Damaged, HEADER_BYTES, Registers, zeros};
use super::{dense, sparse};

const MAGIC: &[u8] = b"HYLL";
const ENCODING: usize = 4;
const DENSE: u8 = 0;
const SPARSE: u8 = 1;
const COUNT: std::ops::Range<usize> = 8..16;

/// A value with a valid header; the length of a dense one is right, too.
pub struct Sketch(Vec<u8>);

impl Sketch {
    /// One that no element was added to.
    pub fn new() -> Sketch {
        let mut value = MAGIC.to_vec();
        value.push(SPARSE);
        value.resize(HEADER_BYTES, 0);
        sparse::write_zeros(&mut value);
        Sketch(value)
    }

    /// `None`: it is another kind of string.
    pub fn read(value: &[u8]) -> Option<Sketch> {
        let valid = value.len() >= HEADER_BYTES
            && value.starts_with(MAGIC)
            && match value[ENCODING] {
                DENSE => value.len() == dense::BYTES,
                encoding => encoding == SPARSE,
            };
        valid.then(|| Sketch(value.to_vec()))
    }

    /// As it is stored.
    pub fn bytes(&self) -> &[u8] {
        &self.0
    }

    /// Whether each register has its own bits.
    pub fn is_dense(&self) -> bool {
        self.0[ENCODING] == DENSE
    }

    /// What was counted since the last change, if anybody did.
    pub fn known_count(&self) -> Option<i64> {
        let count = self.0[COUNT].iter().rev().fold(0, |count, byte| count << 8 | u64::from(*byte));
        i64::try_from(count).ok()
    }

    /// To be said after each change.
    pub fn forget_count(&mut self) {
        self.0[COUNT.end - 1] |= 0x80;
    }

    /// All registers.
    pub fn registers(&self) -> Result<Box<Registers>, Damaged> {
        let mut registers = zeros();
        match self.is_dense() {
            true => dense::read(&self.0, &mut registers),
            false => sparse::read(&self.0, &mut registers)?,
        }
        Ok(registers)
    }

    /// Gives each register its own bits.
    pub fn make_dense(&mut self) -> Result<(), Damaged> {
        if self.is_dense() {
            return Ok(());
        }
        let registers = self.registers()?;
        self.0.truncate(HEADER_BYTES);
        self.0.resize(dense::BYTES, 0);
        self.0[ENCODING] = DENSE;
        for (register, rank) in registers.iter().enumerate() {
            dense::set(&mut self.0, register, *rank);
        }
        Ok(())
    }

    /// Raises registers to these ranks where they are lower, one after the other. Returns whether any
    /// was.
    pub fn raise(&mut self, ranks: impl Iterator<Item = (usize, u8)>) -> Result<bool, Damaged> {
        let (mut ranks, mut changed) = (ranks, false);
        if !self.is_dense() {
            // To look for a register takes thousands of times as long as to know its rank.
            let mut known = zeros();
            // Where a value is damaged matters only to those who look there.
            let _ = sparse::read(&self.0, &mut known);
            for (register, rank) in ranks.by_ref().filter(|(_, rank)| *rank > 0) {
                if known[register] >= rank {
                    continue;
                }
                (known[register], changed) = (rank, true);
                if !sparse::raise(&mut self.0, register, rank)? {
                    self.make_dense()?;
                    dense::set(&mut self.0, register, rank);
                    break;
                }
            }
        }
        for (register, rank) in ranks {
            if dense::get(&self.0, register) < rank {
                dense::set(&mut self.0, register, rank);
                changed = true;
            }
        }
        Ok(changed)
    }
}
