//! What clients can ask for: the command table, what each command does, and how commands travel
//! through the log.
//!
//! A command is a row ([`Spec`]) and a function, both in the file of its kind. The row says all that
//! the rest of the program has to know of it. Reads get a [`crate::keyspace::View`]; writes are
//! checked before they enter the log and applied from it, on every node, by [`apply_batch`]. Check and
//! application use one parser, so an entry never holds what applying would refuse as malformed.

pub mod admission;
pub mod apply;
pub mod arakoon;
pub mod batch;
pub mod collection;
pub mod connection;
pub mod delete_only;
pub mod describe;
pub mod double;
pub mod generic;
pub mod geo;
pub mod glob;
pub mod hash;
pub mod limits;
pub mod list;
pub mod outcome;
pub mod parse;
pub mod scripting;
pub mod session;
pub mod set;
pub mod size_estimate;
pub mod sorted_set;
pub mod spec;
pub mod stream;
pub mod string;
pub mod table;
mod v1_texts;

pub use apply::{ApplyError, Effects, Replies, apply_batch};
pub use spec::{Kind, Spec};
pub use table::find;
