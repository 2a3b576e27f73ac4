//! A blocking connection whose operations are bounded by deadlines.

use std::io::{self, Read, Write};
use std::net::{SocketAddr, TcpStream, ToSocketAddrs};
use std::time::{Duration, Instant};

use rustls::ClientConnection;

use super::tls::{ClientTls, errors};

/// An outgoing connection for code that runs without Tokio.
///
/// An operation that misses its deadline fails with `TimedOut`.
#[derive(Debug)]
pub struct BlockingStream {
    socket: TcpStream,
    tls: Option<Box<ClientConnection>>,
}

impl BlockingStream {
    /// Opens a TCP connection to `host:port`, trying each address of the host in turn.
    pub fn connect(address: &str, deadline: Instant) -> io::Result<BlockingStream> {
        BlockingStream::connect_to(address.to_socket_addrs()?, deadline)
    }

    /// Like [`BlockingStream::connect`], but `timeout` begins after the DNS lookup, which takes 5 s for each
    /// silent name server. It also returns the resulting deadline.
    pub fn connect_within(
        address: &str,
        timeout: Duration,
    ) -> io::Result<(BlockingStream, Instant)> {
        let addresses = address.to_socket_addrs()?;
        let deadline = Instant::now() + timeout;
        Ok((BlockingStream::connect_to(addresses, deadline)?, deadline))
    }

    fn connect_to(
        addresses: impl Iterator<Item = SocketAddr>,
        deadline: Instant,
    ) -> io::Result<BlockingStream> {
        let mut last_error =
            io::Error::new(io::ErrorKind::NotFound, "the host name has no address");
        for resolved in addresses {
            match TcpStream::connect_timeout(&resolved, time_until(deadline)?) {
                Ok(socket) => {
                    socket.set_nodelay(true)?;
                    return Ok(BlockingStream { socket, tls: None });
                }
                Err(error) => last_error = error,
            }
        }
        Err(last_error)
    }

    /// Performs the TLS handshake on a new connection to `address`. With TLS 1.3, a server that
    /// rejects the client's certificate does so afterwards, and the first read fails.
    pub fn start_tls(
        self,
        tls: &ClientTls,
        address: &str,
        deadline: Instant,
    ) -> io::Result<BlockingStream> {
        let mut connection = tls.connection_to(address)?;
        let mut socket = Bounded { socket: &self.socket, deadline };
        while connection.is_handshaking() {
            connection.complete_io(&mut socket).map_err(|error| match error.kind() {
                io::ErrorKind::UnexpectedEof => errors::closed_in_handshake(),
                _ => errors::explain_io(error),
            })?;
        }
        Ok(BlockingStream { socket: self.socket, tls: Some(Box::new(connection)) })
    }

    /// Writes all of `bytes` and flushes them.
    pub fn send(&mut self, bytes: &[u8], deadline: Instant) -> io::Result<()> {
        let mut socket = Bounded { socket: &self.socket, deadline };
        let Some(tls) = &mut self.tls else { return socket.write_all(bytes) };
        let mut stream = rustls::Stream::new(&mut **tls, &mut socket);
        stream.write_all(bytes).and_then(|()| stream.flush()).map_err(errors::explain_io)
    }

    /// Reads once and returns the number of bytes, which is 0 at the end of the stream.
    pub fn read(&mut self, buffer: &mut [u8], deadline: Instant) -> io::Result<usize> {
        let mut socket = Bounded { socket: &self.socket, deadline };
        let Some(tls) = &mut self.tls else { return socket.read(buffer) };
        match rustls::Stream::new(&mut **tls, &mut socket).read(buffer) {
            // The server sent no `close_notify`. Replies carry their own length, so the caller
            // detects a truncated one.
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => Ok(0),
            read => read.map_err(errors::explain_io),
        }
    }
}

/// A socket on which all reads and writes together must finish by a deadline.
struct Bounded<'a> {
    socket: &'a TcpStream,
    deadline: Instant,
}

impl Read for Bounded<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        uninterrupted(|| {
            self.socket.set_read_timeout(Some(time_until(self.deadline)?))?;
            self.socket.read(buffer)
        })
    }
}

impl Write for Bounded<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.write_vectored(&[io::IoSlice::new(bytes)])
    }

    fn write_vectored(&mut self, pieces: &[io::IoSlice<'_>]) -> io::Result<usize> {
        uninterrupted(|| {
            self.socket.set_write_timeout(Some(time_until(self.deadline)?))?;
            self.socket.write_vectored(pieces)
        })
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Repeats an operation that a signal has interrupted. Linux does not do that on a socket with a
/// timeout.
fn uninterrupted(mut operation: impl FnMut() -> io::Result<usize>) -> io::Result<usize> {
    loop {
        match operation() {
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            result => return result.map_err(as_timeout),
        }
    }
}

/// Linux reports a socket's timeout as `WouldBlock`, which rustls would take for a non-blocking
/// socket that is not ready.
fn as_timeout(error: io::Error) -> io::Error {
    if error.kind() == io::ErrorKind::WouldBlock { io::ErrorKind::TimedOut.into() } else { error }
}

fn time_until(deadline: Instant) -> io::Result<Duration> {
    let left = deadline.saturating_duration_since(Instant::now());
    if left.is_zero() { Err(io::ErrorKind::TimedOut.into()) } else { Ok(left) }
}
