//! The client workload and the consistency checks for its histories.
//!
//! Both the simulator and the chaos runner use this module, and it depends on neither. Times are
//! microseconds on a single clock that all clients share.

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
pub mod workload;

pub use history::History;
pub use operation::{Kind, Response};
pub use workload::{Role, Workload, WorkloadState};

/// A failed check.
#[derive(Clone, Debug)]
pub struct Violation {
    /// The name of the check.
    pub check: &'static str,
    pub what: String,
}

/// The result of a check.
pub type Checked<T> = std::result::Result<T, Violation>;

pub fn violation<T>(check: &'static str, what: String) -> Checked<T> {
    Err(Violation { check, what })
}
