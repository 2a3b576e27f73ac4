//! Creates and locks a node's data directory.

use std::fs::File;
use std::path::Path;

use anyhow::{Context, bail};
use rustix::fs::{FlockOperation, flock};

use crate::disk::Disk;

/// Creates the directory if it is missing, and syncs its entry in the parent directory. Without
/// that sync, a power cut could lose the whole directory, including acknowledged writes.
pub fn create(disk: &dyn Disk, directory: &Path) -> anyhow::Result<()> {
    let context = || format!("cannot create {}", directory.display());
    // An empty path means the current directory.
    if !directory.is_dir() && !directory.as_os_str().is_empty() {
        return disk.create_directory(directory).with_context(context);
    }
    // The program that created the directory may not have synced it.
    let parent = directory.parent().filter(|parent| !parent.as_os_str().is_empty());
    if let Err(error) = disk.sync_directory(parent.unwrap_or(Path::new("."))) {
        // The parent is often on another file system or unreadable for this process, which must not
        // prevent a start.
        tracing::debug!(%error, "cannot sync the parent directory of {}", directory.display());
    }
    Ok(())
}

/// Locks the directory until the returned file is dropped. Two processes in one directory would
/// corrupt it.
pub fn lock(directory: &Path) -> anyhow::Result<File> {
    let path = directory.join("lock");
    let file = File::options().create(true).truncate(false).write(true).open(&path);
    let file = file.with_context(|| {
        format!("cannot open {}; this user must own the directory and its files", path.display())
    })?;
    match flock(&file, FlockOperation::NonBlockingLockExclusive) {
        Ok(()) => Ok(file),
        Err(_) => bail!(
            "{}: another process uses this directory; stop it first, or choose another directory",
            directory.display()
        ),
    }
}

#[cfg(test)]
mod tests {
    use std::io;
    use std::path::PathBuf;
    use std::sync::Arc;

    use parking_lot::Mutex;

    use super::*;
    use crate::disk::{DiskFile, Open, RealDisk};

    /// A real disk that records which directories were synced.
    #[derive(Default)]
    struct Watched(Mutex<Vec<PathBuf>>);

    impl Disk for Watched {
        fn open(&self, path: &Path, how: Open) -> io::Result<Arc<dyn DiskFile>> {
            RealDisk.open(path, how)
        }

        fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
            RealDisk.rename(from, to)
        }

        fn remove(&self, path: &Path) -> io::Result<()> {
            RealDisk.remove(path)
        }

        fn list(&self, directory: &Path) -> io::Result<Vec<String>> {
            RealDisk.list(directory)
        }

        fn create_directory(&self, directory: &Path) -> io::Result<()> {
            RealDisk.create_directory(directory)
        }

        fn sync_directory(&self, directory: &Path) -> io::Result<()> {
            self.0.lock().push(directory.to_owned());
            RealDisk.sync_directory(directory)
        }

        fn bytes_free(&self, directory: &Path) -> io::Result<u64> {
            RealDisk.bytes_free(directory)
        }
    }

    #[test]
    fn the_parent_of_an_existing_directory_is_synced() {
        let parent = tempfile::tempdir().expect("a directory");
        let (disk, directory) = (Watched::default(), parent.path().join("a/b"));
        create(&disk, &directory).expect("the directory is created");
        create(&disk, &directory).expect("the directory exists");
        assert_eq!(*disk.0.lock(), [parent.path().join("a")]);
    }
}
