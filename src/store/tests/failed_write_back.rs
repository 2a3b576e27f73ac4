//! A disk that takes a write and refuses it later, when the system writes back what it kept in memory.

use std::fs::File;
use std::path::PathBuf;
use std::process::Command;
use std::time::{Duration, Instant};

use bytes::Bytes;
use tempfile::TempDir;

use crate::store::StoreError;
use crate::store::engine::Engine;
use crate::store::engine::sled::SledEngine;

const PATIENCE: Duration = Duration::from_secs(30);

/// A file system of 200 MiB on a file that has room for 16.
struct LyingDisk {
    directory: TempDir,
    mounted: Vec<PathBuf>,
}

impl LyingDisk {
    /// None, which is said, where that cannot be mounted.
    fn mount() -> Option<LyingDisk> {
        let directory = TempDir::new().expect("a directory to mount on");
        let [small, large] = ["small", "large"].map(|name| directory.path().join(name));
        let image = small.join("image");
        let mut disk = LyingDisk { directory, mounted: Vec::new() };
        let ran = |program: &str, options: &[&str], last: &PathBuf| {
            let output = Command::new(program).args(options).arg(last).output();
            output.is_ok_and(|output| output.status.success())
        };
        for place in [&small, &large] {
            std::fs::create_dir(place).expect("there is room");
        }
        if ran("mount", &["-t", "tmpfs", "-o", "size=16m", "tmpfs"], &small) {
            disk.mounted.push(small);
            let file = File::create(&image).expect("there is room");
            file.set_len(200 << 20).expect("it has holes");
            let image_text = image.to_str().expect("a plain path");
            // Without a journal, whose errors would end the file system.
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

impl Drop for LyingDisk {
    fn drop(&mut self) {
        for place in self.mounted.iter().rev() {
            let unmounted = Command::new("umount").arg("--lazy").arg(place).status();
            assert!(unmounted.is_ok_and(|it| it.success()) || std::thread::panicking());
        }
    }
}

#[test]
fn sled_does_not_keep_a_failed_write_back_to_itself() {
    let Some(disk) = LyingDisk::mount() else { return };
    let directory = disk.path().join("sled");
    let engine = SledEngine::open(directory.clone(), 1 << 20, 10).expect("opens");
    // As sled's own thread, which syncs as well, has it.
    let other = File::open(directory.join("db")).expect("it is there");
    let mut random = fastrand::Rng::with_seed(1);
    let change = |number: u32| {
        let value: Vec<u8> = std::iter::repeat_with(|| random.u8(..)).take(2000).collect();
        (Bytes::copy_from_slice(&number.to_be_bytes()), Some(Bytes::from(value)))
    };
    let changes: Vec<_> = (0..20_000).map(change).collect();
    // Whether sled meets the error here depends on when the system writes.
    let _ = changes.chunks(1000).try_for_each(|changes| engine.apply(changes));
    let _ = engine.flush();
    let deadline = Instant::now() + PATIENCE;
    while other.sync_all().is_ok() {
        assert!(Instant::now() < deadline, "the disk takes everything");
    }
    while other.sync_all().is_err() {
        assert!(Instant::now() < deadline, "it is told to this one again and again");
    }
    let synced = engine.sync();
    assert!(matches!(synced, Err(StoreError::Damaged(_))), "{synced:?}");
}
