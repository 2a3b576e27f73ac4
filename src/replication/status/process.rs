//! Reads the memory and CPU usage of this process from `/proc`.

use super::NodeInfo;

/// Returns `node` with this process's resource usage filled in. Values that the kernel does not
/// report are 0.
pub fn with_process(node: NodeInfo) -> NodeInfo {
    let stat = std::fs::read_to_string("/proc/self/stat").unwrap_or_default();
    // In `/proc/self/stat`, the first field after the parenthesized process name is field 3.
    // `utime` is field 14, `stime` is 15 and `rss` is 24.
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

/// Returns the value after `name` in a file of `/proc`, in KiB.
fn kib_in(file: &str, name: &str) -> u64 {
    let text = std::fs::read_to_string(file).unwrap_or_default();
    let line = text.lines().find_map(|line| line.strip_prefix(name)).unwrap_or_default();
    line.trim().trim_end_matches(" kB").parse().unwrap_or(0)
}
