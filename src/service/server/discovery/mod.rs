//! Lets clients find the master, by presenting the nodes as a Redis cluster, as Sentinels and as
//! Redis replicas.

pub mod cluster;
pub mod last_master;
pub mod probe;
pub(super) mod replication;
pub mod sentinel;
pub mod sentinel_events;
pub mod sentinel_port;
pub mod topology;
pub(super) mod wildcard;
