//! One client's connection: bytes to requests, requests to the handler, replies to bytes.
//!
//! A task that stays on the I/O thread it was given to. It works in turns: decode what has arrived, let the
//! handler answer, write all its replies at once, read again. Invariants: replies leave in the order of the
//! requests; an idle connection keeps no buffer, or soon none; a request is dropped only with the whole connection.
//!
//! A client may write a whole pipeline before it reads. So the connection goes on reading while replies wait, and
//! handles requests as long as the waiting replies are smaller than the waiting requests. Unless an output limit
//! allows more, a client that does not read therefore costs one turn's output and twice what it has sent.

pub mod announced;
mod backlog;
mod handler;
mod input;
pub mod listener;
pub mod loading;
#[cfg(test)]
mod tests;
mod thread_buffers;
mod wrong_protocol;

use std::future::poll_fn;
use std::io;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::{Buf, BytesMut};
use resp::Protocol;
use tokio::io::{AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::task::{consume_budget, spawn_blocking, yield_now};
use tokio::time::{Instant, sleep_until, timeout};

use self::backlog::Backlog;
pub use self::handler::{ConnectionHandler, Step};
use self::input::{Intake, READ_AHEAD_BYTES, Undecodable};
use super::io_threads::LONG_STEP_THREADS_MAX;
use super::limits::{ConnectionLimits, OutputWatch};
use super::registry::Registration;
use crate::net::Stream;

/// How long what a client still sends is read and dropped before closing. Closing with unread bytes
/// would reset the connection, and with it replies that the client has not read yet.
const LINGER: Duration = Duration::from_secs(1);

/// Why a connection ends.
enum End {
    /// After replies that the client should be able to read.
    Orderly,
    /// It is of no use any more, or must go at once.
    AtOnce,
}

impl From<io::Error> for End {
    fn from(_: io::Error) -> End {
        End::AtOnce
    }
}

/// How a connection goes on.
enum Next {
    Turn,
    /// The handler needs a thread that it may hold up.
    LongTurn(OwnedSemaphorePermit),
}

thread_local! {
    /// One permit for each blocking thread of this I/O thread. Connections wait here and not in the pool's queue, where
    /// the requests of clients that have left would still run.
    static LONG_TURNS: Arc<Semaphore> = Arc::new(Semaphore::new(LONG_STEP_THREADS_MAX));
}

/// Whether a client may still send.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Sending {
    Open,
    /// It closed its half, at this time.
    Closed(Instant),
}

/// A connection and its handler.
pub struct Connection<H: ConnectionHandler> {
    stream: Stream,
    state: Box<State<H>>,
}

/// All of a connection but its stream.
struct State<H: ConnectionHandler> {
    handler: H,
    registration: Registration,
    limits: ConnectionLimits,
    intake: Intake,
    /// The replies of this turn.
    out: BytesMut,
    /// Earlier replies that the socket has not taken.
    backlog: Backlog,
    /// Whether bytes were written to the stream since it was last flushed.
    needs_flush: bool,
    /// When bytes were last read or written while there was a backlog.
    progress_at: Option<Instant>,
    watch: OutputWatch,
    sending: Sending,
}

impl<H: ConnectionHandler> Connection<H> {
    /// Of a client that was just accepted.
    pub fn new(
        stream: Stream,
        handler: H,
        registration: Registration,
        limits: ConnectionLimits,
    ) -> Connection<H> {
        let state = State {
            handler,
            registration,
            limits,
            intake: Intake::new(limits.requests),
            out: BytesMut::new(),
            backlog: Backlog::default(),
            needs_flush: false,
            progress_at: None,
            watch: OutputWatch::default(),
            sending: Sending::Open,
        };
        Connection { stream, state: Box::new(state) }
    }

    /// Runs until it ends.
    pub async fn run(mut self) {
        let mut begun = None;
        loop {
            let next = match begun.take() {
                Some(step) => self.go_on(step).await,
                None => self.turn().await,
            };
            match next {
                Ok(Next::Turn) => {}
                Ok(Next::LongTurn(permit)) => {
                    let Connection { stream, mut state } = self;
                    let handled = spawn_blocking(move || {
                        let step = state
                            .handler
                            .handle_for_long(&mut state.intake.requests, &mut state.out);
                        drop(permit);
                        (state, step)
                    });
                    // It is not run any more when the node stops.
                    let Ok((state, step)) = handled.await else { return };
                    self = Connection { stream, state };
                    // Nothing was written meanwhile, which is not the client's fault.
                    self.state.progress_at = None;
                    begun = Some(step);
                }
                Err(End::Orderly) => return self.linger().await,
                Err(End::AtOnce) => return,
            }
            // A client that always has more to say must not keep its thread to itself.
            consume_budget().await;
        }
    }

    /// Handles what is there, or waits for more.
    async fn turn(&mut self) -> Result<Next, End> {
        let state = &mut *self.state;
        if state.registration.client().take_call() {
            thread_buffers::borrow(&mut state.out);
            state.handler.deliver(&mut state.out);
            self.write().await?;
        }
        let state = &mut *self.state;
        if state.registration.client().take_rest() {
            state.intake.rest();
        }
        if state.registration.client().must_finish() {
            return Err(End::Orderly);
        }
        state.intake.decode();
        if !state.intake.requests.is_empty() {
            state.registration.client().touch();
            state.tell_input();
            let step = state.handle();
            return self.go_on(step).await;
        }
        match (state.intake.undecodable, state.sending) {
            (Some(Undecodable::Malformed(error)), _) => {
                state.handler.on_decode_error(error, &mut state.out);
                self.write().await?;
                Err(End::Orderly)
            }
            (Some(Undecodable::Stranger(stranger)), _) => {
                let address = state.registration.client().address();
                let language = stranger.language();
                tracing::warn!("closed a connection from {address}: it speaks {language}");
                stranger.reply().encode(Protocol::Resp2, &mut state.out);
                self.write().await?;
                Err(End::Orderly)
            }
            (None, _) if state.has_unsent_output() => {
                let client = state.registration.client().clone();
                tokio::select! {
                    biased;
                    () = client.told() => {}
                    transferred = self.transfer(usize::MAX) => transferred?,
                }
                Ok(Next::Turn)
            }
            (None, Sending::Closed(_)) => Err(End::AtOnce),
            (None, Sending::Open) => {
                state.intake.make_room(state.registration.announced_bytes());
                state.tell_input();
                tokio::select! {
                    biased;
                    count = state.intake.read(&mut self.stream) => state.took(count?),
                    // The next turn sees what for.
                    () = state.registration.client().told() => {}
                }
                Ok(Next::Turn)
            }
        }
    }

    /// Writes replies and waits, until the handler has nothing to wait for.
    async fn go_on(&mut self, mut step: Step<H::Ticket>) -> Result<Next, End> {
        loop {
            self.write().await?;
            match step {
                Step::Idle => {
                    let intake = &mut self.state.intake;
                    if intake.requests.is_empty() {
                        intake.end_turn();
                    }
                    if !intake.requests.is_empty() || intake.undecoded_bytes() > 0 {
                        // A pipeline lets the other connections of its thread go first.
                        yield_now().await;
                    }
                    return Ok(Next::Turn);
                }
                Step::Long => {
                    let turn = Box::pin(LONG_TURNS.with(Arc::clone).acquire_owned());
                    return self.wait_for(turn).await?.map(Next::LongTurn).map_err(|_| End::AtOnce);
                }
                Step::Close => return Err(End::Orderly),
                Step::Wait(ticket) => {
                    let outcome = self.wait_for(ticket).await?;
                    let state = &mut *self.state;
                    thread_buffers::borrow(&mut state.out);
                    state.handler.resume(outcome, &mut state.out);
                    if state.registration.client().take_call() {
                        state.handler.deliver(&mut state.out);
                    }
                    if state.registration.client().must_finish() && !state.handler.awaits_outcome()
                    {
                        // Only what was begun is answered.
                        state.intake.requests.clear();
                    }
                }
            }
            step = self.state.handle();
        }
    }

    async fn wait_for<T>(&mut self, mut ticket: impl Future<Output = T> + Unpin) -> Result<T, End> {
        loop {
            let state = &*self.state;
            // The end of the input can only be seen behind all that was sent before it.
            let watches_end = state.handler.ends_when_closed();
            let is_full = state.intake.undecoded_bytes() >= state.limits.input_bytes_max;
            let half_closed_end = match state.sending {
                Sending::Open if watches_end && is_full => {
                    return Err(state.close("it has sent too much behind a blocking command"));
                }
                Sending::Open => None,
                Sending::Closed(_) if watches_end => return Err(End::AtOnce),
                Sending::Closed(_) if state.has_unsent_output() => None,
                Sending::Closed(since) => Some(since + state.limits.half_closed_timeout),
            };
            let read_bytes = if watches_end { usize::MAX } else { READ_AHEAD_BYTES };
            tokio::select! {
                biased;
                outcome = &mut ticket => return Ok(outcome),
                transferred = self.transfer(read_bytes) => transferred?,
                () = until(half_closed_end) => return Err(End::AtOnce),
            }
        }
    }

    /// Writes the replies of a turn. Returns when the backlog is small enough for the next turn.
    async fn write(&mut self) -> Result<(), End> {
        let state = &mut *self.state;
        state.check_output()?;
        while state.backlog.bytes() == 0 && !state.out.is_empty() {
            let written = poll_fn(|context| {
                Poll::Ready(Pin::new(&mut self.stream).poll_write(context, &state.out))
            });
            let Poll::Ready(written) = written.await else { break };
            let count = state.wrote(written)?;
            state.out.advance(count);
        }
        state.backlog.push(&mut state.out);
        thread_buffers::give_back(&mut state.out);
        if state.has_unsent_output() {
            // Without a wait: replies leave while further requests are handled.
            let written =
                poll_fn(|context| Poll::Ready(state.poll_write(&mut self.stream, context)));
            if let Poll::Ready(written) = written.await {
                written?;
            }
        }
        while self.state.backlog.bytes() > self.state.backlog_bytes_max() {
            self.transfer(usize::MAX).await?;
        }
        Ok(())
    }

    /// Waits until some of the backlog is written or some input is read. Reads only while less than `read_bytes`
    /// is buffered. Cancel safe.
    async fn transfer(&mut self, read_bytes: usize) -> Result<(), End> {
        let Connection { stream, state } = self;
        state.check_output()?;
        let deadline = state.output_deadline();
        let reads = state.sending == Sending::Open
            && state.intake.undecoded_bytes() < read_bytes.min(state.limits.input_bytes_max);
        let client = state.registration.client().clone();
        let transferred = poll_fn(|context| {
            if let Poll::Ready(written) = state.poll_write(stream, context) {
                return Poll::Ready(written);
            }
            if !reads {
                return Poll::Pending;
            }
            let read = pin!(state.intake.read_ahead(stream)).poll(context);
            read.map(|count| {
                state.took(count?);
                state.tell_input();
                Ok(())
            })
        });
        tokio::select! {
            biased;
            () = client.killed() => Err(End::AtOnce),
            transferred = transferred => transferred,
            () = until(deadline) => Err(state.close("it does not take its replies")),
        }
    }

    /// Tells the client that there is no more, and gives it a little time to read what there is.
    async fn linger(mut self) {
        while self.state.has_unsent_output() {
            if self.transfer(usize::MAX).await.is_err() {
                return;
            }
        }
        let Connection { mut stream, state } = self;
        let State { handler, registration, .. } = *state;
        // For all others the client is gone.
        drop(handler);
        if stream.shutdown().await.is_err() {
            return;
        }
        let mut ignored = vec![0; 16 * 1024];
        let drained = async { while let Ok(1..) = stream.read(&mut ignored).await {} };
        tokio::select! {
            _ = timeout(LINGER, drained) => {}
            () = registration.client().killed() => {}
        }
    }
}

impl<H: ConnectionHandler> State<H> {
    fn handle(&mut self) -> Step<H::Ticket> {
        thread_buffers::borrow(&mut self.out);
        self.handler.handle(&mut self.intake.requests, &mut self.out)
    }

    /// For CLIENT LIST.
    fn tell_input(&self) {
        let Intake { buffer, decoded_bytes, .. } = &self.intake;
        let received = decoded_bytes + self.intake.undecoded_bytes();
        let room = buffer.capacity() - buffer.len();
        self.registration.client().set_input_bytes(received, room);
    }

    fn took(&mut self, count: usize) {
        self.handler.on_read(count);
        self.progress_at = None;
        if self.intake.buffer.len() > count {
            // A request that comes in pieces: the client is busy saying it.
            self.registration.client().touch();
        }
        if count == 0 {
            self.sending = Sending::Closed(Instant::now());
        }
        self.intake.took(count);
    }

    /// Writes some of the backlog. Pending also when there is none.
    fn poll_write(&mut self, stream: &mut Stream, context: &mut Context) -> Poll<Result<(), End>> {
        let Some(bytes) = self.backlog.front() else { return self.poll_flush(stream, context) };
        Pin::new(stream).poll_write(context, bytes).map(|written| {
            let count = self.wrote(written)?;
            self.backlog.advance(count);
            if let Sending::Closed(since) = &mut self.sending {
                *since = Instant::now();
            }
            self.check_output()
        })
    }

    /// Flushes the stream. Returns `Pending` if there is nothing to flush.
    fn poll_flush(&mut self, stream: &mut Stream, context: &mut Context) -> Poll<Result<(), End>> {
        if !self.needs_flush {
            return Poll::Pending;
        }
        ready!(Pin::new(stream).poll_flush(context))?;
        (self.needs_flush, self.progress_at) = (false, None);
        Poll::Ready(Ok(()))
    }

    /// Returns whether replies wait in the backlog or in the stream's own buffer.
    fn has_unsent_output(&self) -> bool {
        self.backlog.bytes() > 0 || self.needs_flush
    }

    /// Returns how many bytes a write has taken.
    fn wrote(&mut self, written: io::Result<usize>) -> Result<usize, End> {
        let count @ 1.. = written? else { return Err(End::AtOnce) };
        self.handler.on_written(count);
        self.needs_flush = true;
        self.progress_at = None;
        Ok(count)
    }

    /// Returns the backlog up to which further requests are handled. With an output limit the backlog grows until
    /// that limit closes the connection, as in Redis.
    fn backlog_bytes_max(&self) -> usize {
        let limit = self.handler.output_limit();
        match limit.hard_bytes.max(limit.soft_bytes) {
            0 => self.intake.undecoded_bytes(),
            bytes => usize::try_from(bytes).unwrap_or(usize::MAX),
        }
    }

    /// Ends the connection if its output exceeds `client-output-buffer-limit`.
    fn check_output(&mut self) -> Result<(), End> {
        self.registration.client().set_output_bytes(self.backlog.bytes());
        let bytes = self.backlog.bytes() + self.out.len();
        match self.watch.is_exceeded(self.handler.output_limit(), bytes) {
            true => Err(self.close("its replies exceed client-output-buffer-limit")),
            false => Ok(()),
        }
    }

    /// Returns when the connection ends if the client neither reads nor sends.
    fn output_deadline(&mut self) -> Option<Instant> {
        if !self.has_unsent_output() {
            return None;
        }
        let stalled =
            *self.progress_at.get_or_insert_with(Instant::now) + self.limits.drain_timeout;
        let soft = self.watch.deadline(self.handler.output_limit()).map(Instant::from_std);
        Some(soft.map_or(stalled, |soft| soft.min(stalled)))
    }

    fn close(&self, reason: &str) -> End {
        tracing::warn!(
            "closed the connection of client {} from {}: {reason}; {} bytes of replies and {} of \
             requests wait",
            self.registration.client().id(),
            self.registration.client().address(),
            self.backlog.bytes() + self.out.len(),
            self.intake.undecoded_bytes(),
        );
        End::AtOnce
    }
}

/// Waits until the deadline, or for ever without one.
async fn until(deadline: Option<Instant>) {
    match deadline {
        Some(deadline) => sleep_until(deadline).await,
        None => std::future::pending().await,
    }
}
