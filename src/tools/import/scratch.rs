//! A private directory for the temporary files of an import, or of a restore of keys.

use std::fs::DirBuilder;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use anyhow::{Context, anyhow};
use parking_lot::Mutex;

use super::INTERRUPTED;
use crate::terminal::progress::print_line;
use crate::terminal::stop_signals;

/// The directories that exist, or `None` until a thread waits for signals to remove them.
static DIRECTORIES: Mutex<Option<Vec<PathBuf>>> = Mutex::new(None);

/// A new directory that only this user can read. Dropping it removes its files, and so does Ctrl-C or
/// SIGTERM, which then ends the process.
pub(crate) struct Scratch(PathBuf);

impl Scratch {
    pub fn create_in(parent: &Path) -> anyhow::Result<Scratch> {
        let path = parent.join(temporary_name());
        let mut directories = DIRECTORIES.lock();
        if directories.is_none() {
            remove_at_signal()?;
        }
        directories.get_or_insert_default().push(path.clone());
        let created = DirBuilder::new().mode(0o700).create(&path);
        created.map_err(|error| spool_failure(parent, &error))?;
        Ok(Scratch(path))
    }

    pub fn join(&self, name: &str) -> PathBuf {
        self.0.join(name)
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        let mut directories = DIRECTORIES.lock();
        remove(&self.0);
        directories.get_or_insert_default().retain(|path| *path != self.0);
    }
}

fn remove_at_signal() -> anyhow::Result<()> {
    let signals = stop_signals::watch()?;
    let watch = move || {
        if signals.recv().is_ok() {
            let directories = DIRECTORIES.lock();
            directories.iter().flatten().for_each(|path| remove(path));
            std::process::exit(INTERRUPTED);
        }
    };
    let thread = std::thread::Builder::new().name("signals".into());
    thread.spawn(watch).map(drop).context("cannot start a thread")
}

fn remove(directory: &Path) {
    if let Err(error) = std::fs::remove_dir_all(directory) {
        print_line(&format!("cannot remove {}: {error}; remove it yourself", directory.display()));
    }
}

/// Returns a name for a temporary file or directory.
pub(super) fn temporary_name() -> String {
    format!("arakoon-import-{:032x}", fastrand::u128(..))
}

/// Returns the error for temporary data that cannot be written to `dir`.
pub(super) fn spool_failure(dir: &Path, error: &std::io::Error) -> anyhow::Error {
    anyhow!("cannot write to {}: {error}; pass another directory with --spool-dir", dir.display())
}
