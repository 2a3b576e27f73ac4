//! Upper bound for the size of a command's result; limits the memory that one entry can take.

use bytes::Bytes;

/// What a result takes, in the row that is written and in the reply, beyond about the length of the
/// command's arguments. [`super::super::size_estimate`] works it out.
#[derive(Clone, Copy)]
pub struct Cost {
    /// Bytes that the arguments ask for, as in `SETRANGE key 1000000 x`.
    pub asked: fn(&[Bytes]) -> usize,
    /// Which stored values come into it.
    pub values: fn(&[Bytes]) -> Values,
}

/// Stored values that are in a result.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Values {
    /// None, or a few bytes of them.
    Nothing,
    /// That of the first key: it is answered, or written anew.
    First,
    /// That of the first key, which stays as well.
    Copied,
    /// That of the first key: it is answered and written anew.
    FirstTwice,
    /// The longest of the keys from this argument on; those stay as well.
    LongestFrom(usize),
    /// Those of many keys. Reads only: a write must be bounded when it is applied.
    Many,
}

impl Cost {
    /// Nothing but the arguments.
    pub const ARGUMENTS: Cost = Cost { asked: |_| 0, values: |_| Values::Nothing };
    /// See [`Values::First`].
    pub const VALUE: Cost = Cost { values: |_| Values::First, ..Cost::ARGUMENTS };
    /// See [`Values::Copied`].
    pub const COPY: Cost = Cost { values: |_| Values::Copied, ..Cost::ARGUMENTS };
    /// See [`Values::Many`].
    pub const MANY: Cost = Cost { values: |_| Values::Many, ..Cost::ARGUMENTS };

    /// Whether the result of a call can be long because of what is stored at its keys.
    pub fn depends_on_values(&self, args: &[Bytes]) -> bool {
        !matches!((self.values)(args), Values::Nothing | Values::Many)
    }
}
