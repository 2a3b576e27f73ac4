//! The model of a string that is often long enough to have pages, or a row apart from its header.

use fastrand::Rng;
use resp::Reply;
use xxhash_rust::xxh3::xxh3_64;

use super::Model;
use crate::link::{Request, words};
use crate::sizes::Sizes;

/// Offsets at which a page ends, or above which a string gets pages.
const BOUNDARIES: [usize; 6] = [8 << 10, 16 << 10, 24 << 10, 64 << 10, 128 << 10, 136 << 10];

/// Lengths above which a string with a TTL is detached from its header, or gets pages when that is renewed.
const DETACHED_BOUNDARIES: [usize; 3] = [3 << 10, 8 << 10, 16 << 10];
/// No run lasts this long, whatever happens to its clocks.
const TTL_SECONDS: u32 = 1_000_000_000;

/// An empty string stands for a missing key.
#[derive(Clone, Default, PartialEq)]
pub struct LongString(Vec<u8>);

impl std::fmt::Debug for LongString {
    fn fmt(&self, f: &mut std::fmt::Formatter) -> std::fmt::Result {
        write!(f, "{} bytes with the digest {:016x}", self.0.len(), xxh3_64(&self.0))
    }
}

impl LongString {
    fn part(&mut self, offset: usize, length: usize) -> &mut [u8] {
        self.0.resize(self.0.len().max(offset + length), 0);
        &mut self.0[offset..][..length]
    }
}

impl Model for LongString {
    const NAME: &str = "long";
    const DATABASE_FROM_END: usize = 3;
    const FEED: &str = "MAXLEN 9999";
    const INDEX: &str = "ON HASH PREFIX 1 long: SCHEMA field TAG";

    fn edit(&mut self, key: &str, _: &Sizes, rng: &mut Rng) -> Request {
        let offset = BOUNDARIES[rng.usize(..BOUNDARIES.len())] - 8 + rng.usize(..16);
        let text = rng.u32(..).to_string();
        words(&match rng.u8(..16) {
            0 => {
                self.0.clear();
                format!("DEL {key}")
            }
            1 => {
                self.0 = text.clone().into_bytes();
                format!("SET {key} {text}")
            }
            // This writes the string as a whole, which changes the size of its pages.
            2..5 => format!("BITOP OR {key} {key}"),
            5..8 => {
                self.0.extend(text.bytes());
                format!("APPEND {key} {text}")
            }
            8..12 => {
                self.part(offset, text.len()).copy_from_slice(text.as_bytes());
                format!("SETRANGE {key} {offset} {text}")
            }
            _ => {
                let (bit, is_set) = (rng.usize(..8), rng.bool());
                let byte = &mut self.part(offset, 1)[0];
                *byte = *byte & !(0x80 >> bit) | u8::from(is_set) << (7 - bit);
                format!("SETBIT {key} {} {}", 8 * offset + bit, u8::from(is_set))
            }
        })
    }

    fn edit_lifetime(&mut self, key: &str, rng: &mut Rng) -> Option<Request> {
        let ttl = TTL_SECONDS + rng.u32(..1000);
        Some(words(&match rng.u8(..16) {
            0..3 => {
                let length = DETACHED_BOUNDARIES[rng.usize(..DETACHED_BOUNDARIES.len())];
                let text = rng.alphanumeric().to_string().repeat(length - 4 + rng.usize(..16));
                self.0 = text.clone().into_bytes();
                format!("SET {key} {text} EX {ttl}")
            }
            3 | 4 => format!("EXPIRE {key} {ttl}"),
            5 => format!("PERSIST {key}"),
            _ => return None,
        }))
    }

    fn read(key: &str) -> Request {
        words(&format!("DIGEST {key}"))
    }

    fn matches(&self, _: &str, reply: &Reply) -> bool {
        match self.0.is_empty() {
            true => *reply == Reply::Null,
            false => *reply == Reply::bulk(format!("{:016x}", xxh3_64(&self.0))),
        }
    }
}
