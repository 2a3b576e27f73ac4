//! The queue of outgoing frames for one peer and channel.
//!
//! The queue accepts frames only while connected. Frames for an unreachable peer would be stale by
//! the time it returns, and the protocol resends what it needs. Bytes count against the limit until
//! they have been written.
//!
//! The caller of `push` writes a small frame directly to the stream, because waking the
//! connection's task takes longer than the write. It does so only when no bytes are queued or being
//! written, so frames stay whole and in order.

use std::collections::VecDeque;

use bytes::{Bytes, BytesMut};
use parking_lot::Mutex;
use tokio::sync::Notify;

use super::frame::{HEADER_BYTES, put_frame};
use crate::net::WriteHalf;

/// The size limit of one batch of writes, unless a single frame is larger.
const BATCH_BYTES: usize = 1024 * 1024;
/// The largest payload that the caller of `push` writes to the socket itself. Larger frames hold
/// many clients' writes. The connection's task sends those, so that the consensus loop can start
/// its own disk write sooner.
const DIRECT_WRITE_BYTES_MAX: usize = 1024;

/// An element of the outgoing queue: a whole frame, or the rest of a partly written frame.
#[derive(Debug)]
pub(super) enum Piece {
    /// A frame's payload, without the header.
    Frame(Bytes),
    /// The unwritten rest of a frame that `push` wrote only partly to the socket. It is empty if
    /// TLS has buffered the whole frame, which then needs only a flush.
    Remainder(Bytes),
}

impl Piece {
    fn size_bytes(&self) -> usize {
        match self {
            Piece::Frame(payload) => HEADER_BYTES + payload.len(),
            Piece::Remainder(bytes) => bytes.len(),
        }
    }
}

#[derive(Debug, Default)]
struct State {
    /// The write half of the connection to the peer, or `None` while disconnected.
    writer: Option<WriteHalf>,
    pieces: VecDeque<Piece>,
    /// The size in bytes of all frames that are queued or being written.
    bytes: usize,
    dropped_frames: u64,
    /// A reusable buffer for encoding a frame that `push` writes straight to the socket.
    frame_buffer: BytesMut,
}

impl State {
    /// Writes as much of a small frame as the stream accepts without waiting. Returns the part that
    /// must be queued.
    fn write_directly(&mut self, payload: Bytes) -> Option<Piece> {
        let writer = self.writer.as_ref().filter(|_| payload.len() <= DIRECT_WRITE_BYTES_MAX);
        let Some(writer) = writer else { return Some(Piece::Frame(payload)) };
        self.frame_buffer.clear();
        put_frame(&payload, &mut self.frame_buffer);
        match writer.try_send(&self.frame_buffer) {
            count if count == self.frame_buffer.len() && !writer.needs_flush() => None,
            count @ 1.. => {
                Some(Piece::Remainder(Bytes::copy_from_slice(&self.frame_buffer[count..])))
            }
            // The stream is full or broken. The connection's task handles both cases.
            0 => Some(Piece::Frame(payload)),
        }
    }
}

#[derive(Debug)]
pub(super) struct Queue {
    bytes_max: usize,
    state: Mutex<State>,
    filled: Notify,
}

impl Queue {
    pub(super) fn new(bytes_max: usize) -> Queue {
        Queue { bytes_max, state: Mutex::new(State::default()), filled: Notify::new() }
    }

    /// Writes or queues a frame without waiting. Returns false if the frame was dropped, because
    /// there is no connection or the queue is full.
    pub(super) fn push(&self, frame: Bytes) -> bool {
        let mut state = self.state.lock();
        let bytes = state.bytes + HEADER_BYTES + frame.len();
        if state.writer.is_none() || (bytes > self.bytes_max && state.bytes > 0) {
            state.dropped_frames += 1;
            return false;
        }
        let piece = match state.bytes {
            0 => state.write_directly(frame),
            _ => Some(Piece::Frame(frame)),
        };
        let Some(piece) = piece else { return true };
        state.bytes += piece.size_bytes();
        state.pieces.push_back(piece);
        let was_empty = state.pieces.len() == 1;
        drop(state);
        if was_empty {
            self.filled.notify_one();
        }
        true
    }

    /// Waits until the queue is not empty, then removes the oldest frames, up to `BATCH_BYTES`.
    /// Cancel safe.
    pub(super) async fn take(&self) -> Vec<Piece> {
        loop {
            let batch = self.take_waiting();
            if !batch.is_empty() {
                return batch;
            }
            self.filled.notified().await;
        }
    }

    /// Removes the oldest frames, up to `BATCH_BYTES`, without waiting.
    fn take_waiting(&self) -> Vec<Piece> {
        let mut state = self.state.lock();
        let mut bytes = 0;
        let count = state
            .pieces
            .iter()
            .take_while(|piece| {
                let fits = bytes == 0 || bytes + piece.size_bytes() <= BATCH_BYTES;
                bytes += piece.size_bytes();
                fits
            })
            .count();
        state.pieces.drain(..count).collect()
    }

    /// Records that `batch` has been written to the socket, so its bytes no longer count against
    /// the queue's size limit.
    pub(super) fn written(&self, batch: &[Piece]) {
        let bytes: usize = batch.iter().map(Piece::size_bytes).sum();
        let mut state = self.state.lock();
        assert!(bytes <= state.bytes, "wrote {bytes} bytes, but only {} were queued", state.bytes);
        state.bytes -= bytes;
    }

    /// Starts accepting frames for a new connection.
    pub(super) fn open(&self, writer: WriteHalf) {
        self.state.lock().writer = Some(writer);
    }

    /// Drops the stream and all unwritten frames.
    pub(super) fn close(&self) {
        let mut state = self.state.lock();
        state.writer = None;
        state.dropped_frames += state.pieces.len() as u64;
        state.pieces = VecDeque::new();
        state.bytes = 0;
    }

    pub(super) fn is_open(&self) -> bool {
        self.state.lock().writer.is_some()
    }

    pub(super) fn bytes(&self) -> usize {
        self.state.lock().bytes
    }

    pub(super) fn dropped_frames(&self) -> u64 {
        self.state.lock().dropped_frames
    }
}
