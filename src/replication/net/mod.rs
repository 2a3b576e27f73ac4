//! The transport for all connections: from clients, between nodes, and from the command line tools.
//!
//! [`Stream::connect`] opens an outgoing connection, and [`Stream::accept`] wraps an incoming one.
//! [`BlockingStream`] is the counterpart for code that runs without Tokio. No other module opens a
//! connection or knows how its bytes are carried.
//!
//! Every stream begins as plain TCP, and [`tls`] secures it in a second step. An error of `connect`
//! therefore means that no server was reached, and every later error means that one was.
//!
//! TLS buffers written bytes, so callers must flush after writing. Plain TCP does not buffer, and
//! flushing it costs nothing.

mod any_stream;
mod blocking;
mod growing_timeout;
pub mod http;
mod keepalive;
mod log_limit;
mod name_servers;
mod pipe;
mod resolver;
mod stream;
pub mod tasks;
pub mod tls;

pub use any_stream::AnyStream;
pub use blocking::BlockingStream;
pub use growing_timeout::GrowingTimeout;
pub use keepalive::enable_keepalive;
pub use log_limit::LogLimit;
pub use pipe::{BeforeClose, Pipe};
pub use resolver::resolve;
pub use stream::{Detached, ReadHalf, Stream, WriteHalf};
pub use tls::{ClientTls, ClientTlsOptions};

/// Returns the host of `host:port`, without the brackets of an IPv6 address.
pub fn host_of(address: &str) -> &str {
    let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
    host.trim_start_matches('[').trim_end_matches(']')
}

/// Returns whether an error means only that the other side has closed the connection.
pub fn is_closed(error: &std::io::Error) -> bool {
    use std::io::ErrorKind::{BrokenPipe, ConnectionReset, UnexpectedEof};
    matches!(error.kind(), UnexpectedEof | ConnectionReset | BrokenPipe)
}
