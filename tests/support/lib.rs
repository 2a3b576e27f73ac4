//! Code that several test suites share.
//!
//! [`ClusterConfig`] writes the config file of a cluster and [`NodeProcess`] runs one node.
//! [`Cluster`] combines them into a cluster on loopback ports. The chaos test uses the two parts
//! directly, because it runs each node in its own namespaces. [`Redis`] runs a real Redis.
//!
//! This crate sees nodes only from the outside, through their command line and sockets. It
//! therefore works with the programs of earlier releases too.

mod access;
mod client;
mod cluster;
mod config;
pub mod content;
pub mod differential;
mod machine;
mod process;
mod proxy;
mod redis;
pub mod text;
mod variables;

use std::io::Write;
use std::time::{Duration, Instant};

pub use access::Access;
pub use client::{Client, Report};
pub use cluster::{Cluster, TLS_REQUIRED};
pub use config::{ClusterConfig, NodeConfig};
pub use machine::{claim_ports, free_ports, run_alone, share_machine};
pub use process::{
    NodeProcess, isolated_command, peak_memory_mib, planted_program, program, redis_cli,
    released_program, run, thread_time,
};
pub use proxy::Proxy;
pub use redis::Redis;
pub use variables::{check_variables, env_number, selected_seeds, share_of_seeds};

/// How long a test waits for a condition before it fails.
pub const WAIT_TIMEOUT: Duration = Duration::from_secs(60);
/// How long a test waits for the reply to one command.
pub const REPLY_TIMEOUT: Duration = Duration::from_secs(6);

const POLL_INTERVAL: Duration = Duration::from_millis(10);
/// A node's peer port is its client port plus this offset, as in `arakoon dev`.
const PEER_PORT_OFFSET: u16 = 500;
/// A node's HTTP port is its client port plus this offset, as in `arakoon dev`.
const HTTP_PORT_OFFSET: u16 = 250;
/// The distances of all of a node's ports from its client port.
const PORT_OFFSETS: [u16; 3] = [0, HTTP_PORT_OFFSET, PEER_PORT_OFFSET];

/// Returns [`WAIT_TIMEOUT`], plus a millisecond for each key that `ARAKOON_SOURCE_KEYS` asks for.
pub fn wait_timeout() -> Duration {
    WAIT_TIMEOUT + Duration::from_millis(env_number("ARAKOON_SOURCE_KEYS", 0) as u64)
}

/// Polls until `probe` returns a value. Panics after [`wait_timeout`], naming `condition`.
#[track_caller]
pub fn eventually<T>(condition: &str, mut probe: impl FnMut() -> Option<T>) -> T {
    let timeout = wait_timeout();
    let deadline = Instant::now() + timeout;
    loop {
        if let Some(value) = probe() {
            return value;
        }
        assert!(Instant::now() < deadline, "timed out after {timeout:?}: {condition}");
        std::thread::sleep(POLL_INTERVAL);
    }
}

/// Reports that the current test lacks a tool or a privilege. The caller then returns early. `.ci/run` fails
/// on such a report.
pub fn report_skipped(reason: &str) {
    report("SKIPPED", reason);
}

/// Reports that the current test checks less than it normally does.
pub fn report_reduced(reason: &str) {
    report("REDUCED", reason);
}

/// Prints a line that `.ci/summarize-skips` collects.
fn report(label: &str, reason: &str) {
    // The test runner names each thread after its test.
    let thread = std::thread::current();
    let line = format!("{label}: {}: {reason}\n", thread.name().unwrap_or("unnamed test"));
    // Write to stderr directly, because the test harness captures `eprintln!` output and hides it
    // when the test passes.
    std::io::stderr().write_all(line.as_bytes()).expect("write to stderr");
}
