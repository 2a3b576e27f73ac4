//! A blocking connection whose operations are bounded by deadlines.

use std::io::{self, Read, Write};
use std::net::{TcpStream, ToSocketAddrs};
use std::time::{Duration, Instant};

/// An outgoing connection for code that runs without Tokio.
///
/// An operation that misses its deadline fails with `TimedOut` or `WouldBlock`.
#[derive(Debug)]
pub struct BlockingStream {
    socket: TcpStream,
}

impl BlockingStream {
    /// Connects to `host:port`, trying each address of the host in turn.
    pub fn connect(address: &str, deadline: Instant) -> io::Result<BlockingStream> {
        let mut last_error =
            io::Error::new(io::ErrorKind::NotFound, "the host name has no address");
        for resolved in address.to_socket_addrs()? {
            match TcpStream::connect_timeout(&resolved, time_until(deadline)?) {
                Ok(socket) => {
                    socket.set_nodelay(true)?;
                    return Ok(BlockingStream { socket });
                }
                Err(error) => last_error = error,
            }
        }
        Err(last_error)
    }

    /// Writes all of `bytes` and flushes them.
    pub fn send(&mut self, bytes: &[u8], deadline: Instant) -> io::Result<()> {
        self.socket.set_write_timeout(Some(time_until(deadline)?))?;
        self.socket.write_all(bytes)?;
        self.socket.flush()
    }

    /// Reads once and returns the number of bytes, which is 0 at the end of the stream.
    pub fn read(&mut self, buffer: &mut [u8], deadline: Instant) -> io::Result<usize> {
        self.socket.set_read_timeout(Some(time_until(deadline)?))?;
        self.socket.read(buffer)
    }
}

fn time_until(deadline: Instant) -> io::Result<Duration> {
    let left = deadline.saturating_duration_since(Instant::now());
    if left.is_zero() { Err(io::ErrorKind::TimedOut.into()) } else { Ok(left) }
}
