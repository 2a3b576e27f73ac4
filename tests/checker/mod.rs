//! The client workload, the consistency checks for its histories, and the audit of the final data.
//!
//! Both the simulator and the chaos runner use this module, and it depends on neither. Times are
//! microseconds on a single clock that all clients share.

pub mod audit;
pub mod cache;
pub mod consumers;
pub mod exactly_once;
pub mod expiry;
pub mod graph;
pub mod history;
pub mod operation;
pub mod queues;
pub mod registers;
pub mod scans;
mod scripts;
pub mod subscribers;
mod verdict;
pub mod workload;

pub use history::History;
pub use operation::{Kind, Response};
pub use verdict::{Checked, Violation, violation};
pub use workload::{Role, Workload, WorkloadState};
