//! The replicated state of Arakoon, and the commands that read and change it. Nothing here knows of
//! other nodes or of connections.

pub use arakoon_planted as planted;
pub use arakoon_storage::{disk, store};

pub mod command;
pub mod export;
pub mod json;
pub mod keyspace;
pub mod lua;
pub mod rdb;
pub mod search;
