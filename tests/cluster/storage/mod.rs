//! Corrupt, full and old data directories, and commands that panic during apply.

mod corruption;
mod full_disk;
mod panics;
pub mod released_formats;
