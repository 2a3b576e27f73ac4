//! Arakoon is a replicated, strictly serializable key-value store that speaks the Redis protocol.
//! `docs/internals/architecture.md` describes the modules below and follows one command through them.

pub use arakoon_replication::{disk, net, node, paxos, peers, snapshot, transaction_log};
pub use arakoon_service::{proxy, server};
pub use arakoon_state::{command, json, keyspace, lua, planted, rdb, search, store};
pub use arakoon_subcommands::{admin, check, cli, dev};
pub use arakoon_tools::{
    backup, bench, client, config, directory, export, import, status, terminal,
};
