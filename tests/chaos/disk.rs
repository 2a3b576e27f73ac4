//! A small tmpfs for each node, which a fault can fill.
//!
//! Written data survives when the node is killed. Power cuts and lost syncs are only tested in the
//! simulator.

use std::fs::File;
use std::path::{Path, PathBuf};

use anyhow::Context;
use rustix::fs::{FallocateFlags, fallocate, statvfs};

use crate::namespaces::run;

const DISK_MIB: u64 = 512;

/// A tmpfs in the run's mount namespace, which is unmounted on drop.
pub struct SmallDisk {
    mount_point: PathBuf,
}

impl SmallDisk {
    pub fn mount(mount_point: PathBuf) -> anyhow::Result<SmallDisk> {
        std::fs::create_dir_all(&mount_point)?;
        let size = format!("size={DISK_MIB}m");
        let target = mount_point.to_str().context("the mount point is not valid UTF-8")?;
        run(&["mount", "-t", "tmpfs", "-o", &size, "tmpfs", target])?;
        Ok(SmallDisk { mount_point })
    }

    pub fn path(&self) -> &Path {
        &self.mount_point
    }

    fn ballast(&self) -> PathBuf {
        self.mount_point.join("ballast")
    }

    /// Fills the disk until only `left_bytes` are free. A further call also takes the space that the
    /// node has freed since.
    pub fn fill(&self, left_bytes: u64) -> anyhow::Result<()> {
        let usage = statvfs(&self.mount_point)?;
        let ballast_bytes = (usage.f_bavail * usage.f_frsize).saturating_sub(left_bytes);
        let file = File::options().create(true).append(true).open(self.ballast())?;
        let end = file.metadata()?.len();
        match fallocate(&file, FallocateFlags::empty(), end, ballast_bytes.max(1)) {
            // ENOSPC means that the node used the space first, so the disk is full anyway.
            Ok(()) | Err(rustix::io::Errno::NOSPC) => Ok(()),
            Err(error) => Err(error).context("cannot fill the disk"),
        }
    }

    pub fn free(&self) -> anyhow::Result<()> {
        std::fs::remove_file(self.ballast()).context("cannot free the disk")
    }
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        // Unmount lazily, because the kernel may still hold files of the killed node.
        if let Some(target) = self.mount_point.to_str()
            && let Err(error) = run(&["umount", "--lazy", target])
        {
            eprintln!("{error:#}");
        }
    }
}
