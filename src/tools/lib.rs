//! The tools that work on a cluster of Arakoon from the outside: the client library, administration,
//! backups, imports and exports.

pub use arakoon_replication::{config, directory, status};
use arakoon_replication::{disk, net, node, paxos, snapshot, transaction_log};
use arakoon_state::{command, json, keyspace, planted, rdb, store};

pub mod admin;
pub mod backup;
pub mod bench;
pub mod client;
pub mod export;
pub mod import;
pub mod terminal;
