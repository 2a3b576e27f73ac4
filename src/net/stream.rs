//! An asynchronous connection and its two halves.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt, ReadBuf};
use tokio::net::TcpStream;
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};

/// An established connection. Nagle's algorithm is off, because callers batch their own writes.
#[derive(Debug)]
pub struct Stream {
    socket: TcpStream,
}

impl Stream {
    /// Connects to `host:port`. The host name is resolved on every call.
    pub async fn connect(address: &str) -> io::Result<Stream> {
        Stream::over(TcpStream::connect(address).await?)
    }

    /// Wraps a socket that a listener has accepted. Call this on the task that serves the
    /// connection, so that a transport's handshake (as in TLS) can never block the accept loop.
    pub fn accept(socket: TcpStream) -> io::Result<Stream> {
        Stream::over(socket)
    }

    fn over(socket: TcpStream) -> io::Result<Stream> {
        socket.set_nodelay(true)?;
        Ok(Stream { socket })
    }

    /// Writes all of `bytes` and flushes them.
    pub async fn send(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.write_all(bytes).await?;
        self.flush().await
    }

    /// Writes as much of `bytes` as is possible without waiting, and returns the count. The written
    /// bytes need no flush. An error counts as 0 bytes; the next read or write detects the broken
    /// connection.
    pub fn try_send(&mut self, bytes: &[u8]) -> usize {
        self.socket.try_write(bytes).unwrap_or(0)
    }

    /// Splits the stream so that reading and writing can run concurrently.
    pub fn into_split(self) -> (ReadHalf, WriteHalf) {
        let (read, write) = self.socket.into_split();
        (ReadHalf { socket: read }, WriteHalf { socket: Arc::new(write) })
    }
}

impl AsyncRead for Stream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        into: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_read(context, into)
    }
}

impl AsyncWrite for Stream {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.socket).poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_shutdown(context)
    }
}

/// The reading half of a [`Stream`].
#[derive(Debug)]
pub struct ReadHalf {
    socket: OwnedReadHalf,
}

impl AsyncRead for ReadHalf {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        into: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_read(context, into)
    }
}

/// The writing half of a [`Stream`]. Clones share the connection and may be used from any thread.
/// Callers must ensure that only one of them writes at a time.
#[derive(Clone, Debug)]
pub struct WriteHalf {
    socket: Arc<OwnedWriteHalf>,
}

impl WriteHalf {
    /// Writes all of `bytes` and flushes them.
    pub async fn send(&self, mut bytes: &[u8]) -> io::Result<()> {
        while !bytes.is_empty() {
            self.socket.writable().await?;
            match self.socket.try_write(bytes) {
                Ok(0) => return Err(io::ErrorKind::WriteZero.into()),
                Ok(count) => bytes = &bytes[count..],
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    /// Like [`Stream::try_send`], but only an optimization: a transport may always return 0 here.
    /// The caller must pass the remaining bytes to [`WriteHalf::send`].
    pub fn try_send(&self, bytes: &[u8]) -> usize {
        self.socket.try_write(bytes).unwrap_or(0)
    }
}
