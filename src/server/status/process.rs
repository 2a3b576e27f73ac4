//! What this process takes of its machine.

use super::NodeInfo;

/// With what the kernel says; what it does not say is 0.
pub(in crate::server) fn with_process(node: NodeInfo) -> NodeInfo {
    let stat = std::fs::read_to_string("/proc/self/stat").unwrap_or_default();
    // After the name in parentheses: state is field 3, utime 14, stime 15, rss 24.
    let fields: Vec<u64> = stat
        .rsplit_once(')')
        .map_or("", |(_, rest)| rest)
        .split_whitespace()
        .map(|field| field.parse().unwrap_or(0))
        .collect();
    let field = |number: usize| fields.get(number - 3).copied().unwrap_or(0);
    let tick_us = 1_000_000 / rustix::param::clock_ticks_per_second().max(1);
    NodeInfo {
        memory_bytes: field(24) * rustix::param::page_size() as u64,
        memory_peak_bytes: kib_in("/proc/self/status", "VmHWM:") << 10,
        memory_total_bytes: kib_in("/proc/meminfo", "MemTotal:") << 10,
        cpu_user_us: field(14) * tick_us,
        cpu_system_us: field(15) * tick_us,
        ..node
    }
}

/// The number behind a name in one of the kernel's tables, in KiB.
fn kib_in(file: &str, name: &str) -> u64 {
    let text = std::fs::read_to_string(file).unwrap_or_default();
    let line = text.lines().find_map(|line| line.strip_prefix(name)).unwrap_or_default();
    line.trim().trim_end_matches(" kB").parse().unwrap_or(0)
}
