//! The dense encoding: six bits for each register. Four registers share three bytes, with the first
//! in the low bits.

use super::registers::{HEADER_BYTES, REGISTERS, Registers};

/// The length of a dense value in bytes.
pub const BYTES: usize = HEADER_BYTES + REGISTERS / 4 * 3;

/// Returns the byte offset of a register's group of four, and the register's bit shift in that
/// group.
fn position(register: usize) -> (usize, usize) {
    (HEADER_BYTES + register / 4 * 3, register % 4 * 6)
}

fn group(value: &[u8], at: usize) -> u32 {
    u32::from_le_bytes([value[at], value[at + 1], value[at + 2], 0])
}

/// Returns one register of a dense value.
pub fn get(value: &[u8], register: usize) -> u8 {
    let (at, shift) = position(register);
    (group(value, at) >> shift) as u8 & 0x3f
}

/// Sets a register of a dense value.
pub fn set(value: &mut [u8], register: usize, rank: u8) {
    let (at, shift) = position(register);
    let changed = group(value, at) & !(0x3f << shift) | u32::from(rank) << shift;
    value[at..at + 3].copy_from_slice(&changed.to_le_bytes()[..3]);
}

/// Decodes all registers of a dense value.
pub fn read(value: &[u8], registers: &mut Registers) {
    let groups = value[HEADER_BYTES..].chunks_exact(3);
    for (registers, bytes) in registers.chunks_exact_mut(4).zip(groups) {
        let group = u32::from_le_bytes([bytes[0], bytes[1], bytes[2], 0]);
        for (position, register) in registers.iter_mut().enumerate() {
            *register = (group >> (position * 6)) as u8 & 0x3f;
        }
    }
}
