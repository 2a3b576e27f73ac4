//! Writes certificates and keys, so that a running node never reads half a file.

use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt, fchown};
use std::path::Path;

use anyhow::Context;

use super::authority::Issued;

/// Writes a key that only its owner can read, and then its certificate.
pub(super) fn write(issued: &Issued) -> anyhow::Result<()> {
    let Issued { files, cert, key } = issued;
    for (path, text, mode) in [(&files.key, key, 0o600), (&files.cert, cert, 0o644)] {
        replace(path, text, mode).with_context(|| format!("cannot write {}", path.display()))?;
    }
    Ok(())
}

/// Durably replaces the file at `path`. An existing file passes on its owner and permissions,
/// because the node that reads it may run as another user.
pub(in crate::admin) fn replace(path: &Path, text: &str, mode: u32) -> io::Result<()> {
    let directory = std::path::absolute(path)?.with_file_name("");
    fs::create_dir_all(&directory)?;
    let temporary = directory.join(format!(".new-{:016x}", fastrand::u64(..)));
    let mut file = File::options().write(true).create_new(true).mode(mode).open(&temporary)?;
    let mut fill = || {
        if let Ok(earlier) = fs::metadata(path) {
            fchown(&file, Some(earlier.uid()), Some(earlier.gid()))?;
            file.set_permissions(earlier.permissions())?;
        }
        file.write_all(text.as_bytes())?;
        file.sync_all()?;
        fs::rename(&temporary, path)
    };
    fill().inspect_err(|_| drop(fs::remove_file(&temporary)))?;
    File::open(&directory)?.sync_all()
}
