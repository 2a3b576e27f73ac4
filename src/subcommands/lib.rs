//! The subcommands of Arakoon: their arguments and output, and the administration of a cluster. The crate
//! `arakoon` exports these modules as its own.
//!
//! A release does not optimize this crate, so work for each request, key or log entry belongs in another.
//! That includes the bodies of the generic and `async` functions that it calls, which are compiled here.

use arakoon_replication::{disk, net, node, paxos, transaction_log};
use arakoon_service::{proxy, server};
use arakoon_state::{command, keyspace, store};
use arakoon_tools::{backup, bench, client, config, directory, export, import, status, terminal};

pub mod admin;
pub mod check;
pub mod cli;
pub mod dev;
