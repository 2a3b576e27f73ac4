//! The parts of Arakoon that serve clients: a node's server and the proxy. The crate `arakoon` exports
//! these modules as its own.

use arakoon_replication::{config, directory, disk, net, node, paxos, peers, status};
use arakoon_state::{command, export, keyspace, lua, planted, store};

mod client_memory;
pub mod proxy;
pub mod server;
