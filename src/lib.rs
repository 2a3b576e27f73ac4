//! Arakoon is a replicated, strictly serializable key-value store that speaks the Redis protocol.
//! `docs/internals/architecture.md` describes the modules below and follows one command through them.

pub use arakoon_replication::{disk, net, node, paxos, peers, snapshot, transaction_log};
pub use arakoon_state::{command, json, keyspace, lua, planted, rdb, search, store};

pub mod admin;
pub mod backup;
pub mod bench;
pub mod cli;
pub mod client;
pub mod config;
pub mod dev;
pub mod export;
pub mod import;
pub mod proxy;
pub mod server;
pub mod terminal;
