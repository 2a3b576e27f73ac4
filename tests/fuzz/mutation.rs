//! Random bytes, and random damage to valid input.

use fastrand::Rng;

/// Byte strings that are significant to RESP, ACL rules, TLS records or variable-length integers.
const TOKENS: &[&[u8]] = &[
    b"\r\n",
    b"\n",
    b"\0",
    b" ",
    b"\"",
    b"\\",
    b"(",
    b")",
    b"|",
    b"*",
    b"$",
    b"-1",
    b"1048576",
    b"16777216",
    b"9223372036854775808",
    b"\xef\xbb\xbf",
    b"\x16\x03\x01",
    b"\xff\xff",
    b"\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01",
];

/// Returns random bytes, usually few.
pub fn noise(rng: &mut Rng) -> Vec<u8> {
    let length_max = [4, 20, 20, 300, 300, 40_000][rng.usize(..6)];
    let mut bytes = vec![0; rng.usize(..length_max)];
    rng.fill(&mut bytes);
    bytes
}

/// Returns `valid` after one to four random edits.
pub fn mutated(rng: &mut Rng, valid: &[u8]) -> Vec<u8> {
    let mut bytes = valid.to_vec();
    for _ in 0..rng.usize(1..=4) {
        let start = rng.usize(..=bytes.len());
        let end = bytes.len().min(start + rng.usize(1..=8));
        let first = bytes.get(start).copied().unwrap_or(0);
        let (end, replacement) = match rng.usize(..12) {
            0..4 => (end.min(start + 1), vec![first ^ 1 << rng.usize(..8)]),
            4 | 5 => (end.min(start + 1), vec![[0, 1, 0x7f, 0x80, 0xff][rng.usize(..5)]]),
            6 => (end, Vec::new()),
            7 => (bytes.len(), Vec::new()),
            8 => (end, bytes[start..end].repeat(rng.usize(2..100))),
            9 => (end, TOKENS[rng.usize(..TOKENS.len())].to_vec()),
            _ => (start, TOKENS[rng.usize(..TOKENS.len())].to_vec()),
        };
        bytes.splice(start..end, replacement);
    }
    bytes
}
