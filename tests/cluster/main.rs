//! Real `arakoon` processes on this machine, killed and revived under load, with Debian's
//! `redis-cli` as one of the clients.
//!
//! Clusters run one at a time, so that the pauses measured are theirs. `ARAKOON_KILLS=20` makes
//! the failover test longer; `ARAKOON_PROGRAM` names another program to test, such as a release. `redis-cli` must be installed: nothing is skipped without it.

mod commands;
mod connections;
mod load;
mod operations;
mod replication;
mod resources;
mod storage;
mod wire;
