//! Limits on work and memory. A "budget" limits a command or transaction that is applied from the
//! log, and a "quota" limits a read.

pub(super) mod budget;
pub(super) mod metered_rows;
pub(super) mod read_quota;
pub(super) mod slices;
