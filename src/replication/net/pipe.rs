//! A connection between two tasks of one process.
//!
//! Unlike Tokio's `duplex`, it frees a large buffer once that has been read, so an idle connection holds
//! little memory.

use std::future::poll_fn;
use std::io;
use std::os::fd::BorrowedFd;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};

use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// By default, a writer waits once it has written this many bytes, until the reader has taken them all.
const BYTES_MAX: usize = 256 << 10;
/// The largest buffer that is kept while it is empty.
const IDLE_BYTES_MAX: usize = 1 << 10;

/// One end of a connection in memory. Dropping it closes both directions.
#[derive(Debug)]
pub struct Pipe {
    incoming: Arc<Mutex<Direction>>,
    outgoing: Arc<Mutex<Direction>>,
    outgoing_bytes_max: usize,
}

#[derive(Debug, Default)]
struct Direction {
    bytes: Vec<u8>,
    /// How many of `bytes` have been read.
    taken: usize,
    is_closed: bool,
    reader: Option<Waker>,
    writer: Option<Waker>,
    socket_request: Option<SocketRequest>,
}

/// See [`Pipe::ask_for_socket`].
struct SocketRequest(Box<dyn FnOnce(BorrowedFd) -> BeforeClose + Send>);

/// What the owner of a socket that it has shown must call before it closes the socket.
pub type BeforeClose = Box<dyn FnOnce() + Send>;

impl std::fmt::Debug for SocketRequest {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("SocketRequest")
    }
}

impl Pipe {
    /// Returns the two ends of a new connection.
    pub fn pair() -> (Pipe, Pipe) {
        let (one, other): (Arc<Mutex<Direction>>, Arc<Mutex<Direction>>) = Default::default();
        (
            Pipe { incoming: one.clone(), outgoing: other.clone(), outgoing_bytes_max: BYTES_MAX },
            Pipe { incoming: other, outgoing: one, outgoing_bytes_max: BYTES_MAX },
        )
    }

    /// Sets how much this end can write before it waits for the reader.
    pub fn with_write_buffer(mut self, bytes: usize) -> Pipe {
        self.outgoing_bytes_max = bytes;
        self
    }

    /// Wakes the other end, so that it calls `take` with the socket whose bytes it relays.
    pub fn ask_for_socket(&self, take: impl FnOnce(BorrowedFd) -> BeforeClose + Send + 'static) {
        let mut direction = self.outgoing.lock();
        direction.socket_request = Some(SocketRequest(Box::new(take)));
        direction.reader.take().into_iter().for_each(Waker::wake);
    }

    /// Answers [`Pipe::ask_for_socket`], if the other end has called that.
    pub fn show_socket(&self, socket: BorrowedFd) -> Option<BeforeClose> {
        let request = self.incoming.lock().socket_request.take();
        request.map(|request| (request.0)(socket))
    }

    /// Waits until the other end has closed its sending side, without consuming input. Cancel safe.
    pub async fn closed(&self) {
        poll_fn(|context| {
            let mut direction = self.incoming.lock();
            direction.reader = Some(context.waker().clone());
            if direction.is_closed { Poll::Ready(()) } else { Poll::Pending }
        })
        .await;
    }
}

impl Direction {
    fn close(&mut self) {
        self.is_closed = true;
        self.reader.take().into_iter().chain(self.writer.take()).for_each(Waker::wake);
    }
}

impl AsyncRead for Pipe {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        into: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let Direction { bytes, taken, is_closed, reader, writer, .. } = &mut *self.incoming.lock();
        if bytes.is_empty() && !*is_closed {
            if !reader.as_ref().is_some_and(|known| known.will_wake(context.waker())) {
                *reader = Some(context.waker().clone());
            }
            return Poll::Pending;
        }
        let end = bytes.len().min(*taken + into.remaining());
        into.put_slice(&bytes[*taken..end]);
        *taken = end;
        if end == bytes.len() {
            *taken = 0;
            bytes.clear();
            if bytes.capacity() > IDLE_BYTES_MAX {
                *bytes = Vec::new();
            }
            writer.take().into_iter().for_each(Waker::wake);
        }
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Pipe {
    fn poll_write(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let mut direction = self.outgoing.lock();
        if direction.is_closed {
            return Poll::Ready(Err(io::ErrorKind::BrokenPipe.into()));
        }
        let room = self.outgoing_bytes_max.saturating_sub(direction.bytes.len());
        if room == 0 {
            direction.writer = Some(context.waker().clone());
            return Poll::Pending;
        }
        let count = bytes.len().min(room);
        direction.bytes.extend_from_slice(&bytes[..count]);
        direction.reader.take().into_iter().for_each(Waker::wake);
        Poll::Ready(Ok(count))
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.outgoing.lock().close();
        Poll::Ready(Ok(()))
    }
}

impl Drop for Pipe {
    fn drop(&mut self) {
        self.outgoing.lock().close();
        self.incoming.lock().close();
    }
}
