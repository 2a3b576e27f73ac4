//! Tests a disk that accepts a write and fails later, during writeback of the page cache.

use std::fs::File;
use std::path::PathBuf;
use std::process::Command;
use std::time::{Duration, Instant};

use bytes::Bytes;
use tempfile::TempDir;

use crate::store::StoreError;
use crate::store::engine::Engine;
use crate::store::engine::sled::SledEngine;

const TIMEOUT: Duration = Duration::from_secs(30);

/// A 200 MiB file system in a sparse file that can hold only 16 MiB.
struct OvercommittedDisk {
    directory: TempDir,
    mounted: Vec<PathBuf>,
}

impl OvercommittedDisk {
    /// Mounts the disk. If that is impossible, reports the test as skipped and returns `None`.
    fn mount() -> Option<OvercommittedDisk> {
        let directory = TempDir::new().expect("a directory to mount on");
        let [small, large] = ["small", "large"].map(|name| directory.path().join(name));
        let image = small.join("image");
        let mut disk = OvercommittedDisk { directory, mounted: Vec::new() };
        let ran = |program: &str, options: &[&str], last: &PathBuf| {
            let output = Command::new(program).args(options).arg(last).output();
            output.is_ok_and(|output| output.status.success())
        };
        for mount_point in [&small, &large] {
            std::fs::create_dir(mount_point).expect("creates");
        }
        if ran("mount", &["-t", "tmpfs", "-o", "size=16m", "tmpfs"], &small) {
            disk.mounted.push(small);
            let file = File::create(&image).expect("creates");
            file.set_len(200 << 20).expect("creates a sparse file");
            let image_text = image.to_str().expect("a plain path");
            // Disable the ext4 journal, because an error in it would shut down the file system.
            if ran("mkfs.ext4", &["-q", "-O", "^has_journal"], &image)
                && ran("mount", &["-o", "loop", image_text], &large)
            {
                disk.mounted.push(large);
                return Some(disk);
            }
        }
        test_support::report_skipped("cannot mount a loop device; this needs root");
        None
    }

    fn path(&self) -> PathBuf {
        self.directory.path().join("large")
    }
}

impl Drop for OvercommittedDisk {
    fn drop(&mut self) {
        for mount_point in self.mounted.iter().rev() {
            let unmounted = Command::new("umount").arg("--lazy").arg(mount_point).status();
            assert!(unmounted.is_ok_and(|it| it.success()) || std::thread::panicking());
        }
    }
}

#[test]
fn sled_reports_a_failed_write_back() {
    let Some(disk) = OvercommittedDisk::mount() else { return };
    let directory = disk.path().join("sled");
    let engine = SledEngine::open(directory.clone(), 1 << 20, 10).expect("opens");
    // This descriptor stands in for sled's background thread, which also syncs the file.
    let other = File::open(directory.join("db")).expect("the data file exists");
    let mut random = fastrand::Rng::with_seed(1);
    let change = |number: u32| {
        // Long rows are in sled's own file.
        let row: Vec<u8> = std::iter::repeat_with(|| random.u8(..)).take(20_000).collect();
        (Bytes::from(row), Some(Bytes::copy_from_slice(&number.to_be_bytes())))
    };
    let changes: Vec<_> = (0..2000).map(change).collect();
    // Whether sled sees the error here depends on the timing of the writeback.
    let _ = changes.chunks(10).try_for_each(|changes| engine.apply(changes));
    let _ = engine.flush();
    let deadline = Instant::now() + TIMEOUT;
    while other.sync_all().is_ok() {
        assert!(Instant::now() < deadline, "no writeback failed");
    }
    while other.sync_all().is_err() {
        assert!(Instant::now() < deadline, "the error is reported repeatedly");
    }
    let synced = engine.sync();
    assert!(matches!(synced, Err(StoreError::Damaged(_))), "{synced:?}");
}

#[test]
fn a_failed_write_back_of_a_large_value_is_reported() {
    let Some(disk) = OvercommittedDisk::mount() else { return };
    let engine = SledEngine::open(disk.path().join("sled"), 1 << 20, 10).expect("opens");
    let written = (0..40_u8).try_for_each(|number| {
        engine.apply(&[(vec![number].into(), Some(vec![number + 1; 1 << 20].into()))])
    });
    let synced = written.and_then(|()| engine.sync());
    assert!(matches!(synced, Err(StoreError::Damaged(_))), "{synced:?}");
}
