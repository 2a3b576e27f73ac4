//! Limits on memory, disk space, processor time and connections.

mod backlogs;
mod budgets;
mod client_memory;
mod eviction;
mod handovers;
pub mod idle_cpu;
mod large_values;
pub mod limits;
mod long_reads;
mod overload;
