//! Moves the records of one TLS connection between rustls and a non-blocking socket.
//!
//! rustls asks for 4 KiB at a time. To save system calls, the socket is read into a larger buffer
//! that the connections of a thread share, and rustls is fed from there.

use std::cell::RefCell;
use std::future::poll_fn;
use std::io::{self, BufRead, ErrorKind, IoSlice, Read, Write};
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::{Buf, Bytes};
use tokio::io::{AsyncRead, ReadBuf};
use tokio::net::TcpStream;
use tokio::task::consume_budget;

use super::{RemoteCertificate, errors};

/// The least that one read asks the socket for: a whole record of the largest size.
const READ_BYTES_MIN: usize = 17 * 1024;
/// The most that one read asks the socket for.
const READ_BYTES_MAX: usize = 128 * 1024;

thread_local! {
    static RECORDS: RefCell<Box<[u8]>> = RefCell::new(vec![0; READ_BYTES_MAX].into());
}

/// The TLS state of one connection. It buffers at most 64 KiB of output, which is rustls' limit.
#[derive(Debug)]
pub(in crate::net) struct Session {
    connection: rustls::Connection,
    /// Received bytes that were not decrypted yet, because the reader's buffer was full.
    undecrypted: Bytes,
}

impl Session {
    pub fn new(connection: rustls::Connection) -> Session {
        Session { connection, undecrypted: Bytes::new() }
    }

    /// Completes the handshake. If it fails, the other side is sent the alert that says why.
    pub async fn handshake(&mut self, socket: &TcpStream) -> io::Result<()> {
        loop {
            poll_fn(|context| self.poll_flush(socket, context)).await?;
            if !self.connection.is_handshaking() {
                return Ok(());
            }
            // A side that sends without pause must not monopolize the thread.
            consume_budget().await;
            socket.readable().await?;
            match self.connection.read_tls(&mut NonBlocking(socket)) {
                Ok(0) => return Err(errors::closed_in_handshake()),
                Ok(_) => {}
                Err(error) if error.kind() == ErrorKind::WouldBlock => continue,
                Err(error) => return Err(error),
            }
            if let Err(error) = self.connection.process_new_packets() {
                let _ = self.try_flush(socket);
                return Err(errors::explain(&error));
            }
        }
    }

    pub fn remote_certificate(&self) -> Option<RemoteCertificate<'_>> {
        self.connection.peer_certificates()?.first().map(RemoteCertificate)
    }

    /// Reads decrypted bytes. A connection that ends without `close_notify` counts as closed
    /// normally: requests, replies and frames carry their own length, so truncation is detected.
    pub fn poll_read(
        &mut self,
        socket: &mut (impl AsyncRead + Unpin),
        context: &mut Context<'_>,
        into: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let filled = into.filled().len();
        let mut rest = &self.undecrypted[..];
        let mut is_open = decrypt(&mut self.connection, &mut rest, into)?;
        match rest.len() {
            0 => self.undecrypted = Bytes::new(),
            left => self.undecrypted.advance(self.undecrypted.len() - left),
        }
        while is_open && into.filled().len() == filled && into.remaining() > 0 {
            is_open = ready!(RECORDS.with_borrow_mut(|buffer| {
                let wanted = into.remaining().clamp(READ_BYTES_MIN, READ_BYTES_MAX);
                let mut records = ReadBuf::new(&mut buffer[..wanted]);
                ready!(Pin::new(&mut *socket).poll_read(context, &mut records))?;
                let mut rest = records.filled();
                let is_open = !rest.is_empty() && decrypt(&mut self.connection, &mut rest, into)?;
                self.undecrypted = Bytes::copy_from_slice(rest);
                Poll::Ready(io::Result::Ok(is_open))
            }))?;
        }
        Poll::Ready(Ok(()))
    }

    /// Like [`Session::try_write`], but waits until the socket has taken the earlier output.
    pub fn poll_write(
        &mut self,
        socket: &TcpStream,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        // This spends the task's budget, so that a large reply lets the thread's other tasks run.
        ready!(socket.poll_write_ready(context))?;
        ready!(self.poll_flush(socket, context))?;
        Poll::Ready(self.try_write(socket, bytes))
    }

    /// Encrypts a prefix of `bytes`, writes as much as the socket takes, and returns the length of
    /// the prefix. Fails with `WouldBlock` if earlier output is still buffered.
    pub fn try_write(&mut self, socket: &TcpStream, bytes: &[u8]) -> io::Result<usize> {
        self.try_flush(socket)?;
        let count = self.connection.writer().write(bytes)?;
        match self.try_flush(socket) {
            Err(error) if error.kind() != ErrorKind::WouldBlock => Err(error),
            _ => Ok(count),
        }
    }

    pub fn needs_flush(&self) -> bool {
        self.connection.wants_write()
    }

    pub fn poll_flush(
        &mut self,
        socket: &TcpStream,
        context: &mut Context<'_>,
    ) -> Poll<io::Result<()>> {
        loop {
            match self.try_flush(socket) {
                Err(error) if error.kind() == ErrorKind::WouldBlock => {
                    ready!(socket.poll_write_ready(context))?;
                }
                flushed => return Poll::Ready(flushed),
            }
        }
    }

    /// Writes all buffered output, or fails with `WouldBlock`.
    pub fn try_flush(&mut self, socket: &TcpStream) -> io::Result<()> {
        while self.connection.wants_write() {
            if self.connection.write_tls(&mut NonBlocking(socket))? == 0 {
                return Err(ErrorKind::WriteZero.into());
            }
        }
        Ok(())
    }

    /// Queues `close_notify`. Further calls do nothing.
    pub fn close(&mut self) {
        self.connection.send_close_notify();
    }
}

/// Decrypts from the front of `records` until they are used up or `into` is full. Returns false
/// once the other side has sent `close_notify` and everything before it has been read.
fn decrypt(
    connection: &mut rustls::Connection,
    records: &mut &[u8],
    into: &mut ReadBuf<'_>,
) -> io::Result<bool> {
    while into.remaining() > 0 {
        let mut reader = connection.reader();
        match reader.fill_buf() {
            Ok([]) => return Ok(false),
            Ok(plaintext) => {
                let count = plaintext.len().min(into.remaining());
                into.put_slice(&plaintext[..count]);
                reader.consume(count);
            }
            Err(error) if error.kind() != ErrorKind::WouldBlock => return Err(error),
            Err(_) if records.is_empty() => break,
            Err(_) => {
                connection.read_tls(records)?;
                connection.process_new_packets().map_err(|error| errors::explain(&error))?;
            }
        }
    }
    Ok(true)
}

/// A Tokio socket behind the blocking traits that rustls uses. It fails with `WouldBlock` instead
/// of waiting.
struct NonBlocking<'a>(&'a TcpStream);

impl Read for NonBlocking<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.0.try_read(buffer)
    }
}

impl Write for NonBlocking<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.try_write(bytes)
    }

    fn write_vectored(&mut self, pieces: &[IoSlice<'_>]) -> io::Result<usize> {
        match pieces {
            // `send` is cheaper than `writev`, and most writes are a single record.
            [record] => self.0.try_write(record),
            _ => self.0.try_write_vectored(pieces),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
