//! Tests of corrupt data directories, full disks, and commands that panic while they are applied.

mod corruption;
mod divergence;
mod engines;
pub mod full_disk;
mod full_nodes;
mod panics;
mod repair;
mod small_volumes;
mod snapshots;
