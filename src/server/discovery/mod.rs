//! How clients find the master: the nodes as a Redis cluster, as Sentinels and as replicas.

pub mod cluster;
pub mod last_master;
pub(super) mod replication;
pub mod sentinel;
pub mod sentinel_events;
pub mod topology;
