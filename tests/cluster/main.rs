//! Real `arakoon` processes on this machine, killed and revived under load, with Debian's
//! `redis-cli` as one of the clients.
//!
//! Clusters run one at a time, so that the pauses measured are theirs. `ARAKOON_KILLS=20` makes
//! the failover test longer; `ARAKOON_PROGRAM` names another program to test, such as a release. `redis-cli` must be installed: nothing is skipped without it.

mod addresses;
mod belonging;
mod blocking;
mod budgets;
mod catch_up;
mod clocks;
mod commands;
mod connection_state;
mod damage;
mod dev;
mod disk;
mod events;
mod failover;
mod formats;
mod handover;
mod harness;
mod health;
mod idle;
mod limits;
mod load;
mod monitors;
mod output;
mod overload;
mod panics;
mod publishing;
mod quorum;
mod ranges;
mod recover;
mod redirect;
mod restart;
mod scripts;
mod sentinel_events;
mod several_databases;
mod signals;
mod snapshots;
mod stopped_quorum;
mod strangers;
mod time;
mod upgrade;
mod waiters;
mod wire;
