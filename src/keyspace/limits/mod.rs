//! Limits on work and memory: the budget of a logged command or transaction, and the quota of a
//! read.

pub(super) mod budget;
pub(super) mod metered_rows;
pub(super) mod read_quota;
pub(super) mod slices;
