//! The tools of Arakoon, and what they share with the server: the config, the data directory and the
//! status of a node. The crate `arakoon` exports these modules as its own.

use arakoon_replication::{disk, net, node, paxos, peers, snapshot, transaction_log};
use arakoon_state::{command, json, keyspace, planted, rdb, store};

pub mod backup;
pub mod bench;
pub mod client;
pub mod config;
pub mod directory;
pub mod export;
pub mod import;
pub mod status;
pub mod terminal;
