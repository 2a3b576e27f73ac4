//! The state of a proxy's client either carries over a failover exactly, or the client is told.

mod cluster;
mod departures;
mod pipelines;
mod state;
mod subscribers;
