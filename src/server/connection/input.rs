//! What has come from a client and was not handled: bytes, and the requests that were in them.

use std::collections::VecDeque;
use std::future::poll_fn;
use std::io;
use std::sync::Arc;

use bytes::BytesMut;
use resp::{DecodeError, Request, RequestDecoder, RequestLimits};
use tokio::io::AsyncReadExt;

use super::announced::{Announced, AnnouncedBytes};
use super::thread_buffers;
use super::wrong_protocol::Stranger;
use crate::net::Stream;

/// The least to read at once: as a rule into the thread's buffer, and into the connection's own for the
/// rest of what has begun.
const READ_BYTES_MIN: usize = thread_buffers::SHARED_READ_BYTES;
/// The largest buffer that is made ahead for an argument that has been announced.
const ANNOUNCED_BYTES_MAX: usize = 2 * 1024 * 1024;
/// The same when all connections together have made much: this much, then as much as has come.
const ANNOUNCED_BYTES_MIN: usize = 64 * 1024;
/// The most room for reading, unless it is known how much comes.
const READ_BYTES_MAX: usize = 256 * 1024;
/// While requests wait, the buffer takes this much more. The rest is queued in chunks, since a buffer that
/// requests point into is copied whenever it grows.
pub(super) const READ_AHEAD_BYTES: usize = 64 * 1024;
/// The most requests of one turn.
const TURN_REQUESTS: usize = 1024;
/// The bytes of arguments after which a turn takes no further request.
const TURN_BYTES: usize = 1024 * 1024;

/// Why nothing more can be decoded.
#[derive(Clone, Copy)]
pub(super) enum Undecodable {
    Malformed(DecodeError),
    /// Its lines must not be taken for commands.
    Stranger(Stranger),
}

pub(super) struct Intake {
    decoder: RequestDecoder,
    /// Received, not decoded.
    pub buffer: BytesMut,
    /// Received after what is in `buffer`, oldest first.
    queued: VecDeque<BytesMut>,
    queued_bytes: usize,
    /// Decoded, not handled.
    pub requests: VecDeque<Request>,
    /// How much to ask for in the next read.
    read_bytes: usize,
    /// The buffer has room for an argument that was announced.
    has_announced: bool,
    /// Nothing has come since.
    announced: Option<Announced>,
    /// The client has been silent within a request: no buffer is kept for what it may say.
    rests: bool,
    /// What the requests of this turn took in the buffer.
    pub decoded_bytes: usize,
    /// Nothing of what came was looked at yet.
    fresh: bool,
    pub undecodable: Option<Undecodable>,
}

impl Intake {
    /// Of a client that has said nothing yet.
    pub fn new(limits: RequestLimits) -> Intake {
        Intake {
            decoder: RequestDecoder::new(limits),
            buffer: BytesMut::new(),
            queued: VecDeque::new(),
            queued_bytes: 0,
            requests: VecDeque::new(),
            read_bytes: READ_BYTES_MIN,
            has_announced: false,
            announced: None,
            rests: false,
            decoded_bytes: 0,
            fresh: true,
            undecodable: None,
        }
    }

    /// Moves whole requests from the buffer to the queue, as many as one turn takes.
    pub fn decode(&mut self) {
        if self.buffer.len() >= 2
            && std::mem::take(&mut self.fresh)
            && let Some(stranger) = Stranger::by_bytes(&self.buffer)
        {
            self.undecodable = Some(Undecodable::Stranger(stranger));
            return;
        }
        let mut bytes = 0;
        let before = self.undecoded_bytes();
        while self.undecodable.is_none()
            && self.requests.len() < TURN_REQUESTS
            && bytes < TURN_BYTES
        {
            match self.decoder.decode(&mut self.buffer) {
                Ok(Some(request)) => match Stranger::by_request(&request) {
                    Some(stranger) => self.undecodable = Some(Undecodable::Stranger(stranger)),
                    None => {
                        bytes += request.byte_count();
                        self.requests.push_back(request);
                    }
                },
                Ok(None) => {
                    let Some(chunk) = self.queued.pop_front() else { break };
                    self.queued_bytes -= chunk.len();
                    self.buffer.extend_from_slice(&chunk);
                }
                Err(error) => self.undecodable = Some(Undecodable::Malformed(error)),
            }
        }
        self.decoded_bytes += before - self.undecoded_bytes();
        if self.buffer.is_empty() && !self.keeps_room() {
            // The requests have it, and it goes with them.
            self.buffer = BytesMut::new();
        }
    }

    /// Returns how many bytes were received and not decoded.
    pub fn undecoded_bytes(&self) -> usize {
        self.buffer.len() + self.queued_bytes
    }

    /// More comes at once than the shared room takes, or is announced.
    fn keeps_room(&self) -> bool {
        self.has_announced || self.read_bytes > READ_BYTES_MIN
    }

    /// Makes the buffer for what is to come next, if it is to have one of its own.
    pub fn make_room(&mut self, all: &Arc<AnnouncedBytes>) {
        if self.buffer.is_empty() {
            (self.read_bytes, self.has_announced) = (READ_BYTES_MIN, false);
            self.buffer = BytesMut::new();
        }
        if self.reads_shared() {
            return;
        }
        // An argument that was announced is not copied from one buffer to the next as it grows.
        let missing_bytes = self.decoder.missing_bytes(&self.buffer);
        let mut announced_bytes = missing_bytes.min(ANNOUNCED_BYTES_MAX);
        if announced_bytes > self.read_bytes && self.announced.is_none() {
            self.announced = Announced::reserve(all, announced_bytes);
        }
        if self.announced.is_none() {
            let least = ANNOUNCED_BYTES_MIN.max(self.buffer.len());
            announced_bytes = announced_bytes.min(least);
        }
        self.has_announced |= announced_bytes > self.read_bytes;
        self.buffer.reserve(self.read_bytes.max(announced_bytes));
    }

    /// What comes next goes through the buffer that the connections of a thread share.
    fn reads_shared(&self) -> bool {
        self.buffer.is_empty() || self.rests
    }

    /// Waits for bytes and appends them to the buffer; returns how many. Cancel safe.
    pub async fn read(&mut self, stream: &mut Stream) -> io::Result<usize> {
        match self.reads_shared() {
            true => {
                poll_fn(|context| thread_buffers::read(stream, &mut self.buffer, context)).await
            }
            false => {
                self.buffer.reserve(self.read_bytes);
                stream.read_buf(&mut self.buffer).await
            }
        }
    }

    /// The same while earlier requests wait: it may be called any number of times without decoding. Cancel safe.
    pub async fn read_ahead(&mut self, stream: &mut Stream) -> io::Result<usize> {
        if self.queued.is_empty() && self.buffer.len() < READ_AHEAD_BYTES {
            return self.read(stream).await;
        }
        let last = self.queued.back();
        if last.is_none_or(|chunk| chunk.capacity() - chunk.len() < READ_BYTES_MIN) {
            self.queued.push_back(BytesMut::with_capacity(READ_BYTES_MAX));
        }
        let count = stream.read_buf(self.queued.back_mut().expect("there is a chunk")).await?;
        self.queued_bytes += count;
        Ok(count)
    }

    /// So much has come. Nothing: there will be no more.
    pub fn took(&mut self, count: usize) {
        (self.announced, self.rests) = (None, false);
        if count >= self.read_bytes {
            // There is more: ask for more next time.
            self.read_bytes = (self.read_bytes * 4).min(READ_BYTES_MAX);
        }
    }

    /// No more is kept than what has come.
    pub fn rest(&mut self) {
        self.buffer = BytesMut::from(&self.buffer[..]);
        (self.announced, self.rests) = (None, true);
        (self.read_bytes, self.has_announced) = (READ_BYTES_MIN, false);
    }

    /// All requests of a turn were handled.
    pub fn end_turn(&mut self) {
        self.requests.shrink_to(16);
        // The next one lies where this one's first was, which the processor has at hand.
        self.requests.clear();
        self.decoded_bytes = 0;
    }
}
