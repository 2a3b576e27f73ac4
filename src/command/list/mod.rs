//! Lists: elements in the order in which they were put.

pub mod elements;
pub mod multi_key;
pub mod push_pop;

use std::ops::Range;

use bytes::Bytes;
use resp::Reply;

use super::parse::{SYNTAX, is};

/// One end of a list.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum End {
    Head,
    Tail,
}

impl End {
    /// From LEFT or RIGHT.
    fn parse(argument: &Bytes) -> Result<End, Reply> {
        match () {
            () if is(argument, "LEFT") => Ok(End::Head),
            () if is(argument, "RIGHT") => Ok(End::Tail),
            () => Err(SYNTAX),
        }
    }

    /// Where the next element is put among so many,
    fn insertion(self, count: u64) -> u64 {
        if self == End::Head { 0 } else { count }
    }

    /// and from where one is taken, if there are any.
    fn removal(self, count: u64) -> u64 {
        if self == End::Head { 0 } else { count - 1 }
    }

    /// Returns the ranks of the `count` elements at this end of a list.
    fn ranks(self, count: u64, length: u64) -> Range<u64> {
        if self == End::Head { 0..count } else { length - count..length }
    }

    /// What subscribers are told of elements that came here,
    fn push_event(self) -> &'static str {
        if self == End::Head { "lpush" } else { "rpush" }
    }

    /// and of those that went.
    fn pop_event(self) -> &'static str {
        if self == End::Head { "lpop" } else { "rpop" }
    }
}
