//! Differential testing: generates random commands, and compares our replies with those of Redis.

pub mod acl;
pub mod comparison;
pub mod random;
