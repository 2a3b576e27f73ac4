//! Frames that wait to be written to one node on one channel.
//!
//! Open only while connected: what would wait for a dead node is stale by the time it is back, and
//! the protocol sends again what matters. Bytes count until they are written, not until they are
//! taken.
//!
//! A small frame for which nothing is in the way is written by who brings it: to have the connection's
//! task do it takes longer than the write. Invariant: that happens only while no bytes count, so the
//! task is not writing, and frames stay whole and in order.

use std::collections::VecDeque;

use bytes::{Bytes, BytesMut};
use parking_lot::Mutex;
use tokio::sync::Notify;

use super::frame::{HEADER_BYTES, put_frame};
use crate::net::WriteHalf;

/// How much is taken, and written, at once.
const BATCH_BYTES: usize = 1024 * 1024;
/// Larger frames are left to the connection's task: they are entries of many clients, which the driver
/// first hands to its own disk.
const AT_ONCE_BYTES_MAX: usize = 1024;

/// What waits to be written.
#[derive(Debug)]
pub(super) enum Piece {
    /// A frame, without its header.
    Frame(Bytes),
    /// What the socket did not take of a frame that was written at once.
    Rest(Bytes),
}

impl Piece {
    fn size_bytes(&self) -> usize {
        match self {
            Piece::Frame(payload) => HEADER_BYTES + payload.len(),
            Piece::Rest(bytes) => bytes.len(),
        }
    }
}

#[derive(Debug, Default)]
struct State {
    /// While connected.
    line: Option<WriteHalf>,
    pieces: VecDeque<Piece>,
    /// Of waiting and taken pieces.
    bytes: usize,
    dropped_frames: u64,
    /// Where a frame gets its header.
    room: BytesMut,
}

impl State {
    /// Writes what the socket takes of a frame at this moment. Returns what is left to do.
    fn write_at_once(&mut self, payload: Bytes) -> Option<Piece> {
        let line = self.line.as_ref().filter(|_| payload.len() <= AT_ONCE_BYTES_MAX);
        let Some(line) = line else { return Some(Piece::Frame(payload)) };
        self.room.clear();
        put_frame(&payload, &mut self.room);
        match line.try_send(&self.room) {
            count if count == self.room.len() => None,
            count @ 1.. => Some(Piece::Rest(Bytes::copy_from_slice(&self.room[count..]))),
            // It takes nothing now, or never will again: the task finds out.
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

    /// False: dropped, because there is no connection or no room. Never waits.
    pub(super) fn push(&self, frame: Bytes) -> bool {
        let mut state = self.state.lock();
        let bytes = state.bytes + HEADER_BYTES + frame.len();
        if state.line.is_none() || (bytes > self.bytes_max && state.bytes > 0) {
            state.dropped_frames += 1;
            return false;
        }
        let piece = match state.bytes {
            0 => state.write_at_once(frame),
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

    /// Waits for pieces and takes those that were put first. Cancel safe.
    pub(super) async fn take(&self) -> Vec<Piece> {
        loop {
            let batch = self.take_waiting();
            if !batch.is_empty() {
                return batch;
            }
            self.filled.notified().await;
        }
    }

    /// What waits right now, up to a batch.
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

    /// The taken pieces are written.
    pub(super) fn written(&self, batch: &[Piece]) {
        let bytes: usize = batch.iter().map(Piece::size_bytes).sum();
        let mut state = self.state.lock();
        assert!(bytes <= state.bytes, "wrote {bytes} bytes of {} in the queue", state.bytes);
        state.bytes -= bytes;
    }

    /// A connection is there.
    pub(super) fn open(&self, line: WriteHalf) {
        self.state.lock().line = Some(line);
    }

    /// The connection is lost, and with it everything that waited or was being written.
    pub(super) fn close(&self) {
        let mut state = self.state.lock();
        state.line = None;
        state.dropped_frames += state.pieces.len() as u64;
        state.pieces = VecDeque::new();
        state.bytes = 0;
    }

    pub(super) fn is_open(&self) -> bool {
        self.state.lock().line.is_some()
    }

    pub(super) fn bytes(&self) -> usize {
        self.state.lock().bytes
    }

    pub(super) fn dropped_frames(&self) -> u64 {
        self.state.lock().dropped_frames
    }
}
