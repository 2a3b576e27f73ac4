//! TLS for clients and between nodes, its files, and the limits before login.

mod anchors;
pub mod certificates;
mod clients;
mod files;
mod handshakes;
mod init;
mod login;
mod peers;
mod reload;

use std::io::{ErrorKind, Read, Write};
use std::net::TcpStream;

use resp::Reply;
use test_support::{Access, Client, Cluster, REPLY_TIMEOUT, WAIT_TIMEOUT, eventually};

/// Sends PING to the first node on a new connection.
fn ping(cluster: &Cluster, access: &Access) -> std::io::Result<Reply> {
    Client::connect_with(cluster.address(0), REPLY_TIMEOUT, access)?.call(&["PING"])
}

fn is_served(cluster: &Cluster, access: &Access) -> bool {
    matches!(ping(cluster, access), Ok(Reply::Simple(_)))
}

/// Sends bytes without TLS, and returns all that arrives until the node closes the connection.
fn until_closed(address: &str, bytes: &[u8]) -> Vec<u8> {
    let mut socket = TcpStream::connect(address).expect("connect to the node");
    socket.set_read_timeout(Some(WAIT_TIMEOUT)).expect("set the timeout");
    socket.write_all(bytes).expect("send the bytes");
    let mut received = Vec::new();
    if let Err(error) = socket.read_to_end(&mut received) {
        assert_eq!(error.kind(), ErrorKind::ConnectionReset, "{received:?}");
    }
    received
}

#[track_caller]
fn wait_for_field(cluster: &Cluster, member: usize, field: &str, value: &str) {
    let condition = format!("{field} is {value:?}");
    eventually(&condition, || (cluster.report(member)?.text(field) == value).then_some(()));
}

/// Returns a value of this size that does not compress.
fn random_bytes(length: usize) -> Vec<u8> {
    let mut bytes = vec![0; length];
    fastrand::Rng::with_seed(length as u64).fill(&mut bytes);
    bytes
}
