//! Asks the machine's name servers whether a name was removed.
//!
//! The C library cannot tell. It reports the result of the last source in `nsswitch.conf`, so an outage
//! of DNS can look like a name that does not exist.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};
use std::time::Duration;

const PORT: u16 = 53;
const REPLY_TIMEOUT: Duration = Duration::from_secs(1);
/// The response codes of RFC 1035, 4.1.1.
const NO_ERROR: u8 = 0;
const NO_SUCH_NAME: u8 = 3;

/// Returns whether DNS answers that `host` has no address. It blocks.
pub(super) fn deny(host: &str) -> bool {
    let config = std::fs::read_to_string("/etc/resolv.conf").unwrap_or_default();
    let (mut servers, mut domains) = (Vec::new(), Vec::new());
    for line in config.lines() {
        let mut words = line.split_whitespace().take_while(|it| !it.starts_with(['#', ';']));
        match words.next() {
            Some("nameserver") => servers.extend(words.find_map(|it| it.parse::<IpAddr>().ok())),
            Some("search" | "domain") if !host.ends_with('.') => domains = words.collect(),
            _ => {}
        }
    }
    // The addresses may have come from any of the search domains.
    domains.into_iter().chain([""]).all(|domain| {
        let name = format!("{host}.{domain}");
        servers.iter().find_map(|ip| is_absent(SocketAddr::new(*ip, PORT), &name)) == Some(true)
    })
}

/// Returns whether `name` has no IPv4 address, or `None` if the server fails or is silent.
fn is_absent(server: SocketAddr, name: &str) -> Option<bool> {
    // The header asks for recursion, and announces one question.
    let mut query = vec![fastrand::u8(..), fastrand::u8(..), 1, 0, 0, 1, 0, 0, 0, 0, 0, 0];
    for label in name.split('.').filter(|label| !label.is_empty()) {
        query.push(u8::try_from(label.len()).ok()?);
        query.extend_from_slice(label.as_bytes());
    }
    // The name ends, and the type A and the class IN follow.
    query.extend_from_slice(&[0, 0, 1, 0, 1]);
    let any: IpAddr =
        if server.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
    let socket = UdpSocket::bind((any, 0)).ok()?;
    socket.set_read_timeout(Some(REPLY_TIMEOUT)).ok()?;
    socket.connect(server).and_then(|()| socket.send(&query)).ok()?;
    let mut header = [0; 12];
    let is_reply = socket.recv(&mut header).ok()? == header.len() && header[..2] == query[..2];
    // A truncated reply and a referral have no records either.
    let (is_whole, is_authority) = (header[2] & 2 == 0, header[2] & 4 != 0);
    let is_final = is_whole && (is_authority || header[3] & 0x80 != 0);
    match header[3] & 0xf {
        NO_SUCH_NAME if is_reply => Some(true),
        NO_ERROR if is_reply && is_final => Some(header[6..8] == [0, 0]),
        _ => None,
    }
}
