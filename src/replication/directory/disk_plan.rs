//! Fits the default sizes of the log and the reserve to a small volume.

use std::path::Path;

use crate::config::{
    ClusterConfig, DISK_RESERVE_BYTES_DEFAULT, LOG_KEEP_BYTES_DEFAULT, LOG_SEGMENT_BYTES_DEFAULT,
    SNAPSHOT_EVERY_BYTES_DEFAULT,
};

const MIB: u64 = 1 << 20;
/// On a smaller volume than this, the defaults shrink in proportion.
const AMPLE_VOLUME_BYTES: u64 = 4 << 30;
/// The reserve must hold the entries that are in flight when the disk becomes nearly full.
const RESERVE_BYTES_MIN: u64 = 16 * MIB;

/// The sizes that one node uses for the [`ClusterConfig`]'s settings.
#[derive(Clone, Copy, Debug)]
pub struct DiskPlan {
    /// See [`ClusterConfig::snapshot_every_bytes`].
    pub snapshot_every_bytes: u64,
    /// See [`ClusterConfig::log_segment_bytes`].
    pub log_segment_bytes: u64,
    /// See [`ClusterConfig::log_keep_bytes`].
    pub log_keep_bytes: u64,
    /// See [`ClusterConfig::disk_reserve_bytes`].
    pub disk_reserve_bytes: u64,
}

impl DiskPlan {
    /// Returns the plan for the volume of `directory`. One of unknown size counts as large.
    pub fn of(cluster: &ClusterConfig, directory: &Path) -> DiskPlan {
        let volume = rustix::fs::statvfs(directory).ok().filter(|volume| volume.f_blocks > 0);
        let bytes = volume.map(|volume| volume.f_blocks.saturating_mul(volume.f_frsize));
        DiskPlan::for_volume(cluster, bytes.unwrap_or(u64::MAX))
    }

    /// Returns the plan for a volume of this size. A setting is recognized as a default by its
    /// value, because the config of a node that has joined lists all of them.
    pub fn for_volume(cluster: &ClusterConfig, volume_bytes: u64) -> DiskPlan {
        let fit = |bytes: u64, default_bytes: u64, bytes_min: u64| {
            let mib =
                default_bytes / MIB * volume_bytes.min(AMPLE_VOLUME_BYTES) / AMPLE_VOLUME_BYTES;
            if bytes == default_bytes { bytes_min.max(mib * MIB) } else { bytes }
        };
        DiskPlan {
            snapshot_every_bytes: fit(
                cluster.snapshot_every_bytes,
                SNAPSHOT_EVERY_BYTES_DEFAULT,
                MIB,
            ),
            log_segment_bytes: fit(cluster.log_segment_bytes, LOG_SEGMENT_BYTES_DEFAULT, MIB),
            log_keep_bytes: fit(cluster.log_keep_bytes, LOG_KEEP_BYTES_DEFAULT, MIB),
            disk_reserve_bytes: fit(
                cluster.disk_reserve_bytes,
                DISK_RESERVE_BYTES_DEFAULT,
                RESERVE_BYTES_MIN,
            ),
        }
    }
}

#[test]
fn only_defaults_follow_the_volume() {
    let defaults = crate::config::Config::single([127, 0, 0, 1].into(), 1, Path::new("d")).cluster;
    let cluster = ClusterConfig { log_keep_bytes: 300 * MIB, ..defaults };
    let sizes = [128, 1024, 1 << 30].map(|mib| {
        let plan = DiskPlan::for_volume(&cluster, mib * MIB);
        assert_eq!(plan.log_keep_bytes, cluster.log_keep_bytes);
        [plan.snapshot_every_bytes, plan.log_segment_bytes, plan.disk_reserve_bytes]
            .map(|bytes| bytes / MIB)
    });
    assert_eq!(sizes, [[8, 2, 16], [64, 16, 64], [256, 64, 256]]);
}
