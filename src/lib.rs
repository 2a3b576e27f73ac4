//! Arakoon is a replicated, strictly serializable key-value store that speaks the Redis protocol.
//! `docs/internals/architecture.md` describes the modules below and follows one command through them.

pub mod admin;
pub mod backup;
pub mod bench;
pub mod cli;
pub mod client;
pub mod command;
pub mod config;
pub mod dev;
pub mod disk;
pub mod export;
pub mod import;
pub mod json;
pub mod keyspace;
pub mod lua;
pub mod net;
pub mod node;
pub mod paxos;
pub mod peers;
pub mod planted;
pub mod proxy;
pub mod rdb;
pub mod search;
pub mod server;
pub mod snapshot;
pub mod store;
pub mod terminal;
pub mod transaction_log;
