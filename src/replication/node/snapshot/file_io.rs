//! Adapts a [`DiskFile`] to the reader and the writer of the snapshot format.

use std::io::{self, Write};
use std::sync::Arc;

use crate::disk::DiskFile;
use crate::snapshot::ReadAt;

/// The size of the write buffer.
const BUFFER_BYTES: usize = 256 << 10;

/// A snapshot is synced whenever it has grown by this much. A single sync at its end would hold up the
/// log's syncs for as long as the disk takes to write all of it.
const UNSYNCED_BYTES_MAX: u64 = 4 << 20;

/// Appends to a snapshot file whose first `offset` bytes were written in the same way.
pub(super) fn append(file: &dyn DiskFile, bytes: &[u8], offset: u64) -> io::Result<u64> {
    file.write_at(bytes, offset)?;
    let end = offset + bytes.len() as u64;
    if end / UNSYNCED_BYTES_MAX > offset / UNSYNCED_BYTES_MAX {
        file.sync()?;
    }
    Ok(end)
}

/// Lets a snapshot reader read from a file.
pub struct FileSource(pub Arc<dyn DiskFile>);

impl ReadAt for FileSource {
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        self.0.read_at(buffer, offset)
    }

    fn length(&self) -> io::Result<u64> {
        self.0.length()
    }
}

pub(super) struct FileSink {
    file: Arc<dyn DiskFile>,
    offset: u64,
    buffer: Vec<u8>,
}

impl FileSink {
    pub fn new(file: Arc<dyn DiskFile>) -> FileSink {
        FileSink { file, offset: 0, buffer: Vec::new() }
    }
}

impl Write for FileSink {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.buffer.extend_from_slice(bytes);
        if self.buffer.len() >= BUFFER_BYTES {
            self.flush()?;
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.offset = append(&*self.file, &self.buffer, self.offset)?;
        self.buffer.clear();
        Ok(())
    }
}
