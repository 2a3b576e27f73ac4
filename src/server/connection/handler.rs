//! What a connection asks of the session behind it.

use std::collections::VecDeque;
use std::time::Duration;

use bytes::BytesMut;
use resp::{DecodeError, Protocol, Request};

use super::super::parameters::Parameters;
use crate::config::OutputLimit;

/// What a handler wants next.
#[derive(Debug)]
pub enum Step<Ticket> {
    /// Nothing to wait for. Requests left in the queue are handled after the replies so far are
    /// written; a handler leaves them there when `out` has passed
    /// [`crate::server::limits::OUTPUT_TURN_BYTES`] or its time slice has ended.
    Idle,
    /// Wait for this, call [`ConnectionHandler::resume`], then `handle` again.
    Wait(Ticket),
    /// The first request would hold this thread up: call [`ConnectionHandler::handle_for_long`] on another.
    Long,
    /// Write the replies, then close.
    Close,
}

/// The session behind a connection: a plain state machine. Dropped when the connection ends, also
/// while it waits.
pub trait ConnectionHandler: Send + 'static {
    /// Ready once the handler can go on.
    type Ticket: Future<Output: Send> + Send + Unpin + 'static;

    /// Takes requests from the front, in order, and appends replies to `out`; stops early when it
    /// must wait. Called when requests are there, and after every `resume`, then perhaps with an
    /// empty queue: it only goes on with what it has begun.
    fn handle(
        &mut self,
        requests: &mut VecDeque<Request>,
        out: &mut BytesMut,
    ) -> Step<Self::Ticket>;

    /// The same after [`Step::Long`], on a thread that nobody else needs.
    fn handle_for_long(
        &mut self,
        requests: &mut VecDeque<Request>,
        out: &mut BytesMut,
    ) -> Step<Self::Ticket> {
        self.handle(requests, out)
    }

    /// The outcome of what the last `handle` waited for.
    fn resume(&mut self, outcome: <Self::Ticket as Future>::Output, out: &mut BytesMut);

    /// Whether the client is gone once it has closed its half of the connection, although something it asked for
    /// is not answered yet.
    fn ends_when_closed(&self) -> bool {
        false
    }

    /// Whether the first queued request has started and must get its outcome before a graceful close.
    fn awaits_outcome(&self) -> bool {
        false
    }

    /// How long the connection may be silent before TCP probes the other side; `None`: for ever.
    /// Asked once, at the start.
    fn keepalive(&self) -> Option<Duration> {
        Parameters::default().keepalive()
    }

    /// Returns how many bytes of replies may wait for the client.
    fn output_limit(&self) -> OutputLimit {
        OutputLimit::default()
    }

    /// Bytes were read from the client.
    fn on_read(&self, _bytes: usize) {}

    /// Bytes were written to the client.
    fn on_written(&self, _bytes: usize) {}

    /// Appends what the client is told without having asked just now. Called between replies, after
    /// [`crate::server::registry::Client::call`].
    fn deliver(&mut self, _out: &mut BytesMut) {}

    /// The client sent what cannot be understood, after requests that all have been handled. The
    /// connection is closed after the reply.
    fn on_decode_error(&mut self, error: DecodeError, out: &mut BytesMut) {
        error.reply().encode(Protocol::Resp2, out);
    }
}
