//! Lua 5.1 as Redis' scripts have it, with the same result on every node, whatever processor, library or restart.
//!
//! A state lives as long as its thread and runs one script after the other; nothing that one does is there for the
//! next (`globals`). What a script may use is counted: instructions, so that all nodes stop it at the same
//! place, and memory (`interpreter`). Commands are the [`Host`]'s business.

mod arguments;
mod bits;
mod cjson;
mod cmsgpack;
mod convert;
mod engine;
mod globals;
mod interpreter;
mod libraries;
mod limits;
mod mathematics;
mod numbers;
mod output;
mod redis;
mod structs;

use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use bytes::Bytes;
use resp::Reply;
use sha1::{Digest, Sha1};

pub use self::engine::Engine;
pub use self::libraries::Registered;
pub use self::limits::{Limits, Stop};

/// The name of a script: the SHA1 of its text, in 40 hexadecimal digits.
pub type Name = [u8; 40];

/// Runs the commands of a script.
pub trait Host {
    /// An error is a reply, which the script may catch. [`Stopped`]: the script ends here, whatever it does; the host
    /// knows why.
    fn command(&mut self, args: Vec<Bytes>) -> Result<Reply, Stopped>;

    /// What the commands since the last call have taken beyond their arguments and replies, in instructions.
    fn take_instructions(&mut self) -> usize {
        0
    }

    /// Whether there is such a command.
    fn knows(&self, args: &[Bytes]) -> bool;

    /// What `math.random` begins with: another one for each run, the same on every node.
    fn seed(&self) -> u64;

    /// The script ends with an error once this is true. None that runs on all nodes has one.
    fn kill_flag(&self) -> Option<Arc<AtomicBool>> {
        None
    }
}

/// A script must not go on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Stopped;

/// What can be run.
#[derive(Clone, Copy, Debug)]
pub enum Program<'a> {
    /// A script.
    Script {
        /// What errors call it.
        name: &'a Name,
        /// Its text.
        text: &'a [u8],
    },
    /// A function of a library, which is loaded anew: what earlier calls have left in its variables differs between
    /// nodes.
    Function {
        /// As it was registered.
        name: &'a str,
        /// The library's code.
        library: &'a [u8],
    },
}

/// The name of a script.
pub fn name_of(script: &[u8]) -> Name {
    let mut name = [0; 40];
    for (digits, byte) in name.chunks_mut(2).zip(Sha1::digest(script)) {
        const DIGITS: &[u8; 16] = b"0123456789abcdef";
        digits.copy_from_slice(&[DIGITS[usize::from(byte >> 4)], DIGITS[usize::from(byte & 15)]]);
    }
    name
}

/// A number as a command gets it, or as text in a reply: whole ones without a point, others with as few digits as tell
/// them from all others.
pub(crate) fn print_number(number: f64) -> String {
    resp::format_double(number).to_string()
}

#[cfg(test)]
mod tests;
