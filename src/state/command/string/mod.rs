//! Commands on strings, including counters, bitmaps and HyperLogLogs.

pub mod bitfield;
pub mod bits;
pub(super) mod bounded_counter;
pub mod compare;
pub mod counters;
pub mod hyperloglog;
pub mod lcs;
pub mod long_double;
pub mod mset;
pub mod set;
pub mod values;
