//! An asynchronous connection and its two halves.

use std::io;
use std::net::IpAddr;
use std::os::fd::{AsFd, BorrowedFd};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use parking_lot::Mutex;
use rustix::io::Errno;
use rustix::net::sockopt::{set_socket_linger, set_tcp_user_timeout};
use rustix::net::{SendFlags, send};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, ReadBuf};
use tokio::net::TcpStream;
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::task::yield_now;
use tokio::time::timeout;

use super::tls::session::Session;
use super::tls::{ClientTls, HANDSHAKE_BYTE, RemoteCertificate};

/// How long the other side gets to read the alert that explains a failed handshake.
const ALERT_LINGER: Duration = Duration::from_millis(250);
/// The time limit of [`Stream::connect_or_retry`] for each address of a name.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// A large write lets the thread's other tasks run after encrypting this many bytes.
const ENCRYPT_TURN_BYTES: usize = 512 * 1024;

/// An established connection. Nagle's algorithm is off, because callers batch their own writes.
#[derive(Debug)]
pub struct Stream {
    socket: TcpStream,
    /// Once this is set, all bytes pass through it.
    tls: Option<Box<Session>>,
}

/// A [`Stream`] on its way to another runtime. A socket's events go to the runtime that registers it.
#[derive(Debug)]
pub struct Detached {
    socket: std::net::TcpStream,
    tls: Option<Box<Session>>,
}

impl Detached {
    /// Registers the stream with the current runtime.
    pub fn attach(self) -> io::Result<Stream> {
        Ok(Stream { socket: TcpStream::from_std(self.socket)?, tls: self.tls })
    }
}

impl Stream {
    /// Opens a TCP connection to `host:port`. The addresses come from [`super::resolve`], so a
    /// caller whose timeout is shorter than a DNS lookup succeeds in a later attempt.
    pub async fn connect(address: &str) -> io::Result<Stream> {
        Stream::accept(TcpStream::connect(&super::resolve(address).await?[..]).await?)
    }

    /// Like [`Stream::connect`], for a caller that tries again. It gives up soon, because the kernel
    /// repeats a lost request ever more rarely, and would notice the end of an outage late.
    pub async fn connect_or_retry(address: &str) -> io::Result<Stream> {
        let mut failure = io::Error::new(io::ErrorKind::TimedOut, "connecting timed out");
        for address in super::resolve(address).await? {
            match tokio::time::timeout(CONNECT_TIMEOUT, TcpStream::connect(address)).await {
                Ok(Ok(socket)) => return Stream::accept(socket),
                Ok(Err(error)) => failure = error,
                Err(_) => (),
            }
        }
        Err(failure)
    }

    /// Wraps a socket that a listener has accepted.
    pub fn accept(socket: TcpStream) -> io::Result<Stream> {
        socket.set_nodelay(true)?;
        Ok(Stream { socket, tls: None })
    }

    /// Registers an accepted, non-blocking TCP or Unix socket with the current runtime. Both are read and
    /// written by the same system calls, so only the methods for TCP's options and addresses differ: they
    /// fail on a Unix socket.
    pub fn adopt(socket: std::os::fd::OwnedFd) -> io::Result<Stream> {
        let socket = TcpStream::from_std(socket.into())?;
        let _ = socket.set_nodelay(true);
        Ok(Stream { socket, tls: None })
    }

    /// Performs the TLS handshake on a new connection to `address`. With TLS 1.3, a server that
    /// rejects the client's certificate does so afterwards, and the first read fails.
    pub async fn start_tls(self, tls: &ClientTls, address: &str) -> io::Result<Stream> {
        self.handshake(tls.connection_to(address)?.into()).await
    }

    pub(super) async fn handshake(self, connection: rustls::Connection) -> io::Result<Stream> {
        let mut session = Box::new(Session::new(connection));
        if let Err(error) = session.handshake(&self.socket).await {
            self.linger(ALERT_LINGER).await;
            return Err(error);
        }
        Ok(Stream { socket: self.socket, tls: Some(session) })
    }

    /// Waits for the first byte of a new connection without consuming it, and returns whether it
    /// begins a TLS handshake. Cancel safe.
    pub async fn begins_with_tls(&self) -> io::Result<bool> {
        let mut first = [0];
        match self.socket.peek(&mut first).await? {
            0 => Err(io::ErrorKind::UnexpectedEof.into()),
            _ => Ok(first == [HANDSHAKE_BYTE]),
        }
    }

    /// Makes the connection fail once the other machine has acknowledged nothing for twice `idle`, whether
    /// or not bytes are being sent.
    pub fn detect_silence(&self, idle: Duration) -> io::Result<()> {
        super::enable_keepalive(&self.socket, idle)?;
        Ok(set_tcp_user_timeout(&self.socket, 2 * idle.as_millis() as u32)?)
    }

    /// Waits until the other side has closed its sending side, without consuming input. Cancel safe.
    pub async fn closed(&self) {
        let readable = || self.socket.ready(tokio::io::Interest::READABLE);
        // Unread input keeps the socket readable, so the loop must pause.
        while readable().await.is_ok_and(|ready| !ready.is_read_closed()) {
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    }

    /// Enables TCP keepalive; see [`super::enable_keepalive`].
    pub fn enable_keepalive(&self, idle: Duration) -> io::Result<()> {
        super::enable_keepalive(&self.socket, idle)
    }

    /// Makes closing reset the connection, which discards unsent bytes and frees the local port at once.
    /// After an orderly close, the port stays in use for a minute.
    pub fn reset_on_close(&self) -> io::Result<()> {
        Ok(set_socket_linger(&self.socket, Some(Duration::ZERO))?)
    }

    /// Removes the stream from its runtime.
    pub(crate) fn detach(self) -> io::Result<Detached> {
        Ok(Detached { socket: self.socket.into_std()?, tls: self.tls })
    }

    /// Returns the address of this side.
    pub fn local_addr(&self) -> io::Result<std::net::SocketAddr> {
        self.socket.local_addr()
    }

    /// Returns the IP address of the other side.
    pub(crate) fn remote_ip(&self) -> io::Result<IpAddr> {
        Ok(self.socket.peer_addr()?.ip())
    }

    /// Returns whether the connection is secured by TLS.
    pub fn is_tls(&self) -> bool {
        self.tls.is_some()
    }

    /// Returns the verified certificate of the other side, if it has presented one.
    pub fn remote_certificate(&self) -> Option<RemoteCertificate<'_>> {
        self.tls.as_ref()?.remote_certificate()
    }

    /// Writes all of `bytes` and flushes them.
    pub async fn send(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.write_all(bytes).await?;
        self.flush().await
    }

    /// Writes a keepalive byte unless that would have to wait. If the socket is full, the next call
    /// flushes what TLS has buffered. An error is ignored, because the next read detects it.
    pub(crate) fn try_send_keepalive(&mut self, byte: u8) {
        let _ = match &mut self.tls {
            None => self.socket.try_write(&[byte]),
            Some(tls) => tls.try_write(&self.socket, &[byte]),
        };
    }

    /// Ends the sending side, and discards input until the other side closes or `longest` has
    /// passed. Closing with unread input would reset the connection, and destroy the bytes that the
    /// other side has not read yet.
    pub async fn linger(mut self, longest: Duration) {
        let discard = async {
            let mut ignored = vec![0; 16 * 1024];
            if self.shutdown().await.is_ok() {
                while let Ok(1..) = self.socket.read(&mut ignored).await {}
            }
        };
        let _ = timeout(longest, discard).await;
    }

    /// Closes the connection without waiting. TLS announces the close if the socket has room.
    pub fn close(mut self) {
        if let Some(tls) = &mut self.tls {
            tls.close();
            let _ = tls.try_flush(&self.socket);
        }
    }

    /// Splits the stream so that reading and writing can run concurrently.
    pub fn into_split(self) -> (ReadHalf, WriteHalf) {
        let (read, write) = self.socket.into_split();
        let tls = self.tls.map(|tls| Arc::new(Mutex::new(*tls)));
        (ReadHalf { socket: read, tls: tls.clone() }, WriteHalf { socket: Arc::new(write), tls })
    }
}

impl AsFd for Stream {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.socket.as_fd()
    }
}

impl AsyncRead for Stream {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        into: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let Stream { socket, tls } = self.get_mut();
        match tls {
            None => Pin::new(socket).poll_read(context, into),
            Some(tls) => tls.poll_read(socket, context, into),
        }
    }
}

impl AsyncWrite for Stream {
    fn poll_write(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let Stream { socket, tls } = self.get_mut();
        match tls {
            // The socket nearly always has room. Tokio is asked only if it has not, because its
            // bookkeeping costs a hundredth of a short request.
            None => match send(&*socket, bytes, SendFlags::NOSIGNAL) {
                Err(Errno::AGAIN | Errno::INTR) => Pin::new(socket).poll_write(context, bytes),
                sent => Poll::Ready(Ok(sent?)),
            },
            Some(tls) => tls.poll_write(socket, context, bytes),
        }
    }

    fn poll_flush(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let Stream { socket, tls } = self.get_mut();
        tls.as_mut().map_or(Poll::Ready(Ok(())), |tls| tls.poll_flush(socket, context))
    }

    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let Stream { socket, tls } = self.get_mut();
        if let Some(tls) = tls {
            tls.close();
            ready!(tls.poll_flush(socket, context))?;
        }
        Pin::new(socket).poll_shutdown(context)
    }
}

/// The reading half of a [`Stream`].
#[derive(Debug)]
pub struct ReadHalf {
    socket: OwnedReadHalf,
    tls: Option<Arc<Mutex<Session>>>,
}

impl AsyncRead for ReadHalf {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        into: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let ReadHalf { socket, tls } = self.get_mut();
        match tls {
            None => Pin::new(socket).poll_read(context, into),
            Some(tls) => tls.lock().poll_read(socket, context, into),
        }
    }
}

/// The writing half of a [`Stream`]. Clones share the connection and may be used from any thread.
/// Callers must ensure that only one of them writes at a time.
#[derive(Clone, Debug)]
pub struct WriteHalf {
    socket: Arc<OwnedWriteHalf>,
    tls: Option<Arc<Mutex<Session>>>,
}

impl WriteHalf {
    /// Writes all of `bytes`, and flushes them and all earlier bytes.
    pub async fn send(&self, mut bytes: &[u8]) -> io::Result<()> {
        let mut encrypted_bytes = 0;
        while !bytes.is_empty() || self.needs_flush() {
            self.socket.writable().await?;
            let count = match self.try_write(bytes) {
                Ok(0) if !bytes.is_empty() => return Err(io::ErrorKind::WriteZero.into()),
                Ok(count) => count,
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => continue,
                Err(error) => return Err(error),
            };
            bytes = &bytes[count..];
            encrypted_bytes += if self.tls.is_some() { count } else { 0 };
            if encrypted_bytes >= ENCRYPT_TURN_BYTES {
                encrypted_bytes = 0;
                yield_now().await;
            }
        }
        Ok(())
    }

    /// Writes as much of `bytes` as is possible without waiting, and returns the count. The caller
    /// must call [`WriteHalf::send`] with the remaining bytes if there are any, or if
    /// [`WriteHalf::needs_flush`]. An error counts as 0 bytes, and that call reports it.
    pub fn try_send(&self, bytes: &[u8]) -> usize {
        self.try_write(bytes).unwrap_or(0)
    }

    /// Returns whether TLS holds written bytes that the socket has not accepted yet.
    pub fn needs_flush(&self) -> bool {
        self.tls.as_ref().is_some_and(|tls| tls.lock().needs_flush())
    }

    fn try_write(&self, bytes: &[u8]) -> io::Result<usize> {
        match &self.tls {
            None => self.socket.try_write(bytes),
            Some(tls) => tls.lock().try_write((*self.socket).as_ref(), bytes),
        }
    }
}
