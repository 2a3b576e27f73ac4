//! Tests a disk that accepts a write and fails later, during writeback of the page cache.

use std::fs::File;
use std::path::PathBuf;
use std::process::Command;

use tempfile::TempDir;

use crate::store::engine::{Engine, EngineRows};
use crate::store::{DiskBudget, Runs};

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
fn a_batch_whose_write_back_fails_is_refused_and_leaves_the_earlier_ones() {
    let Some(disk) = OvercommittedDisk::mount() else { return };
    let engine =
        Runs::open(disk.path().join("store"), 1 << 20, &DiskBudget::default()).expect("opens");
    let value = |number: u8| Some(vec![number + 1; 1 << 20].into());
    let fails = |number: &u8| engine.apply(&[(vec![*number].into(), value(*number))]).is_err();
    let failed = (0..20).find(fails).expect("the disk cannot hold all batches");
    assert!(failed > 0 && (0..failed).all(|row| engine.get(&[row]).expect("reads") == value(row)));
    assert_eq!(engine.get(&[failed]).expect("reads"), None);
}
