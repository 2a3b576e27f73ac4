//! Limits on memory, processor time and connections.

mod budgets;
pub mod idle_cpu;
pub mod limits;
mod overload;
