//! TCP keepalive, which detects that the other side of an idle connection is gone.

use std::io;
use std::time::Duration;

use rustix::net::sockopt::{
    set_socket_keepalive, set_tcp_keepcnt, set_tcp_keepidle, set_tcp_keepintvl,
};
use tokio::net::TcpStream;

/// The longest keepalive time that Linux accepts.
const KEEPALIVE_MAX: Duration = Duration::from_secs(32_767);

/// Enables TCP keepalive. Probes start after `idle`, and three lost probes close the connection. As
/// in Redis, a dead peer is thus detected after twice the idle time.
pub fn enable_keepalive(stream: &TcpStream, idle: Duration) -> io::Result<()> {
    let idle = idle.min(KEEPALIVE_MAX);
    set_socket_keepalive(stream, true)?;
    set_tcp_keepidle(stream, idle)?;
    set_tcp_keepintvl(stream, Duration::from_secs((idle.as_secs() / 3).max(1)))?;
    Ok(set_tcp_keepcnt(stream, 3)?)
}
