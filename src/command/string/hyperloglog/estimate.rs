//! From elements to registers, and from registers to how many elements there were.
//!
//! Counts are those of Redis to the last digit: the same steps in the same order, of nothing but
//! what IEEE 754 rounds in one way.

use super::registers::{REGISTERS, Registers};

/// Lower bits of a hash, which choose the register.
const INDEX_BITS: u32 = REGISTERS.trailing_zeros();
/// The other bits.
const RANK_BITS: usize = 64 - INDEX_BITS as usize;
const SEED: u64 = 0xadc8_3b19;
/// 1 / (2 ln 2)
const ALPHA: f64 = 0.721_347_520_444_481_7;

/// An element's register, and its rank: the place of the first bit that is set among those that do
/// not choose the register, counted from 1.
pub fn locate(element: &[u8]) -> (usize, u8) {
    let hash = murmur_hash_64a(element, SEED);
    let ranked = hash >> INDEX_BITS | 1 << RANK_BITS;
    (hash as usize % REGISTERS, ranked.trailing_zeros() as u8 + 1)
}

/// MurmurHash2 in its variant of 64 bits for 64-bit processors.
fn murmur_hash_64a(bytes: &[u8], seed: u64) -> u64 {
    const FACTOR: u64 = 0xc6a4_a793_5bd1_e995;
    const SHIFT: u32 = 47;
    let (words, rest) = bytes.as_chunks();
    let mut hash = seed ^ (bytes.len() as u64).wrapping_mul(FACTOR);
    for word in words {
        let mut word = u64::from_le_bytes(*word).wrapping_mul(FACTOR);
        word ^= word >> SHIFT;
        hash = (hash ^ word.wrapping_mul(FACTOR)).wrapping_mul(FACTOR);
    }
    if !rest.is_empty() {
        let word = rest.iter().rev().fold(0, |word, byte| word << 8 | u64::from(*byte));
        hash = (hash ^ word).wrapping_mul(FACTOR);
    }
    hash = (hash ^ hash >> SHIFT).wrapping_mul(FACTOR);
    hash ^ hash >> SHIFT
}

/// About how many elements raised these registers: the estimator of Otmar Ertl, "New cardinality
/// estimation algorithms for HyperLogLog sketches", arXiv:1702.01284, algorithm 6. The greatest number
/// stands for all beyond it, which only a forged value can have.
pub fn count(registers: &Registers) -> i64 {
    let mut histogram = [0u32; 64];
    registers.iter().for_each(|rank| histogram[usize::from(*rank) % 64] += 1);
    let all = REGISTERS as f64;
    let mut sum = all * tau((all - f64::from(histogram[RANK_BITS + 1])) / all);
    for registers in histogram[1..=RANK_BITS].iter().rev() {
        sum = (sum + f64::from(*registers)) * 0.5;
    }
    sum += all * sigma(f64::from(histogram[0]) / all);
    (ALPHA * all * all / sum).round() as i64
}

/// What the registers that are still 0 add; `share`: how many of all they are.
fn sigma(share: f64) -> f64 {
    if share == 1.0 {
        return f64::INFINITY;
    }
    let (mut power, mut factor, mut sum) = (share, 1.0, share);
    loop {
        power *= power;
        let before = sum;
        sum += power * factor;
        factor += factor;
        if sum == before {
            return sum;
        }
    }
}

/// What the registers of the highest rank add; `share`: how many of all the others are.
fn tau(share: f64) -> f64 {
    if share == 0.0 || share == 1.0 {
        return 0.0;
    }
    let (mut root, mut factor, mut sum) = (share, 1.0, 1.0 - share);
    loop {
        root = root.sqrt();
        let before = sum;
        factor *= 0.5;
        sum -= (1.0 - root) * (1.0 - root) * factor;
        if sum == before {
            return sum / 3.0;
        }
    }
}
