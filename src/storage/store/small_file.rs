//! Files that are read and written whole, such as `store.trust`, which records whether the storage
//! engine can be reused after a restart.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use parking_lot::Mutex;

/// A file that is read and written whole.
pub trait SmallFile: Send + Sync {
    /// Returns the contents, or `None` if the file does not exist.
    fn read(&self) -> io::Result<Option<Vec<u8>>>;
    /// Overwrites the file in place. A killed process may leave it truncated.
    fn write(&self, bytes: &[u8]) -> io::Result<()>;
    /// Replaces the file atomically and durably.
    fn replace(&self, bytes: &[u8]) -> io::Result<()>;
    /// Removes the file if it exists. The removal is not synced.
    fn remove(&self) -> io::Result<()>;
}

/// Returns a function that adds `path` to an I/O error's message.
pub(super) fn at(path: &Path) -> impl Fn(io::Error) -> io::Error + '_ {
    |error| io::Error::new(error.kind(), format!("{}: {error}", path.display()))
}

/// Returns whether the error means that the disk or the quota is full, which may be temporary.
pub(super) fn is_full_disk(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
}

/// A [`SmallFile`] in the file system.
#[derive(Clone, Debug)]
pub struct RealFile {
    path: PathBuf,
}

impl RealFile {
    /// Refers to the file at `path`. Its directory must exist before the file is written.
    pub fn new(path: impl Into<PathBuf>) -> Self {
        RealFile { path: path.into() }
    }
}

impl SmallFile for RealFile {
    fn read(&self) -> io::Result<Option<Vec<u8>>> {
        match fs::read(&self.path) {
            Ok(bytes) => Ok(Some(bytes)),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(at(&self.path)(error)),
        }
    }

    fn write(&self, bytes: &[u8]) -> io::Result<()> {
        fs::write(&self.path, bytes).map_err(at(&self.path))
    }

    fn replace(&self, bytes: &[u8]) -> io::Result<()> {
        self.replace_durably(bytes).map_err(at(&self.path))
    }

    fn remove(&self) -> io::Result<()> {
        match fs::remove_file(&self.path) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(at(&self.path)(error)),
            _ => Ok(()),
        }
    }
}

impl RealFile {
    fn replace_durably(&self, bytes: &[u8]) -> io::Result<()> {
        let mut temporary = self.path.clone().into_os_string();
        temporary.push(".new");
        let mut file = File::create(&temporary)?;
        file.write_all(bytes)?;
        file.sync_all()?;
        fs::rename(&temporary, &self.path)?;
        match self.path.parent().filter(|parent| !parent.as_os_str().is_empty()) {
            Some(parent) => File::open(parent)?.sync_all(),
            None => File::open(".")?.sync_all(),
        }
    }
}

/// An in-memory [`SmallFile`] for simulation and tests. Clones share the contents.
#[derive(Clone, Debug, Default)]
pub struct MemoryFile {
    bytes: Arc<Mutex<Option<Vec<u8>>>>,
}

impl MemoryFile {
    /// Creates a handle to a file that does not exist yet.
    pub fn new() -> Self {
        Self::default()
    }

    /// Returns the contents, or `None` if the file does not exist.
    pub fn bytes(&self) -> Option<Vec<u8>> {
        self.bytes.lock().clone()
    }

    /// Replaces or removes the contents, to simulate a fault.
    pub fn set(&self, bytes: Option<Vec<u8>>) {
        *self.bytes.lock() = bytes;
    }
}

impl SmallFile for MemoryFile {
    fn read(&self) -> io::Result<Option<Vec<u8>>> {
        Ok(self.bytes())
    }

    fn write(&self, bytes: &[u8]) -> io::Result<()> {
        self.set(Some(bytes.to_vec()));
        Ok(())
    }

    fn replace(&self, bytes: &[u8]) -> io::Result<()> {
        self.write(bytes)
    }

    fn remove(&self) -> io::Result<()> {
        self.set(None);
        Ok(())
    }
}
