//! Temporary files and directories, which can hold all data in plaintext.
//!
//! They are removed when their owner is dropped, and at a signal after [`clean_up_at_signal`]. After a
//! kill or a power cut, the next run that creates one in the same directory removes them. It recognizes
//! them by their names, and because no process holds their locks.

use std::fs::{self, DirBuilder, File};
use std::io::{self, ErrorKind};
use std::os::unix::fs::{DirBuilderExt, MetadataExt};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use parking_lot::Mutex;

use super::progress::print_line;
use super::stop_signals;

/// A temporary name has this prefix and 16 hexadecimal digits.
const PREFIX: &str = "arakoon-temporary-";
/// The file that stands for its directory, because NFS cannot lock a directory.
const LOCK: &str = "in-use";
/// How often an operation is tried while another thread or process interferes.
const ATTEMPTS_MAX: usize = 100;

static REGISTRY: Mutex<Registry> =
    Mutex::new(Registry { paths: Vec::new(), is_watched: false, farewell: None });

struct Registry {
    paths: Vec<PathBuf>,
    is_watched: bool,
    farewell: Option<&'static str>,
}

impl Registry {
    fn watch(&mut self) -> io::Result<()> {
        if !self.is_watched {
            stop_signals::on_ending(|| {
                // The lock is held until the exit, so that no other thread creates or keeps a path.
                let registry = REGISTRY.lock();
                // Other threads go on writing during the first pass, which can be long.
                registry.paths.iter().chain(&registry.paths).for_each(|path| remove(path));
                registry.farewell.into_iter().for_each(print_line);
                exit_without(&registry.paths, if registry.farewell.is_some() { 1 } else { 130 })
            })
            .map_err(io::Error::other)?;
            self.is_watched = true;
        }
        Ok(())
    }
}

/// Ends the process, and removes what its other threads have created again at `paths`.
///
/// A store that opens creates its missing parent directories. Only `exec` ends those threads and still
/// allows a removal after them. On a system without a shell, the next run removes what is left.
fn exit_without(paths: &[PathBuf], code: i32) -> ! {
    if !paths.is_empty() {
        let script = format!(r#"command -p rm -rf -- "$@"; exit {code}"#);
        let _ = Command::new("/bin/sh").args(["-c", &script, "arakoon"]).args(paths).exec();
    }
    std::process::exit(code)
}

/// Makes a signal remove the tools' temporary files, and end the process. This lasts until the process
/// ends, so a program that handles signals itself must not call it.
pub fn clean_up_at_signal() -> io::Result<()> {
    REGISTRY.lock().watch()
}

/// Makes a signal print `farewell` and exit with 1, instead of 130.
pub fn fail_at_signal(farewell: &'static str) -> io::Result<()> {
    let mut registry = REGISTRY.lock();
    registry.farewell = Some(farewell);
    registry.watch()
}

/// Returns a new name by which the next run recognizes a leftover. It can also stand in
/// `FILE.NAME.partial` and `FILE.NAME.store`. A process id would repeat in containers.
pub fn new_name() -> String {
    format!("{PREFIX}{:016x}", fastrand::u64(..))
}

/// A path that is removed on drop.
pub struct Temporary {
    path: PathBuf,
    lock: Option<File>,
}

impl Temporary {
    /// Creates a directory that only this user can read.
    pub fn directory(path: &Path) -> io::Result<Temporary> {
        Temporary::create(path, || DirBuilder::new().mode(0o700).create(path))
    }

    /// Creates an empty file, and opens it for writing.
    pub fn file(path: &Path) -> io::Result<(Temporary, File)> {
        let temporary = Temporary::create(path, || File::create_new(path).map(drop))?;
        let file = temporary.lock.as_ref().expect("a created path has a lock").try_clone()?;
        Ok((temporary, file))
    }

    /// Takes charge of a path that the caller may create, and itself removes after a kill.
    pub fn adopt(path: PathBuf) -> Temporary {
        REGISTRY.lock().paths.push(path.clone());
        Temporary { path, lock: None }
    }

    fn create(path: &Path, create: impl Fn() -> io::Result<()>) -> io::Result<Temporary> {
        std::path::absolute(path)?.parent().into_iter().for_each(remove_leftovers);
        let mut registry = REGISTRY.lock();
        // Until the path is locked, another run can take it for a leftover.
        for _ in 0..ATTEMPTS_MAX {
            create()?;
            let lock = match open_lock(path) {
                Err(error) if error.kind() == ErrorKind::NotFound => continue,
                lock => lock.inspect_err(|_| remove(path))?,
            };
            // On a file system without locks, no other run gets the lock either.
            let _ = lock.lock();
            if path.exists() {
                registry.paths.push(path.to_owned());
                return Ok(Temporary { path: path.to_owned(), lock: Some(lock) });
            }
        }
        Err(io::Error::other("another process keeps removing it"))
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Leaves the path as it is.
    pub fn keep(self) {
        REGISTRY.lock().paths.retain(|path| *path != self.path);
    }
}

impl Drop for Temporary {
    fn drop(&mut self) {
        let mut registry = REGISTRY.lock();
        registry.paths.extract_if(.., |path| *path == self.path).for_each(|path| remove(&path));
    }
}

fn open_lock(path: &Path) -> io::Result<File> {
    match path.is_dir() {
        true => File::options().append(true).create(true).open(path.join(LOCK)),
        false => File::options().write(true).open(path).or_else(|_| File::open(path)),
    }
}

/// Removes what killed runs of this user have left in `directory`.
fn remove_leftovers(directory: &Path) {
    let is_temporary = |name: &str| {
        let part = match name.rsplit_once('.') {
            Some((stem, "partial" | "store")) => stem.rsplit('.').next().unwrap_or_default(),
            _ => name,
        };
        let digits = part.strip_prefix(PREFIX).unwrap_or_default();
        digits.len() == 16 && digits.bytes().all(|byte| byte.is_ascii_hexdigit())
    };
    let user = rustix::process::geteuid().as_raw();
    for entry in fs::read_dir(directory).into_iter().flatten().flatten() {
        if is_temporary(&entry.file_name().to_string_lossy())
            && entry.metadata().is_ok_and(|it| it.uid() == user && (it.is_dir() || it.is_file()))
            && let Ok(lock) = open_lock(&entry.path())
            && lock.try_lock().is_ok()
        {
            print_line(&format!(
                "Removing {}, which an earlier run has left.",
                entry.path().display()
            ));
            remove(&entry.path());
        }
    }
}

fn remove(path: &Path) {
    for attempt in 1..=ATTEMPTS_MAX {
        let removed = if path.is_dir() { fs::remove_dir_all(path) } else { fs::remove_file(path) };
        match removed.map_err(|error| (error.kind(), error)) {
            Ok(()) | Err((ErrorKind::NotFound, _)) => return,
            // A mount point has been emptied.
            Err((ErrorKind::ResourceBusy, _)) if path.is_dir() => return,
            // At a signal, a store is still writing files.
            Err((ErrorKind::DirectoryNotEmpty, _)) if attempt < ATTEMPTS_MAX => {}
            Err((_, error)) => {
                let path = path.display();
                return print_line(&format!("cannot remove {path}: {error}; remove it yourself"));
            }
        }
    }
}
