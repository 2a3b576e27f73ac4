//! Covers what fjall does not verify when it opens its files.
//!
//! fjall verifies every block of a table as it reads it, and notices a missing table. It trusts two
//! other kinds of files:
//!
//! - A *manifest* lists the tables of a keyspace. fjall stores its checksum, but never compares it.
//! - A *journal* has a checksum for each batch, which omits the batch's number. fjall also cuts a
//!   journal off at the first damage, and still replays the later ones.
//!
//! Damage in either would lose rows unnoticed. So the manifests are verified here, and the journals
//! are discarded. The tables alone hold a prefix of the batches, up to the last flush.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use xxhash_rust::xxh3::xxh3_128;

use crate::store::engine::guard::io_failed;
use crate::store::rows::StoreError;

/// Verifies the manifests in `directory`, and empties its journals.
pub(super) fn prepare(directory: &Path) -> Result<(), StoreError> {
    let failed = |error| io_failed("fjall", error);
    let _lock = match File::open(directory.join("lock")) {
        Ok(lock) if lock.try_lock().is_err() => {
            return Err(StoreError::Engine("fjall: another process uses its files".into()));
        }
        lock => lock.ok(),
    };
    for keyspace in list(&directory.join("keyspaces")).map_err(failed)? {
        if keyspace.is_dir() && !has_valid_manifest(&keyspace).map_err(failed)? {
            let what = format!("fjall: the manifest in {} fails its checksum", keyspace.display());
            return Err(StoreError::Damaged(what));
        }
    }
    discard_journals(directory).map_err(failed)
}

/// Returns the paths in a directory, or nothing if it does not exist.
fn list(directory: &Path) -> io::Result<Vec<PathBuf>> {
    match fs::read_dir(directory) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
        entries => entries?.map(|entry| Ok(entry?.path())).collect(),
    }
}

/// The file `current` begins with the manifest's number u64 and its XXH3 u128, both little-endian.
fn has_valid_manifest(keyspace: &Path) -> io::Result<bool> {
    let current = fs::read(keyspace.join("current"))?;
    let Some((number, rest)) = current.split_first_chunk::<8>() else { return Ok(false) };
    let manifest = fs::read(keyspace.join(format!("v{}", u64::from_le_bytes(*number))))?;
    Ok(rest.starts_with(&xxh3_128(&manifest).to_le_bytes()))
}

/// Leaves one empty journal in an existing database. Without any, fjall would number its batches
/// from 0 again, and so hide the rows in its tables.
fn discard_journals(directory: &Path) -> io::Result<()> {
    let files = list(directory)?;
    for journal in files.iter().filter(|path| path.extension().is_some_and(|it| it == "jnl")) {
        fs::remove_file(journal)?;
    }
    match files.contains(&directory.join("version")) {
        true => File::create(directory.join("0.jnl")).map(drop),
        false => Ok(()),
    }
}
