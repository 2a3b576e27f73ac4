//! A queue of bytes on disk, between the thread that receives them and the one that applies them.
//!
//! The source disconnects a replica that reads slowly, so receiving never waits for the cluster.
//! The files are unlinked at once. They disappear when they have been read, or with the process.

use std::collections::VecDeque;
use std::fs::File;
use std::io::{self, BufRead, Read};
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{SystemTime, UNIX_EPOCH};

use parking_lot::{Condvar, Mutex};

use crate::import::scratch::temporary_name;

/// The size of each file. It is large enough that a terabyte needs only a few thousand open files.
const SEGMENT_BYTES: u64 = 256 << 20;
const READ_BYTES: usize = 64 << 10;
/// The precision with which the time of arrival is recorded.
const ARRIVAL_STEP_MS: u64 = 100;

#[derive(Default)]
struct State {
    /// The files that have not been read completely, oldest first.
    segments: VecDeque<Arc<File>>,
    written: u64,
    /// Pairs of a position and the Unix time at which the bytes from that position on arrived.
    arrivals: VecDeque<(u64, u64)>,
    is_closed: bool,
    is_complete: bool,
}

#[derive(Default)]
struct Shared {
    state: Mutex<State>,
    changed: Condvar,
}

/// Appends to a spool. Dropping it ends the spool.
pub(super) struct SpoolWriter {
    shared: Arc<Shared>,
    dir: PathBuf,
    segment: Arc<File>,
    written: u64,
}

/// Reads a spool. A read blocks until bytes arrive or the writer is dropped.
pub(super) struct SpoolReader {
    shared: Arc<Shared>,
    buffer: Vec<u8>,
    /// How much of `buffer` has been consumed.
    start: usize,
    /// The position of the end of `buffer` in the spool.
    fetched: u64,
    /// Whether the files are kept for another reader.
    is_preview: bool,
}

/// Creates an empty spool with its files in `dir`.
pub(super) fn spool(dir: &Path) -> io::Result<(SpoolWriter, SpoolReader)> {
    let (shared, segment) = (Arc::<Shared>::default(), create_segment(dir)?);
    shared.state.lock().segments.push_back(segment.clone());
    let reader = SpoolReader::new(shared.clone(), false);
    Ok((SpoolWriter { shared, dir: dir.to_owned(), segment, written: 0 }, reader))
}

fn create_segment(dir: &Path) -> io::Result<Arc<File>> {
    let path = dir.join(temporary_name());
    let file = File::options().read(true).write(true).create_new(true).mode(0o600).open(&path)?;
    std::fs::remove_file(path)?;
    Ok(Arc::new(file))
}

/// Returns the Unix time in milliseconds.
pub(super) fn now_ms() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |time| time.as_millis() as u64)
}

impl SpoolWriter {
    pub fn append(&mut self, mut bytes: &[u8]) -> io::Result<()> {
        while !bytes.is_empty() {
            let at = self.written % SEGMENT_BYTES;
            let (part, rest) = bytes.split_at(bytes.len().min((SEGMENT_BYTES - at) as usize));
            self.segment.write_all_at(part, at)?;
            let is_full = at + part.len() as u64 == SEGMENT_BYTES;
            let next = is_full.then(|| create_segment(&self.dir)).transpose()?;
            let (mut state, now_ms) = (self.shared.state.lock(), now_ms());
            if state.arrivals.back().is_none_or(|(_, ms)| now_ms.abs_diff(*ms) >= ARRIVAL_STEP_MS) {
                state.arrivals.push_back((self.written, now_ms));
            }
            if let Some(next) = next {
                state.segments.push_back(next.clone());
                self.segment = next;
            }
            self.written += part.len() as u64;
            state.written = self.written;
            self.shared.changed.notify_one();
            bytes = rest;
        }
        Ok(())
    }

    /// Ends the spool, and records that nothing is missing.
    pub fn complete(self) {
        self.shared.state.lock().is_complete = true;
    }
}

impl Drop for SpoolWriter {
    fn drop(&mut self) {
        self.shared.state.lock().is_closed = true;
        self.shared.changed.notify_one();
    }
}

impl SpoolReader {
    fn new(shared: Arc<Shared>, is_preview: bool) -> SpoolReader {
        SpoolReader { shared, buffer: Vec::new(), start: 0, fetched: 0, is_preview }
    }

    /// Returns a second reader, which leaves the bytes in the spool. This reader must not be used
    /// until that one is dropped.
    pub fn preview(&self) -> SpoolReader {
        assert_eq!(self.fetched, 0, "the start of the spool may be gone");
        SpoolReader::new(self.shared.clone(), true)
    }

    /// Returns the number of bytes consumed.
    pub fn position(&self) -> u64 {
        self.fetched - (self.buffer.len() - self.start) as u64
    }

    /// Returns the number of bytes that can be read without waiting.
    pub fn available(&self) -> u64 {
        self.shared.state.lock().written - self.position()
    }

    /// Returns whether the writer was dropped without [`SpoolWriter::complete`].
    pub fn is_broken(&self) -> bool {
        let state = self.shared.state.lock();
        state.is_closed && !state.is_complete
    }

    /// Returns the Unix time at which the last consumed byte arrived.
    pub fn arrival_ms(&self) -> u64 {
        let arrivals = &mut self.shared.state.lock().arrivals;
        while arrivals.get(1).is_some_and(|(from, _)| *from < self.position()) {
            arrivals.pop_front();
        }
        arrivals.front().map_or_else(now_ms, |(_, ms)| *ms)
    }

    fn fetch(&mut self) -> io::Result<()> {
        let mut state = self.shared.state.lock();
        while state.written == self.fetched && !state.is_closed {
            self.shared.changed.wait(&mut state);
        }
        let at = self.fetched % SEGMENT_BYTES;
        let length = (state.written - self.fetched).min(SEGMENT_BYTES - at).min(READ_BYTES as u64);
        let number = if self.is_preview { self.fetched / SEGMENT_BYTES } else { 0 };
        let segment = state.segments[number as usize].clone();
        if at + length == SEGMENT_BYTES && !self.is_preview {
            state.segments.pop_front();
        }
        drop(state);
        self.buffer.resize(length as usize, 0);
        (self.start, self.fetched) = (0, self.fetched + length);
        segment.read_exact_at(&mut self.buffer, at)
    }
}

impl BufRead for SpoolReader {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        if self.start == self.buffer.len() {
            self.fetch()?;
        }
        Ok(&self.buffer[self.start..])
    }

    fn consume(&mut self, length: usize) {
        self.start += length;
    }
}

impl Read for SpoolReader {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        let length = self.fill_buf()?.read(into)?;
        self.consume(length);
        Ok(length)
    }
}
