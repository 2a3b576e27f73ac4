//! The ordered map of rows that holds a node's data, and the files below it. Nothing here knows of
//! Redis' keys or commands. The crate `arakoon` exports these modules as its own.

use arakoon_planted as planted;

pub mod disk;
pub mod store;
