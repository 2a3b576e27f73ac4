//! Refuses the clients beyond `maxclients`.
//!
//! A refused connection still gets the answer to a proxy's probe. A proxy needs the master's current log index
//! for the writes of the clients that have been admitted.

use std::sync::{Arc, OnceLock};

use bytes::BytesMut;
use resp::{Protocol, Reply};
use tokio::io::AsyncReadExt;
use tokio::net::TcpStream;
use tokio::sync::Semaphore;
use tokio::time::timeout;

use super::opening::{ClientPortTls, REFUSED_LINGER};
use crate::net::tasks;
use crate::net::{AnyStream, Stream};
use crate::proxy::protocol::Message;

/// The most refusals that wait for a TLS handshake or a probe at once. Each holds a file descriptor.
const REFUSALS_MAX: usize = 32;
const TOO_MANY_CLIENTS: &[u8] = b"-ERR max number of clients reached\r\n";

/// The refusals of the ports that share one limit.
pub(super) struct Refusals {
    turns: Arc<Semaphore>,
    /// Returns the reply to a probe, on a node that serves proxies.
    pub answer_probe: OnceLock<Box<dyn Fn() -> Reply + Send + Sync>>,
}

impl Refusals {
    pub fn new() -> Refusals {
        Refusals { turns: Arc::new(Semaphore::new(REFUSALS_MAX)), answer_probe: OnceLock::new() }
    }

    /// Tells a new client that there are too many. This is best effort: if it fails, the client sees only that
    /// the connection was closed.
    pub async fn refuse_new(self: &Arc<Self>, socket: TcpStream, tls: Option<Arc<ClientPortTls>>) {
        let turn = match &tls {
            // Further clients stay in the kernel's queue until a refusal has ended.
            Some(_) => self.turns.clone().acquire_owned().await.ok(),
            None => self.answer_probe.get().and(self.turns.clone().try_acquire_owned().ok()),
        };
        let Some(turn) = turn else {
            let _ = socket.try_write(TOO_MANY_CLIENTS);
            return;
        };
        let stream = socket.into_std().and_then(|socket| Stream::adopt(socket.into()));
        let (Ok(stream), refusals) = (stream, self.clone()) else { return };
        tasks::spawn(async move {
            let stream = match &tls {
                Some(tls) => tls.open_refused(stream).await,
                None => Some(stream),
            };
            if let Some(stream) = stream {
                let may_probe = stream.is_tls() || tls.is_none_or(|tls| !tls.is_required());
                refusals.refuse(AnyStream::Socket(stream), may_probe).await;
            }
            drop(turn);
        });
    }

    /// Sends the error on an open stream, and closes it.
    pub async fn refuse(&self, mut stream: AnyStream, may_probe: bool) {
        let exchange = async {
            stream.send(TOO_MANY_CLIENTS).await.ok()?;
            let answer = self.answer_probe.get().filter(|_| may_probe)?;
            receive_probe(&mut stream).await?;
            let mut reply = BytesMut::new();
            answer().encode(Protocol::Resp2, &mut reply);
            stream.send(&reply).await.ok()
        };
        let _ = timeout(REFUSED_LINGER, exchange).await;
        stream.linger(REFUSED_LINGER).await;
    }
}

/// Returns `None` as soon as the input is known to be no probe.
async fn receive_probe(stream: &mut AnyStream) -> Option<()> {
    let (mut probe, mut received) = (BytesMut::new(), BytesMut::new());
    Message::Probe.encode(&mut probe);
    while received != probe {
        let count = stream.read_buf(&mut received).await.ok()?;
        if count == 0 || !probe.starts_with(&received) {
            return None;
        }
    }
    Some(())
}
