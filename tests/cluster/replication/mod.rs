//! Elections, failover and catch-up.

mod catch_up;
mod failover;
mod handover;
mod quorum;
mod quorum_loss;
mod restart;
pub mod snapshot_transfer;
pub mod wall_clocks;
