//! The writeback thread: syncs the engine's files while they grow, and frees them once they are deleted.
//!
//! An engine syncs a file once it is complete. The disk then gets tens of megabytes at once, and the
//! log's syncs, which clients wait for, queue behind them.
//!
//! Nothing relies on these syncs, and their errors are ignored. The kernel reports a failed writeback
//! to every descriptor that was open at the time, so the engine's own sync still fails.

use std::collections::{HashMap, VecDeque};
use std::fs::{self, File};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;
use std::thread;
use std::time::{Duration, Instant};

use super::shared::ThreadContext;

/// A file is synced once it has grown by this much.
const UNSYNCED_BYTES_MAX: u64 = 2 << 20;
/// The pause between two passes during a flush, and for [`BUSY_FOR`] after a file has grown.
const BUSY_PAUSE: Duration = Duration::from_millis(40);
const BUSY_FOR: Duration = Duration::from_secs(5);
const IDLE_PAUSE: Duration = Duration::from_millis(500);
/// A pause is at least this many times as long as listing the files, of which there can be thousands.
const PAUSE_FACTOR: u32 = 50;
/// The most files that are kept open. That is up to 4 GiB of fjall's tables.
const OPEN_FILES_MAX: usize = 64;

/// The files that have grown most recently, oldest first.
///
/// Freeing a file's pages and blocks can take a millisecond for each megabyte, and fjall deletes the tables
/// that a compaction has replaced under a lock that every read needs. If a file is open here, the
/// deletion is immediate, and closing the file does that work.
#[derive(Default)]
struct OpenFiles(VecDeque<(PathBuf, File)>);

impl OpenFiles {
    fn sync(&mut self, path: PathBuf) {
        let Ok(file) = File::open(&path) else { return };
        let _ = file.sync_data();
        self.0.retain(|(other, _)| *other != path);
        if self.0.len() == OPEN_FILES_MAX {
            self.0.pop_front();
        }
        self.0.push_back((path, file));
    }

    fn close_deleted(&mut self) {
        self.0.retain(|(_, file)| file.metadata().is_ok_and(|it| it.nlink() > 0));
    }
}

/// The size of each file at its last sync, or when it was first seen.
#[derive(Default)]
struct Sizes(HashMap<PathBuf, u64>);

impl Sizes {
    /// Returns the files below `directory` that are due for a sync, and counts them as synced.
    fn take_grown(&mut self, directory: &Path) -> Vec<PathBuf> {
        let (before, mut grown) = (std::mem::take(&mut self.0), Vec::new());
        let mut directories = vec![directory.to_owned()];
        while let Some(directory) = directories.pop() {
            // The engine adds and removes files meanwhile.
            for entry in fs::read_dir(directory).into_iter().flatten().flatten() {
                let (path, Ok(metadata)) = (entry.path(), entry.metadata()) else { continue };
                if metadata.is_dir() {
                    directories.push(path);
                    continue;
                }
                // The length of a sparse file says nothing about what has been written.
                let bytes = metadata.blocks() * 512;
                let mut synced = before.get(&path).map_or(bytes, |synced| bytes.min(*synced));
                if bytes - synced >= UNSYNCED_BYTES_MAX {
                    grown.push(path.clone());
                    synced = bytes;
                }
                self.0.insert(path, synced);
            }
        }
        grown
    }
}

/// Watches the engine's `directory` until the node stops and unparks this thread.
pub(super) fn run(directory: &Path, context: &ThreadContext) {
    let (mut sizes, mut busy_until) = (Sizes::default(), Instant::now());
    let mut open = OpenFiles::default();
    while !context.stopping.load(Ordering::SeqCst) {
        let began = Instant::now();
        let grown = sizes.take_grown(directory);
        let listing = began.elapsed();
        for path in grown {
            open.sync(path);
            busy_until = Instant::now() + BUSY_FOR;
        }
        // A node that lacks space counts on having it as soon as it has deleted a file.
        match context.disk_watch.is_scarce() {
            true => open.0.clear(),
            false => open.close_deleted(),
        }
        let is_busy = began < busy_until || context.store.frozen_memtables() > 0;
        let pause = if is_busy { BUSY_PAUSE } else { IDLE_PAUSE };
        // A listing may have waited for the disk or a processor, so its time counts only up to a limit.
        thread::park_timeout(pause.max((listing * PAUSE_FACTOR).min(IDLE_PAUSE)));
    }
}

#[test]
fn a_file_is_due_each_time_that_it_has_grown_enough() {
    use std::io::Write;

    let directory = tempfile::tempdir().expect("create a directory");
    let path = directory.path().join("tables/1");
    fs::create_dir(directory.path().join("tables")).expect("create a directory");
    let (mut file, mut sizes) = (File::create(&path).expect("create a file"), Sizes::default());
    let mut random = fastrand::Rng::with_seed(1);
    let mut grown_after = |bytes: u64| {
        let noise: Vec<u8> =
            std::iter::repeat_with(|| random.u8(..)).take(bytes as usize).collect();
        file.write_all(&noise).and_then(|()| file.sync_all()).expect("write the file");
        sizes.take_grown(directory.path())
    };
    let most = UNSYNCED_BYTES_MAX / 4 * 3;
    let due = [2 * most, most, most, 0, most, most].map(|bytes| grown_after(bytes).contains(&path));
    assert_eq!(due, [false, false, true, false, false, true]);
}

#[test]
fn the_newest_files_stay_open_until_they_are_deleted() {
    let (directory, mut open) = (tempfile::tempdir().expect("a directory"), OpenFiles::default());
    let paths: Vec<_> =
        (0..=OPEN_FILES_MAX).map(|it| directory.path().join(it.to_string())).collect();
    for path in paths.iter().chain(&paths[OPEN_FILES_MAX..]) {
        File::create(path).expect("create a file");
        open.sync(path.clone());
    }
    fs::remove_file(&paths[1]).expect("delete a file");
    open.close_deleted();
    assert!(open.0.iter().map(|(path, _)| path).eq(&paths[2..]));
}
