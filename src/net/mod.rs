//! The transport for all connections: from clients, between nodes, and from the command line tools.
//!
//! [`Stream::connect`] opens an outgoing connection, and [`Stream::accept`] wraps an incoming one.
//! [`BlockingStream`] is the counterpart for code that runs without Tokio. No other module opens a
//! connection or knows how its bytes are carried, so another transport such as TLS is added here.
//!
//! A transport may buffer written bytes, so callers must flush after writing. Plain TCP does not
//! buffer, and flushing it costs nothing.

mod blocking;
mod stream;

pub use blocking::BlockingStream;
pub use stream::{ReadHalf, Stream, WriteHalf};
