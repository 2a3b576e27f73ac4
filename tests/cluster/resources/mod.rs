//! Limits on memory, processor time and connections.

mod budgets;
mod idle_cpu;
mod limits;
mod overload;
