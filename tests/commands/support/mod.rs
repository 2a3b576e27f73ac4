//! An in-memory node and a client for the command tests.

pub mod client;
pub mod compared;
pub mod map;
pub mod node;
