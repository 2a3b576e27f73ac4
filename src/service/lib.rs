//! The parts of Arakoon that serve clients: a node's server and the proxy. The crate `arakoon` exports
//! these modules as its own.

use arakoon_replication::{disk, net, node, paxos, peers};
use arakoon_state::{command, keyspace, lua, planted, store};
use arakoon_tools::{config, directory, export, status};

pub mod proxy;
pub mod server;
