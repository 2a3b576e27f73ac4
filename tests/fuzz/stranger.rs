//! A party without credentials that sends arbitrary bytes to the ports of the test's own nodes.

use std::collections::VecDeque;
use std::io::{ErrorKind, Read, Write};
use std::net::{Shutdown, TcpStream};
use std::sync::Arc;
use std::time::{Duration, Instant};

use rustls::{ClientConfig, ClientConnection};

/// The least time between two connections. A closed connection keeps its port for a minute, so this
/// pace holds at most 3,000 ports.
const CONNECT_EVERY: Duration = Duration::from_millis(20);
/// How long a node may take to close a connection whose other end has finished. It is generous
/// because the nodes may share one busy processor.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(120);
/// A node may stop reading from a stranger, so a write that takes this long is abandoned.
const WRITE_TIMEOUT: Duration = Duration::from_millis(500);
/// How many stalled connections are kept open.
const STALLED_MAX: usize = 100;

/// The settings of a TLS client, and the name that it expects in the node's certificate.
#[derive(Clone)]
pub struct Tls(pub Arc<ClientConfig>, pub String);

impl Tls {
    fn start(&self) -> ClientConnection {
        let name = self.1.clone().try_into().expect("the name is valid");
        ClientConnection::new(self.0.clone(), name).expect("the settings are valid")
    }

    /// Returns the first record of a handshake.
    pub fn client_hello(&self) -> Vec<u8> {
        let mut hello = Vec::new();
        self.start().write_tls(&mut hello).expect("writing to memory cannot fail");
        hello
    }
}

/// What a node has revealed on a TLS connection.
#[derive(Default)]
pub struct Revealed {
    /// The node's certificates, concatenated. Empty if the handshake has failed before them.
    pub certificates: Vec<u8>,
    /// The decrypted data.
    pub data: Vec<u8>,
}

pub struct Stranger {
    last_connected: Instant,
    stalled: VecDeque<TcpStream>,
}

impl Stranger {
    pub fn new() -> Stranger {
        Stranger { last_connected: Instant::now(), stalled: VecDeque::new() }
    }

    /// Sends bytes on a new connection, and returns all that the node sends until it closes.
    pub fn send(&mut self, address: &str, bytes: &[u8]) -> Vec<u8> {
        finish(self.connect(address), bytes)
    }

    /// Sends bytes on a new connection, and leaves it open without reading.
    pub fn stall(&mut self, address: &str, bytes: &[u8]) {
        let mut socket = self.connect(address);
        // The node may close the connection at any time.
        let _ = socket.write_all(bytes);
        self.stalled.push_back(socket);
        if self.stalled.len() > STALLED_MAX {
            self.stalled.pop_front();
        }
    }

    /// Sends `data` inside a new TLS session. `damage` may change the encrypted records.
    pub fn send_in_tls(
        &mut self,
        address: &str,
        tls: &Tls,
        data: &[u8],
        damage: impl FnOnce(Vec<u8>) -> Vec<u8>,
    ) -> Revealed {
        let (mut socket, mut session) = (self.connect(address), tls.start());
        let mut revealed = Revealed::default();
        // A node may refuse the client, and a busy node may run out of time for the handshake.
        let is_open = session.complete_io(&mut socket).is_ok();
        let certificates = session.peer_certificates().unwrap_or_default();
        revealed.certificates = certificates.iter().flat_map(|it| it.to_vec()).collect();
        if !is_open {
            return revealed;
        }
        let mut records = Vec::new();
        session.set_buffer_limit(None);
        session.writer().write_all(data).expect("writing to memory cannot fail");
        while session.wants_write() {
            session.write_tls(&mut records).expect("writing to memory cannot fail");
        }
        let received = finish(socket, &damage(records));
        let mut rest = &received[..];
        while session.read_tls(&mut rest).is_ok_and(|count| count > 0) {
            let is_valid = session.process_new_packets().is_ok();
            // This fails when it has read all data that has been decrypted so far.
            let _ = session.reader().read_to_end(&mut revealed.data);
            if !is_valid {
                break;
            }
        }
        revealed
    }

    fn connect(&mut self, address: &str) -> TcpStream {
        std::thread::sleep(CONNECT_EVERY.saturating_sub(self.last_connected.elapsed()));
        self.last_connected = Instant::now();
        let condition = format!("{address} accepts a connection");
        let socket = test_support::eventually(&condition, || TcpStream::connect(address).ok());
        socket.set_read_timeout(Some(CLOSE_TIMEOUT)).expect("set a timeout");
        socket.set_write_timeout(Some(WRITE_TIMEOUT)).expect("set a timeout");
        socket
    }
}

/// Sends the last bytes of a connection, and reads until the node closes it.
fn finish(mut socket: TcpStream, bytes: &[u8]) -> Vec<u8> {
    // The node may close the connection at any time.
    let _ = socket.write_all(bytes);
    let _ = socket.shutdown(Shutdown::Write);
    let mut received = Vec::new();
    let error = socket.read_to_end(&mut received).err().map(|error| error.kind());
    let is_silent = matches!(error, Some(ErrorKind::WouldBlock | ErrorKind::TimedOut));
    assert!(!is_silent, "the node has not closed the connection within {CLOSE_TIMEOUT:?}");
    received
}

/// Returns whether `bytes` is empty or begins with a TLS alert or handshake record.
pub fn is_nothing_or_tls(bytes: &[u8]) -> bool {
    matches!(bytes, [] | [0x15 | 0x16, 0x03, ..])
}

pub fn contains(bytes: &[u8], text: &str) -> bool {
    memchr::memmem::find(bytes, text.as_bytes()).is_some()
}
