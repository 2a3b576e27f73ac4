//! Intsets: small sets of numbers.
//!
//! ```text
//! intset:  u32 bytes of each number (2, 4 or 8), u32 numbers, numbers in ascending order
//! ```
//!
//! All is little-endian, and numbers have a sign.

use super::DecodeError;
use super::DecodeError::Format;
use super::strings::{Reader, Visit, decimal};

pub(super) fn unpack(mut intset: Reader, visit: &mut Visit) -> Result<(), DecodeError> {
    let width = u32::from_le_bytes(intset.array()?);
    let count = u32::from_le_bytes(intset.array()?);
    if u64::from(width) * u64::from(count) != intset.len() as u64 {
        return Err(Format);
    }
    while !intset.is_empty() {
        visit(match width {
            2 => decimal(i16::from_le_bytes(intset.array()?)),
            4 => decimal(i32::from_le_bytes(intset.array()?)),
            8 => decimal(i64::from_le_bytes(intset.array()?)),
            _ => return Err(Format),
        })?;
    }
    Ok(())
}
