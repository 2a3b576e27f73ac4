//! The connections whose clients have left, to a master that shares none. They spare the next clients the
//! handshakes.
//!
//! The node ends a client's session before it confirms [`Control::Release`], and makes a new one for the next
//! client. A connection on which anything else arrives is closed.

use std::collections::VecDeque;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Waker};
use std::time::Duration;

use bytes::BytesMut;
use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, ReadBuf};
use tokio::time::{Instant, sleep_until, timeout};

use super::control::{Control, RELEASED};
use super::transport::Transport;
use crate::net::AnyStream;
use crate::net::tasks;

/// The most spare connections.
const SPARES_MAX: usize = 256;
/// How long a connection without a client is kept. It counts towards the master's `maxclients` meanwhile.
pub const KEPT_FOR: Duration = Duration::from_secs(2);

#[derive(Default)]
pub struct Spares(Mutex<State>);

#[derive(Default)]
struct State {
    /// The last is used first, so that the others can expire.
    spares: VecDeque<Spare>,
    /// The number of connections whose release is not confirmed yet.
    releasing: usize,
    /// Whether a task is waiting to close the oldest.
    is_expiring: bool,
}

struct Spare {
    stream: AnyStream,
    master: u64,
    expires_at: Instant,
}

impl Spares {
    /// Returns an open connection to the master with this number.
    pub fn take(&self, master: u64) -> Option<AnyStream> {
        std::iter::from_fn(|| self.0.lock().spares.pop_back()).find_map(|mut spare| {
            let (mut byte, mut context) = ([0], Context::from_waker(Waker::noop()));
            let read =
                Pin::new(&mut spare.stream).poll_read(&mut context, &mut ReadBuf::new(&mut byte));
            (spare.master == master && read.is_pending()).then_some(spare.stream)
        })
    }

    /// Ends the client of a connection, and keeps the connection if there is room.
    pub fn give_back(self: &Arc<Self>, stream: AnyStream, master: u64) {
        let mut state = self.0.lock();
        if state.spares.len() + state.releasing < SPARES_MAX {
            state.releasing += 1;
            drop(state);
            tasks::spawn(self.clone().keep(stream, master));
        }
    }

    async fn keep(self: Arc<Self>, stream: AnyStream, master: u64) {
        let released = timeout(KEPT_FOR, release(stream)).await.ok().flatten();
        let expires_at = Instant::now() + KEPT_FOR;
        let must_expire = {
            let mut state = self.0.lock();
            state.releasing -= 1;
            state.spares.extend(released.map(|stream| Spare { stream, master, expires_at }));
            !std::mem::replace(&mut state.is_expiring, true)
        };
        while must_expire && let Some(next) = self.close_expired() {
            sleep_until(next).await;
        }
    }

    /// Returns when the next connection expires, if any is left.
    fn close_expired(&self) -> Option<Instant> {
        let (mut state, now) = (self.0.lock(), Instant::now());
        state.spares.retain(|spare| now < spare.expires_at);
        state.is_expiring = !state.spares.is_empty();
        state.spares.front().map(|spare| spare.expires_at)
    }
}

/// Tells the master that a subscriber has gone for good, so that it stops counting it at once. Messages may
/// still arrive, so the connection is not kept.
pub fn release_subscriber(stream: Transport) {
    tasks::spawn(async move { drop(timeout(KEPT_FOR, release(stream)).await) });
}

async fn release<S: AsyncRead + AsyncWrite + Unpin>(mut stream: S) -> Option<S> {
    let (mut request, mut reply) = (BytesMut::new(), [0; RELEASED.len()]);
    Control::Release.encode(&mut request);
    stream.write_all(&request).await.ok()?;
    stream.flush().await.ok()?;
    stream.read_exact(&mut reply).await.ok()?;
    (reply == RELEASED).then_some(stream)
}
