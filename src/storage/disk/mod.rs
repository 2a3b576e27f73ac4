//! A node's files behind a trait, so that the simulator can replace the disk.
//!
//! Paths are absolute or relative to the working directory. Any error from these calls is a storage
//! error: the node stops, and a failed sync is never retried.

use std::io;
use std::path::Path;
use std::sync::Arc;

mod real;
mod simulated;

pub use real::{RealDisk, without_caching};
pub use simulated::SimulatedDisk;

/// The mode in which a file is opened.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Open {
    /// Opens an existing file for reading.
    Read,
    /// Opens an existing file for reading and writing.
    Write,
    /// Creates a file for reading and writing. Fails if it exists.
    CreateNew,
}

/// The file system's block size. Preallocated files are written in multiples of it.
pub const BLOCK_BYTES: u64 = 4096;

/// A block-aligned buffer of zeros, as direct I/O requires.
#[repr(align(4096))]
struct Zeros([u8; ZEROS_BYTES]);

const ZEROS_BYTES: usize = 1 << 20;
static ZEROS: Zeros = Zeros([0; ZEROS_BYTES]);

/// A file system in which a power failure may lose anything that was not synced.
pub trait Disk: Send + Sync {
    /// Opens a file.
    fn open(&self, path: &Path, how: Open) -> io::Result<Arc<dyn DiskFile>>;
    /// Renames `from` to `to`, replacing any existing file at `to`. Durable only after
    /// [`Disk::sync_directory`].
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()>;
    /// Gives the file `from` the second name `to`, if the file system has hard links. Durable only
    /// after [`Disk::sync_directory`].
    fn link(&self, _from: &Path, _to: &Path) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }
    /// Removes a file. Durable only after [`Disk::sync_directory`].
    fn remove(&self, path: &Path) -> io::Result<()>;
    /// Returns the sorted names of the files in a directory, or nothing if it does not exist.
    fn list(&self, directory: &Path) -> io::Result<Vec<String>>;
    /// Creates a directory and its parents, durably.
    fn create_directory(&self, directory: &Path) -> io::Result<()>;
    /// Makes creations, renames and removals in a directory durable.
    fn sync_directory(&self, directory: &Path) -> io::Result<()>;
    /// Returns the free space in the file system that holds `directory`.
    fn bytes_free(&self, directory: &Path) -> io::Result<u64>;
}

/// An open file. Reads and writes take an offset, so readers need no lock.
pub trait DiskFile: Send + Sync {
    /// Reads `buffer.len()` bytes at `offset` and returns the count, which is smaller only at the
    /// end of the file.
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize>;
    /// Writes all of `bytes` at `offset`.
    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()>;
    /// Writes whole blocks from a block-aligned buffer, with direct I/O if the file system supports
    /// it. Later reads see the new data.
    fn write_blocks(&self, blocks: &[u8], offset: u64) -> io::Result<()> {
        self.write_at(blocks, offset)
    }
    /// Fills a range that was never written with zeros. This may bypass the page cache, so the
    /// first later write to a block should cover the whole block; a partial write would have to
    /// read it first.
    fn fill_with_zeros(&self, offset: u64, bytes: u64) -> io::Result<()> {
        write_zeros(&|zeros, at| self.write_at(zeros, at), offset, bytes)
    }
    /// Returns the file's length in bytes.
    fn length(&self) -> io::Result<u64>;
    /// Makes data and length durable (fdatasync).
    fn sync(&self) -> io::Result<()>;
    /// Advises the system to drop the synced bytes before `end` from its page cache.
    fn uncache(&self, _end: u64) {}
}

/// Writes `bytes` zeros at `offset` by calling `write` with block-aligned buffers.
pub fn write_zeros(
    write: &dyn Fn(&[u8], u64) -> io::Result<()>,
    offset: u64,
    bytes: u64,
) -> io::Result<()> {
    let (mut at, end) = (offset, offset + bytes);
    while at < end {
        let count = (end - at).min(ZEROS_BYTES as u64);
        write(&ZEROS.0[..count as usize], at)?;
        at += count;
    }
    Ok(())
}
