//! The [`Disk`] implementation for the operating system's file system.

use std::cell::Cell;
use std::fs::{self, DirBuilder, File, OpenOptions};
use std::io::{self, IoSliceMut};
use std::num::NonZeroU64;
use std::os::fd::AsRawFd;
use std::os::unix::fs::{DirBuilderExt, FileExt, OpenOptionsExt};
use std::path::Path;
use std::sync::{Arc, OnceLock};

use rustix::fs::{Advice, OFlags};
use rustix::io::ReadWriteFlags;

use super::{BLOCK_BYTES, Disk, DiskFile, Open, write_zeros};

/// The `statfs` magic numbers of btrfs, ZFS and bcachefs.
const COPY_ON_WRITE: [u32; 3] = [0x9123_683e, 0x2fc1_2fc1, 0xca45_1a4e];
/// `RWF_DONTCACHE`, which needs Linux 6.14 and a file system that supports it.
const DONT_CACHE: ReadWriteFlags = ReadWriteFlags::from_bits_retain(0x80);

thread_local!(static AVOIDS_CACHE: Cell<bool> = const { Cell::new(false) });

/// Runs `work`, whose reads on this thread use the page cache but add nothing to it. Where the
/// system cannot do that, they are ordinary reads.
pub fn without_caching<T>(work: impl FnOnce() -> T) -> T {
    let before = AVOIDS_CACHE.replace(true);
    let result = work();
    AVOIDS_CACHE.set(before);
    result
}

/// The machine's real file system. Only their owner may use the files and directories that it creates.
#[derive(Clone, Copy, Debug, Default)]
pub struct RealDisk;

impl Disk for RealDisk {
    fn open(&self, path: &Path, how: Open) -> io::Result<Arc<dyn DiskFile>> {
        let mut options = OpenOptions::new();
        options.read(true);
        match how {
            Open::Read => {}
            Open::Write => {
                options.write(true);
            }
            Open::CreateNew => {
                options.write(true).create_new(true).mode(0o600);
            }
        }
        let file = options.open(path)?;
        Ok(Arc::new(RealFile { file, direct: OnceLock::new() }))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        fs::rename(from, to)
    }

    fn link(&self, from: &Path, to: &Path) -> io::Result<()> {
        fs::hard_link(from, to)
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        fs::remove_file(path)
    }

    fn list(&self, directory: &Path) -> io::Result<Vec<String>> {
        let entries = match fs::read_dir(directory) {
            Ok(entries) => entries,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
            Err(error) => return Err(error),
        };
        let mut names = Vec::new();
        for entry in entries {
            let entry = entry?;
            if entry.file_type()?.is_file() {
                names.push(entry.file_name().to_string_lossy().into_owned());
            }
        }
        names.sort();
        Ok(names)
    }

    fn create_directory(&self, directory: &Path) -> io::Result<()> {
        if directory.is_dir() {
            return Ok(());
        }
        let parent = directory.parent().filter(|parent| !parent.as_os_str().is_empty());
        if let Some(parent) = parent {
            self.create_directory(parent)?;
        }
        // `recursive` also accepts a directory that another node on this machine has just created.
        DirBuilder::new().mode(0o700).recursive(true).create(directory)?;
        // A path with a single component is in the working directory.
        self.sync_directory(parent.unwrap_or(Path::new(".")))
    }

    fn sync_directory(&self, directory: &Path) -> io::Result<()> {
        File::open(directory)?.sync_all()
    }

    fn bytes_free(&self, directory: &Path) -> io::Result<u64> {
        let stat = rustix::fs::statvfs(directory)?;
        Ok(stat.f_bavail * stat.f_frsize)
    }
}

/// An open file, with a second descriptor for direct I/O.
struct RealFile {
    file: File,
    /// Opened on first use. `None` if the file system does not support direct I/O.
    direct: OnceLock<Option<File>>,
}

impl RealFile {
    fn direct(&self) -> Option<&File> {
        let open = || {
            // Reopen through the descriptor, because the file may have been renamed.
            let path = format!("/proc/self/fd/{}", self.file.as_raw_fd());
            let flags = OFlags::DIRECT.bits() as i32;
            OpenOptions::new().write(true).custom_flags(flags).open(path).ok()
        };
        self.direct.get_or_init(open).as_ref()
    }

    /// Returns whether the file system is copy-on-write. Zero-filling reserves no space there, and
    /// unwritten ranges read as zeros anyway.
    fn copies_on_write(&self) -> bool {
        let stat = rustix::fs::fstatfs(&self.file);
        stat.is_ok_and(|stat| COPY_ON_WRITE.contains(&(stat.f_type as u32)))
    }

    /// Writes with direct I/O. Returns `false` if that is not possible.
    fn write_directly(&self, bytes: &[u8], offset: u64) -> io::Result<bool> {
        let whole = |number: u64| number.is_multiple_of(BLOCK_BYTES);
        let aligned = whole(bytes.as_ptr().addr() as u64) && whole(bytes.len() as u64);
        if !aligned || !whole(offset) {
            return Ok(false);
        }
        let Some(direct) = self.direct() else { return Ok(false) };
        match direct.write_all_at(bytes, offset) {
            // The file system or the device requires a different alignment.
            Err(error) if error.kind() == io::ErrorKind::InvalidInput => Ok(false),
            done => done.map(|()| true),
        }
    }
}

impl DiskFile for RealFile {
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        let mut done = 0;
        if AVOIDS_CACHE.get() {
            // The ordinary read below reports any error that is not due to the flag.
            let buffers = &mut [IoSliceMut::new(buffer)];
            done = rustix::io::preadv2(&self.file, buffers, offset, DONT_CACHE).unwrap_or(0);
        }
        while done < buffer.len() {
            match FileExt::read_at(&self.file, &mut buffer[done..], offset + done as u64) {
                Ok(0) => break,
                Ok(count) => done += count,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
        Ok(done)
    }

    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.file.write_all_at(bytes, offset)
    }

    fn write_blocks(&self, blocks: &[u8], offset: u64) -> io::Result<()> {
        match self.write_directly(blocks, offset)? {
            true => Ok(()),
            false => self.write_at(blocks, offset),
        }
    }

    fn fill_with_zeros(&self, offset: u64, bytes: u64) -> io::Result<()> {
        if self.copies_on_write() {
            return self.file.set_len(self.length()?.max(offset + bytes));
        }
        // Use direct I/O, so that the zeros are not copied and do not evict useful pages from the
        // page cache.
        write_zeros(&|zeros, at| self.write_blocks(zeros, at), offset, bytes)
    }

    fn length(&self) -> io::Result<u64> {
        Ok(self.file.metadata()?.len())
    }

    fn sync(&self) -> io::Result<()> {
        self.file.sync_data()
    }

    fn uncache(&self, end: u64) {
        if let Some(end) = NonZeroU64::new(end) {
            // The advice changes no data, so its failure does not matter.
            let _ = rustix::fs::fadvise(&self.file, 0, Some(end), Advice::DontNeed);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nodes_that_start_together_can_create_their_common_parent() {
        let directory = tempfile::tempdir().expect("a directory");
        for round in 0..20 {
            let (start, parent) =
                (std::sync::Barrier::new(4), directory.path().join(format!("{round}/a/b/c")));
            let create = |name| {
                start.wait();
                RealDisk.create_directory(&parent.join(name)).expect("is created");
            };
            std::thread::scope(|scope| {
                drop(["n1", "n2", "n3", "n4"].map(|name| scope.spawn(move || create(name))))
            });
        }
        let file = directory.path().join("file");
        fs::write(&file, "").expect("is written");
        assert!(RealDisk.create_directory(&file).is_err(), "a file is no directory");
    }

    /// Reads must see block writes whether or not the test's file system supports direct I/O.
    #[test]
    fn reads_see_block_writes() {
        let directory = tempfile::tempdir().expect("a directory");
        let path = directory.path().join("file");
        let file = RealDisk.open(&path, Open::CreateNew).expect("is made");
        let block = BLOCK_BYTES as usize;
        let buffer: Vec<u8> = (0..4 * block).map(|n| (n % 251) as u8).collect();
        let first = buffer.as_ptr().align_offset(block);
        file.fill_with_zeros(0, 3 * BLOCK_BYTES + 7).expect("is filled");
        file.write_blocks(&buffer[first..first + 2 * block], BLOCK_BYTES).expect("is written");
        // Read the block into the page cache, and then overwrite it.
        let mut read = vec![1; 3 * block + 8];
        assert_eq!(file.read_at(&mut read, 0).expect("is read"), 3 * block + 7);
        file.write_blocks(&buffer[first..first + block], 2 * BLOCK_BYTES).expect("is written");
        assert_eq!(file.read_at(&mut read, 0).expect("is read"), 3 * block + 7);
        assert_eq!(read[..block], vec![0; block]);
        assert_eq!(read[block..2 * block], buffer[first..first + block]);
        assert_eq!(read[2 * block..3 * block], buffer[first..first + block]);
        // Writes also work after a rename, and with unaligned partial blocks.
        let renamed = directory.path().join("renamed");
        RealDisk.rename(&path, &renamed).expect("is renamed");
        file.write_blocks(&buffer[first + 1..first + 11], 5).expect("is written");
        file.write_blocks(&buffer[first..first + block], 0).expect("is written");
        file.sync().expect("is synced");
        let again = RealDisk.open(&renamed, Open::Read).expect("opens");
        assert_eq!(again.read_at(&mut read, 0).expect("is read"), 3 * block + 7);
        assert_eq!(read[..block], buffer[first..first + block]);
    }
}
