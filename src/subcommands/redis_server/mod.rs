//! Prepares a standalone node that takes the place of a Redis.
//!
//! [`reader`] turns flags and files into directives, and a [`Plan`] translates those into a config, by the
//! classes that CONFIG SET uses too. [`first_start`] then loads Redis' data.

mod access;
pub(crate) mod first_start;
mod plan;
pub(crate) mod reader;

pub use self::plan::Plan;
