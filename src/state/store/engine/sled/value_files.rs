//! The append-only files that hold sled's large values and blocks.
//!
//! A file is named by its number and consists of records: row length u32, value length u32, row,
//! value. The integers are little-endian. A record has no checksum of its own, because its value
//! begins with a checksum that also covers the row.

use std::collections::HashMap;
use std::fs::{self, File};
use std::io::{self, BufReader, Read};
use std::os::unix::fs::FileExt;
use std::path::PathBuf;
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::RwLock;

use super::appender::Appender;
use crate::store::rows::StoreError;

const HEADER_BYTES: usize = 8;
/// The most files of one directory that are kept open for reading.
const OPEN_FILES_MAX: usize = 80;

/// Where a value is stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Pointer {
    pub file: u64,
    /// The offset of the value, not of its record.
    pub offset: u32,
    pub length: u32,
}

impl Pointer {
    /// Returns the form that is stored in sled: a check u32, the file u64, the offset u32 and the
    /// length u32. The check is the complement of the checksum that a value would begin with, so a
    /// pointer and a valid value cannot be mistaken for each other.
    pub fn encode(self, row: &[u8]) -> [u8; 20] {
        let mut bytes = [0; 20];
        bytes[4..12].copy_from_slice(&self.file.to_le_bytes());
        bytes[12..16].copy_from_slice(&self.offset.to_le_bytes());
        bytes[16..].copy_from_slice(&self.length.to_le_bytes());
        let check = !crc32c::crc32c_append(crc32c::crc32c(row), &bytes[4..]);
        bytes[..4].copy_from_slice(&check.to_le_bytes());
        bytes
    }

    /// Returns the pointer that sled stores for `row`, or `None` if `stored` is the value itself.
    pub fn decode(row: &[u8], stored: &[u8]) -> Option<Pointer> {
        let bytes: &[u8; 20] = stored.try_into().ok()?;
        let pointer = Pointer {
            file: u64::from_le_bytes(*bytes[4..].first_chunk()?),
            offset: u32::from_le_bytes(*bytes[12..].first_chunk()?),
            length: u32::from_le_bytes(*bytes[16..].first_chunk()?),
        };
        (pointer.encode(row) == *bytes).then_some(pointer)
    }

    /// Returns the size of the whole record.
    pub fn record_bytes(self, row: &[u8]) -> u64 {
        (HEADER_BYTES + row.len()) as u64 + u64::from(self.length)
    }
}

/// Records that will be appended to one file with a single write.
pub(super) struct Records {
    file: u64,
    start: u64,
    bytes: Vec<u8>,
}

impl Records {
    /// Starts the records that will be written at the offset `start`.
    pub fn new(file: u64, start: u64) -> Records {
        Records { file, start, bytes: Vec::new() }
    }

    pub fn push(&mut self, row: &[u8], value: &[u8]) -> io::Result<Pointer> {
        let narrow = |number: u64| u32::try_from(number).map_err(io::Error::other);
        let offset = narrow(self.start + (self.bytes.len() + HEADER_BYTES + row.len()) as u64)?;
        let length = narrow(value.len() as u64)?;
        self.bytes.extend_from_slice(&narrow(row.len() as u64)?.to_le_bytes());
        self.bytes.extend_from_slice(&length.to_le_bytes());
        self.bytes.extend_from_slice(row);
        self.bytes.extend_from_slice(value);
        Ok(Pointer { file: self.file, offset, length })
    }

    pub fn bytes(&self) -> u64 {
        self.bytes.len() as u64
    }

    pub fn write(&self, file: &mut Appender) -> Result<(), StoreError> {
        file.write(&self.bytes, self.start)
    }
}

/// Lists the records of one file in order, without reading their values.
pub(super) struct RecordScan {
    pub file: u64,
    reader: BufReader<File>,
    offset: u64,
    file_bytes: u64,
}

impl RecordScan {
    /// Returns the next record's row and pointer. The end of the file is an error.
    pub fn next(&mut self) -> io::Result<(Vec<u8>, Pointer)> {
        let mut length = || {
            let mut bytes = [0; 4];
            self.reader.read_exact(&mut bytes).map(|()| u32::from_le_bytes(bytes))
        };
        let (row_bytes, length) = (length()?, length()?);
        let offset = self.offset + HEADER_BYTES as u64 + u64::from(row_bytes);
        self.offset = offset + u64::from(length);
        // Check the lengths before allocating, because they may be damaged.
        let offset = u32::try_from(offset).ok().filter(|_| self.offset <= self.file_bytes);
        let offset = offset.ok_or(io::ErrorKind::UnexpectedEof)?;
        let mut row = vec![0; row_bytes as usize];
        self.reader.read_exact(&mut row)?;
        self.reader.seek_relative(length.into())?;
        Ok((row, Pointer { file: self.file, offset, length }))
    }
}

/// The directory of value files.
pub(super) struct ValueFiles {
    directory: PathBuf,
    open: RwLock<HashMap<u64, Arc<File>>>,
}

impl ValueFiles {
    pub fn open(directory: PathBuf) -> io::Result<ValueFiles> {
        fs::create_dir_all(&directory)?;
        Ok(ValueFiles { directory, open: RwLock::default() })
    }

    pub fn path(&self, file: u64) -> PathBuf {
        self.directory.join(file.to_string())
    }

    /// Returns the number and the size of each file.
    pub fn list(&self) -> io::Result<Vec<(u64, u64)>> {
        let mut files = Vec::new();
        for entry in fs::read_dir(&self.directory)? {
            let entry = entry?;
            if let Some(file) = entry.file_name().to_str().and_then(|name| name.parse().ok()) {
                files.push((file, entry.metadata()?.len()));
            }
        }
        Ok(files)
    }

    pub fn create(&self, file: u64) -> io::Result<File> {
        File::create(self.path(file))
    }

    pub fn scan(&self, file: u64) -> io::Result<RecordScan> {
        let opened = File::open(self.path(file))?;
        let file_bytes = opened.metadata()?.len();
        Ok(RecordScan { file, reader: BufReader::new(opened), offset: 0, file_bytes })
    }

    /// Reads a value. The error is [`io::ErrorKind::NotFound`] if its file has been removed.
    pub fn read(&self, pointer: Pointer) -> io::Result<Bytes> {
        let file = self.descriptor(pointer.file)?;
        let mut value = vec![0; pointer.length as usize];
        file.read_exact_at(&mut value, pointer.offset.into())?;
        Ok(value.into())
    }

    fn descriptor(&self, file: u64) -> io::Result<Arc<File>> {
        if let Some(opened) = self.open.read().get(&file) {
            return Ok(opened.clone());
        }
        // The file is opened under the lock, so that `remove` cannot miss the descriptor.
        let mut open = self.open.write();
        // The error keeps its number, which tells a lack of descriptors from a lost file.
        let opened = Arc::new(File::open(self.path(file))?);
        if let Some(evicted) = open.keys().next().copied().filter(|_| open.len() >= OPEN_FILES_MAX)
        {
            open.remove(&evicted);
        }
        open.insert(file, opened.clone());
        Ok(opened)
    }

    pub fn remove(&self, file: u64) -> io::Result<()> {
        fs::remove_file(self.path(file))?;
        // The last close frees the file's blocks, which is slow, so it happens outside the lock.
        let descriptor = self.open.write().remove(&file);
        drop(descriptor);
        Ok(())
    }
}
