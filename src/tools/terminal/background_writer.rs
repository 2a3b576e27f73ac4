//! A non-blocking line writer for a file, pipe or terminal that may be full, closed or stalled.
//!
//! Callers only queue lines, and a dedicated thread writes them. Failed writes are retried. When
//! the queue is full, further lines are dropped, and a marker line reports how many.

use std::collections::VecDeque;
use std::fs::File;
use std::io::{self, ErrorKind, Write};
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::{Condvar, Mutex, MutexGuard};

/// The maximum number of queued bytes, which is enough for about 40,000 log lines.
const WAITING_BYTES_MAX: usize = 4 << 20;
/// The delay before a failed write is retried. A newly queued line triggers the retry earlier.
const RETRY_AFTER: Duration = Duration::from_millis(250);

/// A queue of lines and the thread that writes them. Clones share both.
#[derive(Clone)]
pub struct BackgroundWriter(Arc<Shared>);

/// Counts of lines that have not reached the output.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Unwritten {
    /// Lines that are still queued.
    pub waiting: u64,
    /// Lines that were discarded.
    pub dropped: u64,
}

struct Shared {
    state: Mutex<State>,
    /// Wakes the writer thread.
    work: Condvar,
    /// Wakes callers of `finish` when the queue is empty.
    idle: Condvar,
}

#[derive(Default)]
struct State {
    queue: VecDeque<Item>,
    /// The size of the queued lines and of the line being written.
    waiting_bytes: usize,
    waiting_lines: u64,
    dropped: u64,
    is_writing: bool,
    /// The process is about to exit, so a failed write is dropped instead of retried.
    is_finishing: bool,
}

enum Item {
    Line(Vec<u8>),
    /// Stands in for consecutive log lines that were dropped, and holds their number.
    Gap(u64),
}

impl BackgroundWriter {
    /// Starts the writer thread. `gap` formats the notice that reports how many lines were dropped.
    pub fn start(output: File, gap: fn(u64) -> String) -> io::Result<BackgroundWriter> {
        BackgroundWriter::start_boxed(Box::new(output), gap)
    }

    /// Like [`BackgroundWriter::start`], for any unbuffered output.
    pub fn start_boxed(
        output: Box<dyn Write + Send>,
        gap: fn(u64) -> String,
    ) -> io::Result<BackgroundWriter> {
        let shared = Arc::new(Shared {
            state: Mutex::default(),
            work: Condvar::new(),
            idle: Condvar::new(),
        });
        let for_thread = shared.clone();
        std::thread::Builder::new()
            .name("output".into())
            .spawn(move || for_thread.run(output, gap))?;
        Ok(BackgroundWriter(shared))
    }

    /// Queues one line, including its line break. Drops it if the queue is full.
    pub fn push(&self, line: Vec<u8>) {
        let mut state = self.0.state.lock();
        // An empty queue accepts a line of any length.
        if state.waiting_bytes > 0 && state.waiting_bytes + line.len() > WAITING_BYTES_MAX {
            state.dropped += 1;
            match state.queue.back_mut() {
                Some(Item::Gap(lines)) => *lines += 1,
                _ => state.queue.push_back(Item::Gap(1)),
            }
            return;
        }
        state.waiting_bytes += line.len();
        state.waiting_lines += 1;
        state.queue.push_back(Item::Line(line));
        drop(state);
        self.0.work.notify_one();
    }

    /// Waits until every line is written or has failed, for at most `within`. Call it before the
    /// process exits.
    pub fn finish(&self, within: Duration) {
        let deadline = Instant::now() + within;
        let mut state = self.0.state.lock();
        state.is_finishing = true;
        self.0.work.notify_one();
        while state.is_writing || !state.queue.is_empty() {
            if self.0.idle.wait_until(&mut state, deadline).timed_out() {
                break;
            }
        }
        state.is_finishing = false;
    }

    /// Returns the counts of queued and dropped lines.
    pub fn unwritten(&self) -> Unwritten {
        let state = self.0.state.lock();
        Unwritten { waiting: state.waiting_lines, dropped: state.dropped }
    }
}

/// Each call of `write` is treated as one line.
impl Write for BackgroundWriter {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        self.push(line.to_vec());
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Shared {
    fn run(&self, mut output: Box<dyn Write + Send>, gap: fn(u64) -> String) {
        let mut state = self.state.lock();
        loop {
            let Some(item) = state.queue.pop_front() else {
                state.is_writing = false;
                self.idle.notify_all();
                self.work.wait(&mut state);
                continue;
            };
            state.is_writing = true;
            match item {
                Item::Line(line) => {
                    let written = self.write(&mut state, &mut output, &line);
                    state.dropped += u64::from(!written);
                    state.waiting_lines -= 1;
                    state.waiting_bytes -= line.len();
                }
                Item::Gap(lines) => {
                    self.write(&mut state, &mut output, gap(lines).as_bytes());
                }
            }
        }
    }

    /// Writes a line, retrying after errors, and returns whether all of it was written. A retry
    /// continues where the error occurred, so a temporarily full disk leaves no partial lines.
    fn write(&self, state: &mut MutexGuard<State>, output: &mut dyn Write, line: &[u8]) -> bool {
        let mut left = line;
        while !left.is_empty() {
            match MutexGuard::unlocked(state, || output.write(left)) {
                Ok(count) if count > 0 => left = &left[count..],
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                _ if state.is_finishing => return false,
                _ => {
                    self.work.wait_for(state, RETRY_AFTER);
                }
            }
        }
        true
    }
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead, BufReader};
    use std::os::fd::OwnedFd;

    use super::*;

    const SOON: Duration = Duration::from_secs(30);

    fn gap(lines: u64) -> String {
        format!("{lines} dropped\n")
    }

    fn piped() -> (io::PipeReader, BackgroundWriter) {
        let (reader, writer) = io::pipe().expect("a pipe");
        let writer = File::from(OwnedFd::from(writer));
        (reader, BackgroundWriter::start(writer, gap).expect("the writer starts"))
    }

    /// Returns a line longer than a pipe's buffer, so that it is written in parts.
    fn line(number: usize) -> Vec<u8> {
        format!("{number} {}\n", "x".repeat(100_000)).into_bytes()
    }

    #[test]
    fn a_stalled_reader_drops_lines_without_blocking() {
        let (reader, writer) = piped();
        for number in 0..100 {
            writer.push(line(number));
        }
        let Unwritten { waiting, dropped } = writer.unwritten();
        assert_eq!(waiting + dropped, 100);
        assert!(waiting * 100_000 <= WAITING_BYTES_MAX as u64 && dropped > 0);
        let mut lines = BufReader::new(reader).lines().map(|line| line.expect("the line is text"));
        for number in 0..waiting {
            let line = lines.next().expect("a queued line arrives");
            assert!(line.starts_with(&format!("{number} ")) && line.ends_with('x'));
        }
        assert_eq!(lines.next(), Some(format!("{dropped} dropped")));
        writer.push(b"later\n".to_vec());
        assert_eq!(lines.next().as_deref(), Some("later"));
        writer.finish(SOON);
        assert_eq!(writer.unwritten(), Unwritten { waiting: 0, dropped });
    }

    #[test]
    fn finish_waits_only_for_lines_that_can_be_written() {
        let (reader, writer) = piped();
        writer.push(b"the last\n".to_vec());
        writer.finish(SOON);
        let mut received = String::new();
        BufReader::new(&reader).read_line(&mut received).expect("the line was written");
        assert_eq!(received, "the last\n");
        writer.push(line(1));
        writer.finish(Duration::from_millis(10));
        assert_eq!(writer.unwritten().waiting, 1, "the pipe is not read");
        drop(reader);
        writer.finish(SOON);
        assert_eq!(writer.unwritten(), Unwritten { waiting: 0, dropped: 1 });
    }

    #[test]
    fn a_full_disk_keeps_lines_waiting() {
        let full = File::options().write(true).open("/dev/full").expect("/dev/full exists");
        let writer = BackgroundWriter::start(full, gap).expect("the writer starts");
        writer.push(b"a line\n".to_vec());
        assert_eq!(writer.unwritten(), Unwritten { waiting: 1, dropped: 0 });
        writer.finish(SOON);
        assert_eq!(writer.unwritten(), Unwritten { waiting: 0, dropped: 1 });
    }
}
