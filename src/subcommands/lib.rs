//! The subcommands of Arakoon: their arguments and output, and those that run or examine a node.

use arakoon_replication::{config, directory, disk, net, node, paxos, status};
use arakoon_service::{proxy, server};
use arakoon_state::{command, keyspace, store};
pub use arakoon_tools::admin;
use arakoon_tools::{backup, bench, client, export, import, terminal};

pub mod check;
pub mod cli;
pub mod dev;
mod install;
mod redis_server;
