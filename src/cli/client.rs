//! A small blocking client with a deadline.
//!
//! The subcommands use it to query a node without hanging on it. It does not reconnect.

use std::io;
use std::time::{Duration, Instant};

use bytes::BytesMut;
use resp::{Reply, ReplyDecoder, encode_request};

use crate::net::BlockingStream;

/// The maximum length of a string in a reply.
const BULK_BYTES_MAX: usize = 32 * 1024 * 1024;
/// The maximum number of values in a reply.
const ITEMS_MAX: usize = 1024 * 1024;
/// The size of the read buffer.
const READ_BYTES: usize = 16 * 1024;

/// A connection to one server.
pub struct Client {
    stream: BlockingStream,
    decoder: ReplyDecoder,
    received: BytesMut,
    deadline: Instant,
}

impl Client {
    /// Connects to `host:port`. Connecting and all later commands must together finish within
    /// `timeout`.
    pub fn connect(address: &str, timeout: Duration) -> io::Result<Client> {
        let deadline = Instant::now() + timeout;
        Ok(Client {
            stream: BlockingStream::connect(address, deadline)?,
            decoder: ReplyDecoder::new(BULK_BYTES_MAX, ITEMS_MAX),
            received: BytesMut::new(),
            deadline,
        })
    }

    /// Moves the deadline to `timeout` from now.
    pub fn set_timeout(&mut self, timeout: Duration) {
        self.deadline = Instant::now() + timeout;
    }

    /// Sends one command and waits for its reply. After an error the connection must not be reused,
    /// because a late reply would be mistaken for the next one.
    pub fn call<A: AsRef<[u8]>>(&mut self, arguments: &[A]) -> io::Result<Reply> {
        self.send(arguments)?;
        self.receive()
    }

    /// Sends one command without waiting for its reply.
    pub fn send<A: AsRef<[u8]>>(&mut self, arguments: &[A]) -> io::Result<()> {
        let mut request = BytesMut::new();
        encode_request(arguments, &mut request);
        self.stream.send(&request, self.deadline)
    }

    /// Waits for the next reply or pub/sub message.
    pub fn receive(&mut self) -> io::Result<Reply> {
        let mut bytes = [0; READ_BYTES];
        loop {
            let reply = self
                .decoder
                .decode(&mut self.received)
                .map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))?;
            if let Some(reply) = reply {
                return Ok(reply);
            }
            match self.stream.read(&mut bytes, self.deadline)? {
                0 => return Err(io::ErrorKind::UnexpectedEof.into()),
                length => self.received.extend_from_slice(&bytes[..length]),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io::{Read, Write};
    use std::net::TcpListener;

    use super::*;

    /// Sends a command to a server that writes `reply` and closes the connection.
    fn call_with_reply(reply: &'static [u8]) -> io::Result<Reply> {
        let listener = TcpListener::bind("127.0.0.1:0")?;
        let address = listener.local_addr()?.to_string();
        let server = std::thread::spawn(move || -> io::Result<Vec<u8>> {
            let (mut stream, _) = listener.accept()?;
            let mut request = [0; 64];
            let length = stream.read(&mut request)?;
            stream.write_all(reply)?;
            Ok(request[..length].to_vec())
        });
        let answer = Client::connect(&address, Duration::from_secs(5))?.call(&["PING", ""]);
        let request = server.join().expect("the server does not panic")?;
        assert_eq!(request, b"*2\r\n$4\r\nPING\r\n$0\r\n\r\n");
        answer
    }

    #[test]
    fn one_reply_is_read() -> io::Result<()> {
        assert_eq!(call_with_reply(b"$4\r\na\r\nb\r\n")?, Reply::bulk("a\r\nb"));
        Ok(())
    }

    #[test]
    fn malformed_and_truncated_replies_are_errors() {
        for garbage in [&b"hello\r\n"[..], b"$99999999999\r\n", b"$4\r\nab", b""] {
            assert!(call_with_reply(garbage).is_err(), "{garbage:?}");
        }
    }

    #[test]
    fn a_silent_server_causes_a_timeout() -> io::Result<()> {
        let listener = TcpListener::bind("127.0.0.1:0")?;
        let address = listener.local_addr()?.to_string();
        let started = Instant::now();
        let error = Client::connect(&address, Duration::from_millis(50))?
            .call(&["PING"])
            .expect_err("the server never replies");
        assert!(matches!(error.kind(), io::ErrorKind::WouldBlock | io::ErrorKind::TimedOut));
        assert!(started.elapsed() < Duration::from_secs(5));
        Ok(())
    }
}
