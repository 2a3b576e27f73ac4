//! A blocking Redis client for tests, and the parsed reply to `INFO arakoon`.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::{Duration, Instant};

use bytes::BytesMut;
use resp::{Reply, ReplyDecoder, encode_request};
use rustls::{ClientConnection, StreamOwned};

use crate::Access;

/// A connection to one server. After an error it must not be used again, because a late reply would
/// be mistaken for the reply to the next command.
pub struct Client {
    stream: Transport,
    decoder: ReplyDecoder,
    input: BytesMut,
    deadline: Instant,
    /// The time that each request gets, until [`Client::set_timeout`] fixes the deadline.
    request_timeout: Option<Duration>,
}

enum Transport {
    Plain(TcpStream),
    Tls(Box<StreamOwned<ClientConnection, TcpStream>>),
}

impl Client {
    /// Connects to `ip:port`. The timeout begins anew whenever the client sends.
    pub fn connect(address: &str, timeout: Duration) -> io::Result<Client> {
        Client::connect_with(address, timeout, &Access::default())
    }

    /// Like [`Client::connect`], with TLS and a login as `access` says. The TLS handshake is part
    /// of the first command. A refused login is an error, except on a node that is still loading.
    pub fn connect_with(address: &str, timeout: Duration, access: &Access) -> io::Result<Client> {
        let deadline = Instant::now() + timeout;
        let address: SocketAddr = address.parse().map_err(io::Error::other)?;
        let socket = TcpStream::connect_timeout(&address, timeout)?;
        socket.set_nodelay(true)?;
        let stream = match access.tls_config() {
            None => Transport::Plain(socket),
            Some(config) => {
                let tls = ClientConnection::new(config, address.ip().into());
                Transport::Tls(Box::new(StreamOwned::new(tls.map_err(io::Error::other)?, socket)))
            }
        };
        let decoder = ReplyDecoder::new(64 << 20, 1 << 20);
        let mut client = Client {
            stream,
            decoder,
            input: BytesMut::new(),
            deadline,
            request_timeout: Some(timeout),
        };
        if let Some((user, password)) = &access.login
            && let Reply::Error(error) = client.call(&["AUTH", user, password])?
            && !error.starts_with("LOADING")
        {
            return Err(io::Error::new(ErrorKind::PermissionDenied, error.to_string()));
        }
        Ok(client)
    }

    /// Moves the deadline of all later calls to `timeout` from now.
    pub fn set_timeout(&mut self, timeout: Duration) {
        (self.deadline, self.request_timeout) = (Instant::now() + timeout, None);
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
            self.apply_deadline()?;
            let count = match &mut self.stream {
                Transport::Plain(stream) => stream.read(&mut chunk)?,
                Transport::Tls(stream) => stream.read(&mut chunk)?,
            };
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
        self.send_bytes(&output)
    }

    /// Sends bytes that need not be a valid request.
    pub fn send_bytes(&mut self, bytes: &[u8]) -> io::Result<()> {
        if let Some(timeout) = self.request_timeout {
            self.deadline = Instant::now() + timeout;
        }
        self.apply_deadline()?;
        match &mut self.stream {
            Transport::Plain(stream) => stream.write_all(bytes),
            Transport::Tls(stream) => stream.write_all(bytes).and_then(|()| stream.flush()),
        }
    }

    /// Returns the TCP connection.
    pub fn socket(&self) -> &TcpStream {
        match &self.stream {
            Transport::Plain(socket) => socket,
            Transport::Tls(stream) => &stream.sock,
        }
    }

    fn apply_deadline(&self) -> io::Result<()> {
        let (socket, left) = (self.socket(), Some(self.time_left()?));
        socket.set_read_timeout(left).and_then(|()| socket.set_write_timeout(left))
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
        Report::fetch_with(address, timeout, &Access::default())
    }

    /// Like [`Report::fetch`], with TLS and a login as `access` says.
    pub fn fetch_with(address: &str, timeout: Duration, access: &Access) -> io::Result<Report> {
        let reply = Client::connect_with(address, timeout, access)?.call(&["INFO", "arakoon"])?;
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
