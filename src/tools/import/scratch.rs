//! A private directory for the temporary files of an import, or of a restore of keys.

use std::path::{Path, PathBuf};

use anyhow::anyhow;

use crate::terminal::temporary::{Temporary, clean_up_at_signal, new_name};

/// A new directory below `--spool-dir`; see [`Temporary`].
pub(crate) struct Scratch(Temporary);

impl Scratch {
    pub fn create_in(parent: &Path) -> anyhow::Result<Scratch> {
        clean_up_at_signal()?;
        let created = Temporary::directory(&parent.join(new_name()));
        created.map(Scratch).map_err(|error| spool_failure(parent, &error))
    }

    pub fn join(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }
}

/// Returns a name for a file that is removed as soon as it is open.
pub(super) fn temporary_name() -> String {
    format!("arakoon-import-{:032x}", fastrand::u128(..))
}

/// Returns the error for temporary data that cannot be written to `dir`.
pub(super) fn spool_failure(dir: &Path, error: &std::io::Error) -> anyhow::Error {
    anyhow!("cannot write to {}: {error}; pass another directory with --spool-dir", dir.display())
}
