//! Chooses the sizes of a node's caches.

use std::fs;
use std::path::{Path, PathBuf};

use crate::config::{EngineKind, NodeConfig};

/// By default, the row cache gets the node's memory divided by this number.
const ROW_CACHE_DIVISOR: u64 = 8;
/// The default size of the storage engine's cache, in bytes. It is small, because the row cache
/// serves repeated reads, and a larger engine cache does not speed up flushes.
const ENGINE_BYTES: u64 = 8 << 20;
/// The memory that is assumed if the machine does not report any, in bytes.
const UNKNOWN_BYTES: u64 = 1 << 30;

/// The sizes of a node's caches.
#[derive(Debug, PartialEq, Eq)]
pub struct CacheSizes {
    pub rows_bytes: u64,
    pub engine_bytes: u64,
}

impl CacheSizes {
    /// Returns the configured sizes, or else defaults based on this node's share of the machine's
    /// memory.
    pub fn of(node: &NodeConfig, nodes_on_machine: usize) -> CacheSizes {
        let Some(rows_bytes) = node.cache_bytes else {
            let node_bytes = usable_bytes() / nodes_on_machine as u64;
            return CacheSizes {
                rows_bytes: node_bytes / ROW_CACHE_DIVISOR,
                engine_bytes: ENGINE_BYTES,
            };
        };
        let engine_bytes = match node.engine {
            EngineKind::Sled => rows_bytes,
            // fjall caches file blocks. Its cache is capped so that scans cannot fill a second
            // cache as large as the row cache.
            EngineKind::Fjall => rows_bytes.min((rows_bytes / 4).max(64 << 20)),
        };
        CacheSizes { rows_bytes, engine_bytes }
    }
}

/// Returns the memory that this process may use, in bytes: the machine's memory or a lower cgroup
/// limit.
fn usable_bytes() -> u64 {
    let groups = fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
    let limits = limit_files(&groups).into_iter().filter_map(|file| {
        // The value "max" means no limit, and fails to parse.
        fs::read_to_string(file).ok()?.trim().parse::<u64>().ok()
    });
    let meminfo = fs::read_to_string("/proc/meminfo").unwrap_or_default();
    limits.chain(total_bytes(&meminfo)).min().unwrap_or(UNKNOWN_BYTES)
}

fn total_bytes(meminfo: &str) -> Option<u64> {
    let total = meminfo.lines().find_map(|line| line.strip_prefix("MemTotal:"))?;
    Some(total.trim().strip_suffix(" kB")?.parse::<u64>().ok()? << 10)
}

/// Returns the files that may hold the memory limits of these cgroups and their ancestors. The root
/// is included, because a container sees its own cgroup there.
fn limit_files(groups: &str) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for line in groups.lines() {
        let mut fields = line.splitn(3, ':').skip(1);
        let (Some(controllers), Some(group)) = (fields.next(), fields.next()) else { continue };
        let (root, file) = match controllers {
            "" => ("/sys/fs/cgroup", "memory.max"),
            _ if controllers.split(',').any(|it| it == "memory") => {
                ("/sys/fs/cgroup/memory", "memory.limit_in_bytes")
            }
            _ => continue,
        };
        let ancestors = Path::new(group.trim_start_matches('/')).ancestors();
        files.extend(ancestors.map(|group| Path::new(root).join(group).join(file)));
    }
    files
}

#[cfg(test)]
mod tests {
    use crate::config::Config;

    use super::*;

    #[test]
    fn the_default_is_a_part_of_the_machines_memory() {
        let config = Config::single("127.0.0.1".parse().expect("an address"), 4000, Path::new("d"));
        let mut node = config.nodes[0].clone();
        let (one, three) = (CacheSizes::of(&node, 1), CacheSizes::of(&node, 3));
        assert_eq!(three.rows_bytes, usable_bytes() / 3 / ROW_CACHE_DIVISOR);
        assert!(one.rows_bytes > 2 * three.rows_bytes);
        node.cache_bytes = Some(1 << 30);
        assert_eq!(
            CacheSizes::of(&node, 3),
            CacheSizes { rows_bytes: 1 << 30, engine_bytes: 1 << 30 }
        );
        node.engine = EngineKind::Fjall;
        assert_eq!(CacheSizes::of(&node, 3).engine_bytes, 256 << 20);
    }

    #[test]
    fn limits_are_read_from_all_ancestor_cgroups() {
        let files = |groups| -> Vec<String> {
            limit_files(groups).iter().map(|file| file.display().to_string()).collect()
        };
        assert_eq!(
            files("0::/system.slice/arakoon.service\n"),
            [
                "/sys/fs/cgroup/system.slice/arakoon.service/memory.max",
                "/sys/fs/cgroup/system.slice/memory.max",
                "/sys/fs/cgroup/memory.max"
            ]
        );
        assert_eq!(
            files("5:devices:/a\n4:memory,hugetlb:/a\n"),
            [
                "/sys/fs/cgroup/memory/a/memory.limit_in_bytes",
                "/sys/fs/cgroup/memory/memory.limit_in_bytes"
            ]
        );
        assert_eq!(files("nonsense\n\n"), [""; 0]);
    }

    #[test]
    fn total_memory_is_read_from_meminfo() {
        assert_eq!(
            total_bytes("MemTotal:       24682872 kB\nMemFree: 1 kB\n"),
            Some(24682872 << 10)
        );
        assert_eq!(total_bytes("MemFree: 1 kB\n"), None);
        assert!((1 << 20..1 << 50).contains(&usable_bytes()));
    }
}
