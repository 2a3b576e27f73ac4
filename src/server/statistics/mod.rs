//! What a node counts and times, and how it shows that: INFO, SLOWLOG, LATENCY, MONITOR.

pub(super) mod acl_log;
mod collected;
pub mod counters;
pub mod histogram;
pub mod latency;
pub(super) mod monitors;
pub(super) mod rates;
pub mod slowlog;

pub use self::collected::Statistics;
pub(super) use super::status::{info as report, process};
