//! The node's own directory.

use std::fs::File;
use std::path::Path;

use anyhow::{Context, bail};
use rustix::fs::{FlockOperation, flock};

use crate::disk::Disk;

/// Makes the directory, unless it is there, and its name in the one above durable: or a power cut could
/// take all of it away, with what was acknowledged.
pub fn create(disk: &dyn Disk, directory: &Path) -> anyhow::Result<()> {
    let context = || format!("cannot create {}", directory.display());
    // An empty path is where the process is.
    if !directory.is_dir() && !directory.as_os_str().is_empty() {
        return disk.create_directory(directory).with_context(context);
    }
    // Who made it may not have synced it.
    let above = directory.parent().filter(|above| !above.as_os_str().is_empty());
    if let Err(error) = disk.sync_directory(above.unwrap_or(Path::new("."))) {
        // Often another file system, or one that this process may not read: no reason not to start.
        tracing::debug!(%error, "cannot sync the directory above {}", directory.display());
    }
    Ok(())
}

/// Locks the directory until the returned file is dropped. Two processes in one directory would corrupt it.
pub fn lock(directory: &Path) -> anyhow::Result<File> {
    let path = directory.join("lock");
    let file = File::options().create(true).truncate(false).write(true).open(&path);
    let file = file.with_context(|| format!("cannot open {}", path.display()))?;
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

    /// The machine's disk, and which directories were synced.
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
    fn a_directory_that_was_there_has_its_name_synced() {
        let above = tempfile::tempdir().expect("a directory");
        let (disk, directory) = (Watched::default(), above.path().join("a/b"));
        create(&disk, &directory).expect("it is made");
        create(&disk, &directory).expect("it is there");
        assert_eq!(*disk.0.lock(), [above.path().join("a")]);
    }
}
