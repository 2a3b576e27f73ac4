//! Where an export is written.
//!
//! A regular file is written under a temporary name, and gets its own name only when it is complete
//! and synced. Standard output, pipes and devices are written directly.

use std::fs::{self, File};
use std::io::{self, ErrorKind, IsTerminal, Seek, Write};
use std::os::fd::AsFd;
use std::path::{Path, PathBuf};

use anyhow::{Context, bail};

use crate::terminal::progress::{Progress, Unit};
use crate::terminal::temporary::{self, Temporary};

/// The destination of an export. Dropping it removes an incomplete file.
pub struct Output {
    /// The destination as messages name it.
    name: String,
    file: File,
    /// The temporary and the final path of a regular file that is not complete yet.
    renaming: Option<(Temporary, PathBuf)>,
    scratch: PathBuf,
    written_bytes: u64,
}

impl Output {
    /// Opens the destination, where `-` is standard output. From now on, a signal removes
    /// the temporary files and ends the process.
    pub fn create(path: &Path) -> anyhow::Result<Output> {
        temporary::fail_at_signal("\narakoon: the export was interrupted")?;
        let is_stdout = path == Path::new("-");
        let name = if is_stdout { "standard output".into() } else { path.display().to_string() };
        let opened = match is_stdout {
            true => io::stdout().as_fd().try_clone_to_owned().map(|it| (File::from(it), None)),
            false => open(path),
        };
        let (file, renaming) = opened.with_context(|| format!("cannot write {name}"))?;
        if file.is_terminal() {
            bail!("{name} is a terminal, but an RDB file is binary; redirect it or name a file");
        }
        let scratch = match &renaming {
            Some((partial, _)) => partial.path().with_extension("store"),
            None => std::env::temp_dir().join(temporary::new_name()),
        };
        Ok(Output { name, file, renaming, scratch, written_bytes: 0 })
    }

    /// Returns the destination as messages name it.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns an unused path for a temporary directory.
    pub fn scratch(&self) -> &Path {
        &self.scratch
    }

    /// Returns the size of what has been written.
    pub(crate) fn written_bytes(&self) -> u64 {
        self.written_bytes
    }

    /// Writes the next bytes.
    pub fn append(&mut self, bytes: &[u8]) -> io::Result<()> {
        let explain = |error| io::Error::other(format!("cannot write {}: {error}", self.name));
        self.file.write_all(bytes).map_err(explain)?;
        self.written_bytes += bytes.len() as u64;
        Ok(())
    }

    /// Discards what has been written.
    pub(crate) fn start_over(&mut self) -> anyhow::Result<()> {
        if self.written_bytes == 0 {
            return Ok(());
        }
        if self.renaming.is_none() {
            bail!("what was written to {} is incomplete; discard it and export again", self.name);
        }
        self.written_bytes = 0;
        let emptied = self.file.set_len(0).and_then(|()| self.file.rewind());
        emptied.with_context(|| format!("cannot write {}", self.name))
    }

    /// Makes a regular file durable under its own name.
    pub fn complete(&mut self) -> anyhow::Result<()> {
        let Some((partial, path)) = &self.renaming else { return Ok(()) };
        let directory = path.parent().expect("an absolute path of a file has a parent");
        (self.file.sync_all())
            .and_then(|()| fs::rename(partial.path(), path))
            .and_then(|()| File::open(directory)?.sync_all())
            .with_context(|| format!("cannot write {}", self.name))?;
        self.renaming = None;
        Ok(())
    }
}

/// Opens the file to write. For a regular file, it also returns the temporary and the final path.
fn open(path: &Path) -> io::Result<(File, Option<(Temporary, PathBuf)>)> {
    let (path, permissions) = match fs::metadata(path) {
        Ok(old) if !old.is_file() => return Ok((File::options().write(true).open(path)?, None)),
        // A symbolic link stays, and the file that it names is replaced.
        Ok(old) => (path.canonicalize()?, Some(old.permissions())),
        Err(error) if error.kind() == ErrorKind::NotFound => (std::path::absolute(path)?, None),
        Err(error) => return Err(error),
    };
    // A name has at most 255 bytes, and the suffix takes 43.
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let start = &name[..name.floor_char_boundary(200)];
    let partial = path.with_file_name(format!("{start}.{}.partial", temporary::new_name()));
    let (partial, file) = Temporary::file(partial.as_ref())?;
    if let Some(permissions) = permissions {
        file.set_permissions(permissions)?;
    }
    Ok((file, Some((partial, path))))
}

/// Starts the progress display of an export.
pub(crate) fn start_progress() -> Progress {
    Progress::start("exporting", Unit::Items("keys"), None)
}

/// Shows how many keys are done, and how much has been written.
pub(crate) fn show_progress(
    progress: &Progress,
    (keys_done, keys_total): (u64, u64),
    output: &Output,
) {
    progress.set_total(keys_total);
    progress.set(keys_done);
    progress.set_detail(format!("({} written)", Unit::Bytes.amount(output.written_bytes())));
}
