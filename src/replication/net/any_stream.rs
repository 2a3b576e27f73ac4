//! A connection that is either a socket or a pipe in memory.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt, ReadBuf};

use super::{Pipe, Stream};

/// The connection of a node's client. The node's own proxy is the only client without a socket.
#[derive(Debug)]
pub enum AnyStream {
    /// A connection to another process.
    Socket(Stream),
    /// A connection within this process.
    Memory(Pipe),
}

impl AnyStream {
    /// Returns whether the connection is secured by TLS.
    pub fn is_tls(&self) -> bool {
        matches!(self, AnyStream::Socket(stream) if stream.is_tls())
    }

    /// Writes all of `bytes` and flushes them.
    pub async fn send(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.write_all(bytes).await?;
        self.flush().await
    }

    /// Waits until the other side has closed its sending side, without consuming input. Cancel safe.
    pub async fn closed(&self) {
        match self {
            AnyStream::Socket(stream) => stream.closed().await,
            AnyStream::Memory(pipe) => pipe.closed().await,
        }
    }

    /// Closes the connection so that the other side can still read; see [`Stream::linger`].
    pub async fn linger(self, longest: Duration) {
        if let AnyStream::Socket(stream) = self {
            stream.linger(longest).await;
        }
    }

    /// Closes the connection without waiting.
    pub fn close(self) {
        if let AnyStream::Socket(stream) = self {
            stream.close();
        }
    }
}

impl AsyncRead for AnyStream {
    #[inline]
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        into: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        match self.get_mut() {
            AnyStream::Socket(stream) => Pin::new(stream).poll_read(context, into),
            AnyStream::Memory(pipe) => Pin::new(pipe).poll_read(context, into),
        }
    }
}

impl AsyncWrite for AnyStream {
    #[inline]
    fn poll_write(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        match self.get_mut() {
            AnyStream::Socket(stream) => Pin::new(stream).poll_write(context, bytes),
            AnyStream::Memory(pipe) => Pin::new(pipe).poll_write(context, bytes),
        }
    }

    fn poll_flush(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        match self.get_mut() {
            AnyStream::Socket(stream) => Pin::new(stream).poll_flush(context),
            AnyStream::Memory(pipe) => Pin::new(pipe).poll_flush(context),
        }
    }

    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        match self.get_mut() {
            AnyStream::Socket(stream) => Pin::new(stream).poll_shutdown(context),
            AnyStream::Memory(pipe) => Pin::new(pipe).poll_shutdown(context),
        }
    }
}
