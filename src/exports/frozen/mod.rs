//! Released types and functions whose shapes differ from the internal ones. They only convert and
//! forward, and no inner crate can use them.

pub mod apply;
pub mod batch;
pub mod config;
pub mod planted;
pub mod tools;
