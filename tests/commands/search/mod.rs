//! Indexes and queries.

mod cursors;
mod deletions;
mod limits;
mod model;
mod ranking;
mod results;
mod vectors;
mod words;
