//! Adapts a [`DiskFile`] to the reader and the writer of the snapshot format.

use std::io::{self, Write};
use std::sync::Arc;

use crate::disk::DiskFile;
use crate::snapshot::ReadAt;

/// The size of the write buffer.
const BUFFER_BYTES: usize = 256 << 10;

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
        self.file.write_at(&self.buffer, self.offset)?;
        self.offset += self.buffer.len() as u64;
        self.buffer.clear();
        Ok(())
    }
}
