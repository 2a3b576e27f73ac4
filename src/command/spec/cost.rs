//! Describes what makes a command's result large, so that the memory used by one log entry can be
//! limited.

use bytes::Bytes;

/// The factors that can make the data that a command writes or returns larger than its arguments.
/// [`super::super::size_estimate`] turns them into a number of bytes.
#[derive(Clone, Copy)]
pub struct Cost {
    /// Returns the size that the arguments request, as in `SETRANGE key 1000000 x`.
    pub asked: fn(&[Bytes]) -> usize,
    /// Returns which stored values are part of the result.
    pub values: fn(&[Bytes]) -> Values,
}

/// The stored values that are part of a command's result.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Values {
    /// No stored value, or only a few bytes of one.
    Nothing,
    /// The first key's value is returned or rewritten.
    First,
    /// The first key's value is copied.
    Copied,
    /// The first key's value is both returned and rewritten.
    FirstTwice,
    /// The result is as long as the longest value of the keys at this argument position and after
    /// it.
    LongestFrom(usize),
    /// The values of many keys or elements are returned. Only reads may use this variant, because
    /// the result size of a write must be bounded when the write is applied.
    Many,
}

impl Cost {
    /// The result is about as large as the arguments.
    pub const ARGUMENTS: Cost = Cost { asked: |_| 0, values: |_| Values::Nothing };
    /// The command returns or rewrites its first key's value; see [`Values::First`].
    pub const VALUE: Cost = Cost { values: |_| Values::First, ..Cost::ARGUMENTS };
    /// The command copies its first key's value; see [`Values::Copied`].
    pub const COPY: Cost = Cost { values: |_| Values::Copied, ..Cost::ARGUMENTS };
    /// The command may return many values; see [`Values::Many`].
    pub const MANY: Cost = Cost { values: |_| Values::Many, ..Cost::ARGUMENTS };

    /// Returns whether the values at a call's keys can make its result large.
    pub fn depends_on_values(&self, args: &[Bytes]) -> bool {
        !matches!((self.values)(args), Values::Nothing | Values::Many)
    }
}
