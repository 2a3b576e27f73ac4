//! Lets the clients of a proxy share one connection to the master, so that one system call carries many
//! requests, and a failover opens few sockets.
//!
//! Each client has a [`Substream`], which its relay and its session use like a socket. The proxy opens
//! one without a round trip. A [`Multiplexer`] turns the streams into `packet`s and back. It has no socket
//! or clock, so the simulator runs it too, and a `Carrier` gives it a socket.
//!
//! Invariants:
//! - A stream's number is never used again, so late bytes cannot reach another client.
//! - A stream sends only what its receiver has given credit for (`window`). So the receiver can always
//!   read the connection, and a client that does not read holds up no other.
//! - The receiver's streams are woken in the order in which the sender's were written (`output`).
//! - A reader gets all bytes that have arrived before it learns of the end of its stream.
//! - Input that breaks a rule ends the connection, and with it all streams.

mod carrier;
mod output;
mod packet;
mod window;

use std::collections::BTreeMap;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

pub(crate) use self::carrier::Carrier;
use self::output::Output;
use self::packet::{Decoder, Header, Kind, Piece, violation};
pub use self::window::WINDOW_BYTES_MIN;
use self::window::{WITHHELD_BYTES, Window};
pub use crate::client_memory::StreamBudget;
use crate::planted::{Bug, plants};

const CLOSED: &str = "the connection was closed";

/// An end of a shared connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Side {
    /// It opens the streams.
    Proxy,
    /// It accepts them.
    Node,
}

/// The streams at one end of a shared connection. Clones refer to the same end.
#[derive(Clone)]
pub struct Multiplexer(Arc<Mutex<State>>);

/// One client's part of a shared connection. Dropping it closes both directions.
pub struct Substream {
    multiplexer: Multiplexer,
    number: u64,
    is_deferred: bool,
}

struct State {
    side: Side,
    stream_budget: Arc<StreamBudget>,
    /// The streams that have a [`Substream`].
    streams: BTreeMap<u64, Box<Entry>>,
    next_number: u64,
    decoder: Decoder,
    output: Output,
    /// Why the connection has ended.
    end: Option<String>,
    /// When the socket last delivered a byte. It is `None` without a socket.
    heard_at: Option<Instant>,
}

struct Entry {
    window: Window,
    /// How many more bytes this side may send.
    credit: usize,
    turn: Turn,
    /// Whether the latest write has left bytes behind.
    has_begun_write: bool,
    has_sent_close: bool,
    /// Whether the other side has closed the stream, or the connection has ended.
    is_closed: bool,
    reader: Option<Waker>,
    writer: Option<Waker>,
}

/// A stream's place in the queue of [`Output`].
#[derive(Clone, Copy, PartialEq, Eq)]
enum Turn {
    None,
    Awaited,
    Given,
}

impl Multiplexer {
    /// Creates the end of a new connection, whose large buffers take their memory from `stream_budget`.
    pub fn new(side: Side, stream_budget: Arc<StreamBudget>) -> Multiplexer {
        let (streams, decoder, end, heard_at) = Default::default();
        let output = Output::new(stream_budget.empty_reservation());
        let state =
            State { side, stream_budget, streams, next_number: 0, decoder, output, end, heard_at };
        Multiplexer(Arc::new(Mutex::new(state)))
    }

    /// Opens a stream at the proxy's end. If the connection has ended, so has the stream.
    /// `is_deferred` asks the node to serve other streams first.
    pub fn open(&self, is_deferred: bool) -> Substream {
        let mut state = self.0.lock();
        let number = state.add_stream();
        let kind = if is_deferred { Kind::OpenDeferred } else { Kind::Open };
        state.output.push(Header::new(kind, number), &[]);
        Substream { multiplexer: self.clone(), number, is_deferred }
    }

    /// Takes bytes from the front of `input` until they are used up, or have opened a stream.
    ///
    /// # Errors
    /// The input breaks a rule, which has ended the connection.
    pub fn receive(&self, input: &mut &[u8]) -> io::Result<Option<Substream>> {
        let received = self.0.lock().receive(input);
        let opened = received.inspect_err(|error| self.end(error))?;
        Ok(opened.map(|header| Substream {
            multiplexer: self.clone(),
            number: header.stream,
            is_deferred: header.kind == Kind::OpenDeferred,
        }))
    }

    /// Replaces bytes that have been sent with the next ones. `owner` is woken when there may be more, and
    /// should let the streams run before it calls again.
    pub fn take_output(&self, sent: &mut Vec<u8>, owner: &Waker) {
        let State { output, streams, stream_budget, .. } = &mut *self.0.lock();
        output.set_restricts(stream_budget.is_exceeded());
        remember(&mut output.owner, owner);
        output.take(sent, |number| {
            if let Some(entry) = streams.get_mut(&number) {
                entry.turn = Turn::Given;
                wake(&mut entry.writer);
            }
        });
    }

    /// Ends the connection and all streams.
    pub fn end(&self, cause: &io::Error) {
        self.end_with(cause, Entry::close);
    }

    /// Like [`Multiplexer::end`], for a caller that knows that the streams will be woken anyway.
    pub(super) fn end_silently(&self, cause: &io::Error) {
        self.end_with(cause, |entry| entry.is_closed = true);
    }

    fn end_with(&self, cause: &io::Error, close: fn(&mut Entry)) {
        let mut state = self.0.lock();
        if state.end.is_none() {
            state.end = Some(cause.to_string());
            state.streams.values_mut().for_each(|entry| close(entry));
            wake(&mut state.output.owner);
        }
    }

    /// Stops waking the streams that exist now, for a caller that will wake each of them to drop it. They
    /// still get the bytes that arrive until then.
    pub fn mute(&self) {
        self.0
            .lock()
            .streams
            .values_mut()
            .for_each(|entry| (entry.reader, entry.writer) = (None, None));
    }

    /// Returns whether the connection has ended.
    pub fn has_ended(&self) -> bool {
        self.0.lock().end.is_some()
    }

    fn has_streams(&self) -> bool {
        !self.0.lock().streams.is_empty()
    }

    /// Returns whether to read from the socket. A proxy always does, so the two sides cannot wait for
    /// each other.
    fn wants_input(&self) -> bool {
        let state = self.0.lock();
        state.side == Side::Proxy || !state.output.is_flooded()
    }
}

impl State {
    fn add_stream(&mut self) -> u64 {
        let entry = Entry {
            window: Window::new(self.stream_budget.empty_reservation()),
            credit: WINDOW_BYTES_MIN,
            turn: Turn::None,
            has_begun_write: false,
            has_sent_close: false,
            is_closed: self.end.is_some(),
            reader: None,
            writer: None,
        };
        self.streams.insert(self.next_number, Box::new(entry));
        self.next_number += 1;
        self.next_number - 1
    }

    /// Returns the header that has opened a stream, if there is one.
    fn receive(&mut self, input: &mut &[u8]) -> io::Result<Option<Header>> {
        if let Some(cause) = &self.end {
            return Err(io::Error::other(cause.clone()));
        }
        while let Some(piece) = self.decoder.next(input)? {
            match piece {
                Piece::Header(header @ Header { kind: Kind::Open | Kind::OpenDeferred, .. }) => {
                    if self.side == Side::Proxy || header.stream != self.next_number {
                        return Err(violation("a stream with the wrong number"));
                    }
                    self.add_stream();
                    return Ok(Some(header));
                }
                Piece::Header(Header {
                    kind: kind @ (Kind::Restrict | Kind::Unrestrict), ..
                }) => {
                    self.output.is_restricted = kind == Kind::Restrict;
                }
                Piece::Header(header) => self.receive_header(header)?,
                Piece::Bytes(number, bytes) => {
                    let entry = match plants(Bug::LateBytesReachNextStream) {
                        true => self.streams.range_mut(number..).next().map(|(_, entry)| entry),
                        false => self.streams.get_mut(&number),
                    };
                    if let Some(entry) = entry {
                        entry.window.receive(bytes);
                        wake(&mut entry.reader);
                    }
                }
            }
        }
        Ok(None)
    }

    fn receive_header(&mut self, header: Header) -> io::Result<()> {
        let entry = match self.streams.get_mut(&header.stream) {
            Some(entry) if !entry.is_closed => entry,
            // The packet was on its way when this side dropped the stream.
            None if header.stream < self.next_number => return Ok(()),
            _ => return Err(violation("a packet for a stream that is not open")),
        };
        if header.kind == Kind::Close {
            entry.close();
        }
        if header.length > 0 {
            entry.window.expect(&header)?;
        }
        entry.credit = entry.credit.saturating_add(header.credit as usize);
        if header.credit > 0 && entry.turn != Turn::Awaited {
            wake(&mut entry.writer);
        }
        Ok(())
    }
}

impl Entry {
    fn close(&mut self) {
        self.is_closed = true;
        wake(&mut self.reader);
        wake(&mut self.writer);
    }

    fn send_close(&mut self, number: u64, output: &mut Output) {
        if !std::mem::replace(&mut self.has_sent_close, true) {
            output.push(Header::new(Kind::Close, number), &[]);
        }
    }
}

impl Substream {
    /// Passes `work` the stream's entry, the output, and the cause for the error of a closed stream.
    fn with<T>(&self, work: impl FnOnce(&mut Entry, &mut Output, &str) -> T) -> T {
        let State { streams, output, end, .. } = &mut *self.multiplexer.0.lock();
        let entry = streams.get_mut(&self.number).expect("a stream has an entry until its drop");
        work(entry, output, end.as_deref().unwrap_or(CLOSED))
    }

    /// Returns whether the proxy has asked the node to serve other streams first.
    pub(crate) fn is_deferred(&self) -> bool {
        self.is_deferred
    }

    /// Ends the stream's whole connection if that has delivered nothing for so long. Its socket would
    /// otherwise go on trying to deliver what the proxy has given up.
    pub(super) fn reset_if_silent_for(&self, longest: Duration) {
        if self.multiplexer.0.lock().heard_at.is_some_and(|at| at.elapsed() >= longest) {
            self.multiplexer.end(&io::Error::other("the connection has fallen silent"));
        }
    }

    /// Completes once the other side has closed the stream, without consuming input.
    pub(crate) fn poll_closed(&self, context: &mut Context) -> Poll<()> {
        self.with(|entry, _, _| match entry.is_closed {
            true => Poll::Ready(()),
            false => sleep(&mut entry.reader, context),
        })
    }
}

impl AsyncRead for Substream {
    /// The end of a stream is an error, as after a reset. No side closes only one direction.
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        into: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.with(|entry, output, cause| {
            let read = match (entry.window.is_empty(), entry.is_closed) {
                (true, true) => return Poll::Ready(Err(reset(cause))),
                (true, false) => sleep(&mut entry.reader, context),
                (false, _) => {
                    entry.window.read(into, output.restricts());
                    Poll::Ready(Ok(()))
                }
            };
            let credit = match read {
                _ if entry.is_closed || entry.has_sent_close => 0,
                Poll::Ready(_) => entry.window.grant_after_read(output.restricts()),
                Poll::Pending => {
                    entry.window.grant_before_sleep(output.restricts(), into.remaining())
                }
            };
            if credit > 0 {
                output.push(Header { credit, ..Header::new(Kind::Data, self.number) }, &[]);
            }
            read
        })
    }
}

impl AsyncWrite for Substream {
    fn poll_write(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.with(|entry, output, cause| {
            if entry.is_closed || entry.has_sent_close {
                return Poll::Ready(Err(reset(cause)));
            }
            let credit = match output.is_restricted {
                _ if plants(Bug::StreamCreditIgnored) => usize::MAX,
                true => entry.credit.saturating_sub(WITHHELD_BYTES),
                false => entry.credit,
            };
            if credit == 0 || entry.turn == Turn::Awaited {
                return sleep(&mut entry.writer, context);
            }
            let allowed = bytes.len().min(credit);
            let Some(count) = output.room_for(allowed, entry.turn == Turn::Given) else {
                entry.turn = Turn::Awaited;
                output.await_turn(self.number, allowed, entry.has_begun_write);
                return sleep(&mut entry.writer, context);
            };
            (entry.turn, entry.credit) = (Turn::None, entry.credit.saturating_sub(count));
            entry.has_begun_write = count < bytes.len();
            let header = Header {
                length: count as u32,
                waiting: u32::try_from(bytes.len() - count).unwrap_or(u32::MAX),
                credit: entry.window.grant_with_bytes(output.restricts()),
                ..Header::new(Kind::Data, self.number)
            };
            output.push(header, &bytes[..count]);
            Poll::Ready(Ok(count))
        })
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.with(|entry, output, _| entry.send_close(self.number, output));
        Poll::Ready(Ok(()))
    }
}

impl Drop for Substream {
    fn drop(&mut self) {
        let State { streams, output, .. } = &mut *self.multiplexer.0.lock();
        if let Some(mut entry) = streams.remove(&self.number) {
            entry.send_close(self.number, output);
        }
        // The owner waits for the end of the last stream.
        if streams.is_empty() {
            wake(&mut output.owner);
        }
    }
}

fn wake(task: &mut Option<Waker>) {
    task.take().into_iter().for_each(Waker::wake);
}

fn remember(task: &mut Option<Waker>, waker: &Waker) {
    if !task.as_ref().is_some_and(|known| known.will_wake(waker)) {
        *task = Some(waker.clone());
    }
}

fn sleep<T>(task: &mut Option<Waker>, context: &Context) -> Poll<T> {
    remember(task, context.waker());
    Poll::Pending
}

fn reset(cause: &str) -> io::Error {
    io::Error::new(io::ErrorKind::ConnectionReset, cause)
}
