//! The registers of a HyperLogLog, independent of their encoding.

use resp::Reply;

use crate::command::outcome::Failure;

/// How many registers there are: so many sets that elements are spread over.
pub const REGISTERS: usize = 1 << 14;

/// Bytes before the registers.
pub const HEADER_BYTES: usize = 16;

/// The highest rank of all elements that belong to each register; 0: there was none.
pub type Registers = [u8; REGISTERS];

/// No registers but zeros.
pub fn zeros() -> Box<Registers> {
    Box::new([0; REGISTERS])
}

/// Sparse registers that are not as many as there must be.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Damaged;

impl From<Damaged> for Failure {
    fn from(_: Damaged) -> Failure {
        Reply::error("INVALIDOBJ Corrupted HLL object detected").into()
    }
}
