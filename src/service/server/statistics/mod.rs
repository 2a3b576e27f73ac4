//! The counters, timings and logs behind INFO, SLOWLOG, LATENCY, ACL LOG and MONITOR.

pub(super) mod acl_log;
mod collected;
pub mod counters;
pub mod histogram;
pub mod latency;
pub(super) mod monitors;
pub(super) mod rates;
pub mod slowlog;

pub use self::collected::Statistics;
