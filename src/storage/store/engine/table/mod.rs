//! The format of a table, which is an immutable file of sorted changes, and its index in sled.
//!
//! A lookup in a [`file`] checks its filter, asks sled for the section with the row, and reads one
//! block. sled holds only what can be derived from the tables (see [`index`]). Every read verifies the
//! bytes that it uses, and reports a mismatch as damage.

mod block;
mod builder;
mod cursor;
mod file;
mod filter;
mod format;
mod index;
mod parts;

pub(super) use self::builder::TableBuilder;
pub(super) use self::cursor::TableCursor;
pub(super) use self::file::TableFile;
pub(super) use self::filter::Probe;
pub(super) use self::format::Format;
pub use self::parts::OPEN_FILES_MAX;
