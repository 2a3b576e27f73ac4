//! A blocking Redis client for tests, and the parsed reply to `INFO arakoon`.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind, Read, Write};
use std::net::TcpStream;
use std::time::{Duration, Instant};

use bytes::BytesMut;
use resp::{Reply, ReplyDecoder, encode_request};

/// A connection to one server. After an error it must not be used again, because a late reply would
/// be mistaken for the reply to the next command.
pub struct Client {
    stream: TcpStream,
    decoder: ReplyDecoder,
    input: BytesMut,
    deadline: Instant,
}

impl Client {
    /// Connects to `ip:port`. The timeout covers connecting and all later calls together.
    pub fn connect(address: &str, timeout: Duration) -> io::Result<Client> {
        let deadline = Instant::now() + timeout;
        let address = address.parse().map_err(io::Error::other)?;
        let stream = TcpStream::connect_timeout(&address, timeout)?;
        stream.set_nodelay(true)?;
        let decoder = ReplyDecoder::new(64 << 20, 1 << 20);
        Ok(Client { stream, decoder, input: BytesMut::new(), deadline })
    }

    /// Moves the deadline of all later calls to `timeout` from now.
    pub fn set_timeout(&mut self, timeout: Duration) {
        self.deadline = Instant::now() + timeout;
    }

    /// Sends one command and returns its reply.
    pub fn call<A: AsRef<[u8]>>(&mut self, command: &[A]) -> io::Result<Reply> {
        self.send(command).and_then(|()| self.receive())
    }

    /// Sends commands in one write, and returns their replies.
    pub fn pipeline<A: AsRef<[u8]>>(&mut self, commands: &[Vec<A>]) -> io::Result<Vec<Reply>> {
        self.write(commands.iter().map(Vec::as_slice))?;
        commands.iter().map(|_| self.receive()).collect()
    }

    /// Sends one command without waiting for its reply.
    pub fn send<A: AsRef<[u8]>>(&mut self, command: &[A]) -> io::Result<()> {
        self.write(std::iter::once(command))
    }

    /// Returns the next reply or pub/sub message.
    pub fn receive(&mut self) -> io::Result<Reply> {
        let mut chunk = [0; 16 << 10];
        loop {
            if let Some(reply) = self.decoder.decode(&mut self.input).map_err(io::Error::other)? {
                return Ok(reply);
            }
            self.stream.set_read_timeout(Some(self.time_left()?))?;
            let count = self.stream.read(&mut chunk)?;
            if count == 0 {
                return Err(ErrorKind::UnexpectedEof.into());
            }
            self.input.extend_from_slice(&chunk[..count]);
        }
    }

    fn write<'a, A: AsRef<[u8]> + 'a>(
        &mut self,
        commands: impl Iterator<Item = &'a [A]>,
    ) -> io::Result<()> {
        let mut output = BytesMut::new();
        commands.for_each(|command| encode_request(command, &mut output));
        self.stream.set_write_timeout(Some(self.time_left()?))?;
        self.stream.write_all(&output)
    }

    fn time_left(&self) -> io::Result<Duration> {
        let left = self.deadline.checked_duration_since(Instant::now());
        left.filter(|left| !left.is_zero()).ok_or(ErrorKind::TimedOut.into())
    }
}

/// The fields of one node's reply to `INFO arakoon`.
#[derive(Clone, Debug)]
pub struct Report(BTreeMap<String, String>);

impl Report {
    /// Fetches the status report (`INFO arakoon`) of the node at `address` within `timeout`.
    pub fn fetch(address: &str, timeout: Duration) -> io::Result<Report> {
        let reply = Client::connect(address, timeout)?.call(&["INFO", "arakoon"])?;
        let Reply::Bulk(text) = reply else {
            return Err(io::Error::other(format!("unexpected reply to INFO: {reply:?}")));
        };
        let text = String::from_utf8_lossy(&text);
        let pairs = text.lines().filter_map(|line| line.split_once(':'));
        Ok(Report(pairs.map(|(name, value)| (name.into(), value.trim_end().into())).collect()))
    }

    /// Returns whether the node reports this field.
    pub fn has(&self, field: &str) -> bool {
        self.0.contains_key(field)
    }

    /// Returns a field, or an empty string if the node does not report it.
    pub fn text(&self, field: &str) -> &str {
        self.0.get(field).map_or("", String::as_str)
    }

    /// Returns a numeric field.
    pub fn number(&self, field: &str) -> Option<u64> {
        self.0.get(field)?.parse().ok()
    }

    /// Returns whether the node is the master.
    pub fn is_master(&self) -> bool {
        self.text("part") == "master"
    }

    /// Returns whether the node reaches enough nodes to acknowledge writes.
    pub fn has_quorum(&self) -> bool {
        self.number("quorum") == Some(1)
    }
}
