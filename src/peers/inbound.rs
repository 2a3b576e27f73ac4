//! The accepting side: checks each handshake, reads frames and passes them to the callback.
//!
//! For each peer and channel, the newest connection replaces the previous one. A peer dials again
//! only after abandoning its old connection, although late bytes may still arrive on it.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::BytesMut;
use parking_lot::Mutex;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Notify, Semaphore, watch};
use tokio::time::{Instant, sleep, timeout};

use super::config::{OnFrame, PeersConfig};
use super::frame::{FRAME_BYTES_MAX, read_more, take_frame};
use super::handshake::{Channel, Hello, Reply, Verdict, receive_hello, reply};
use super::handshake_state::{HandshakeState, version_of};
use super::log_limit::LogLimit;
use crate::net::Stream;

/// How long a new connection may take to complete its handshake.
const HELLO_TIMEOUT: Duration = Duration::from_secs(3);
/// The limit on concurrent handshakes. Further connections wait to be accepted.
const HANDSHAKES_MAX: usize = 64;
/// The connection is closed after this long without input. The dialer sends a keepalive every
/// second.
const SILENCE_MAX: Duration = Duration::from_secs(5);
/// How often a keepalive byte is sent to the dialer.
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(1);
/// The largest read buffer that is kept when it is empty.
const IDLE_BUFFER_BYTES_MAX: usize = 256 * 1024;

/// Tracks the newest connection for one peer and channel. Connections are numbered from 1. `newest`
/// stays locked while a frame is delivered, so a frame from an older connection never follows one
/// from a newer connection.
#[derive(Debug, Default)]
pub(super) struct ConnectionSlot {
    newest: Mutex<u64>,
    replaced: Notify,
    connected: Mutex<bool>,
}

impl ConnectionSlot {
    /// Returns whether the newest connection is still open.
    pub(super) fn is_connected(&self) -> bool {
        *self.connected.lock()
    }

    fn start(&self) -> u64 {
        let mut newest = self.newest.lock();
        *newest += 1;
        *self.connected.lock() = true;
        self.replaced.notify_waiters();
        *newest
    }

    fn end(&self, number: u64) {
        let newest = self.newest.lock();
        if *newest == number {
            *self.connected.lock() = false;
        }
    }
}

pub(super) struct Inbound {
    pub(super) config: Arc<PeersConfig>,
    pub(super) on_frame: OnFrame,
    /// The state of each incoming connection, indexed by member id and then by channel.
    pub(super) slots: Vec<[ConnectionSlot; Channel::COUNT]>,
    /// Signalled when a peer dials this node, so that the outgoing connections to that peer end
    /// their reconnect backoff. Indexed by member id, then by channel.
    pub(super) peers_seen: Vec<[Arc<Notify>; Channel::COUNT]>,
    pub(super) stopping: watch::Receiver<bool>,
    pub(super) log_limit: LogLimit,
    pub(super) handshake_state: Arc<HandshakeState>,
}

impl Inbound {
    /// Accepts connections until the node stops.
    pub(super) async fn run(self: Arc<Self>, listener: TcpListener) {
        let handshakes = Arc::new(Semaphore::new(HANDSHAKES_MAX));
        let mut stopping = self.stopping.clone();
        loop {
            let accepted = tokio::select! {
                accepted = accept(&listener, &handshakes) => accepted,
                _ = stopping.wait_for(|stopping| *stopping) => return,
            };
            let (stream, permit) = match accepted {
                Ok(accepted) => accepted,
                Err(error) => {
                    // The likely cause is a lack of file descriptors. Keep retrying, because it may
                    // be temporary.
                    if self.log_limit.permits() {
                        tracing::warn!(
                            "cannot accept peer connections: {error}; retrying. Check the limit on open files"
                        );
                    }
                    sleep(Duration::from_millis(100)).await;
                    continue;
                }
            };
            let inbound = Arc::clone(&self);
            tokio::spawn(async move {
                let mut stopping = inbound.stopping.clone();
                let address = stream.peer_addr();
                let result = tokio::select! {
                    result = inbound.serve(stream, permit) => result,
                    _ = stopping.wait_for(|stopping| *stopping) => return,
                };
                let Err(error) = result else { return };
                match error.kind() {
                    io::ErrorKind::UnexpectedEof
                    | io::ErrorKind::ConnectionReset
                    | io::ErrorKind::BrokenPipe => {
                        tracing::debug!("incoming peer connection closed: {error}");
                    }
                    _ if inbound.log_limit.permits() => {
                        let address = address.map_or("?".to_owned(), |address| address.to_string());
                        tracing::warn!("closed the peer connection from {address}: {error}");
                    }
                    _ => {}
                }
            });
        }
    }

    async fn serve(
        &self,
        socket: TcpStream,
        permit: tokio::sync::OwnedSemaphorePermit,
    ) -> io::Result<()> {
        let mut stream = Stream::accept(socket)?;
        let mut buffer = BytesMut::new();
        let ours = self.handshake_state.identity();
        let hello = timeout(HELLO_TIMEOUT, self.handshake(&mut stream, &mut buffer))
            .await
            .map_err(|_| io::Error::new(io::ErrorKind::TimedOut, "handshake timed out"))??;
        drop(permit);
        let theirs = hello.description.as_ref().and_then(|description| description.identity);

        let version = version_of(hello.description.as_ref());
        let _counted = self.handshake_state.versions.count(hello.from, version);

        let id = usize::from(hello.from.0);
        let slot = &self.slots[id][hello.channel.position()];
        let number = slot.start();
        for seen in &self.peers_seen[id] {
            seen.notify_one();
        }
        let result = tokio::select! {
            result = self.receive(&mut stream, &mut buffer, &hello, slot, number) => result,
            () = wait_until_replaced(slot, number) => Ok(()),
            () = self.handshake_state.handshake_outdated(ours, theirs) => Ok(()),
            () = self.handshake_state.versions.exceeded(version) => Ok(()),
        };
        slot.end(number);
        result
    }

    async fn handshake(&self, stream: &mut Stream, buffer: &mut BytesMut) -> io::Result<Hello> {
        let hello = receive_hello(stream, buffer).await?;
        let version = version_of(hello.description.as_ref());
        let reason = hello
            .reason_to_refuse(&self.config.membership, self.handshake_state.identity())
            .or_else(|| self.handshake_state.versions.reason_to_refuse(&hello.from_name, version))
            .or_else(|| self.duplicate_name(&hello));
        let description = Some(self.handshake_state.description(&self.config));
        if let Some(reason) = reason {
            let verdict = Verdict::Refused(reason.clone());
            reply(stream, &Reply { verdict, description }).await?;
            return Err(io::Error::new(io::ErrorKind::PermissionDenied, reason));
        }
        reply(stream, &Reply { verdict: Verdict::Accepted, description }).await?;
        Ok(hello)
    }

    /// Detects two processes that use the same node name, and returns the reason to refuse the
    /// process with the lower incarnation number (the older data directory). Otherwise they would
    /// keep replacing each other's connections.
    fn duplicate_name(&self, hello: &Hello) -> Option<String> {
        let newest = self.handshake_state.note_incarnation(hello.from, hello.incarnation);
        let is_connected =
            self.slots[usize::from(hello.from.0)].iter().any(ConnectionSlot::is_connected);
        (newest > hello.incarnation && is_connected).then(|| {
            let name = &hello.from_name;
            format!("two running nodes are named {name}; only the one with the newer data directory is accepted, so stop the other")
        })
    }

    async fn receive(
        &self,
        stream: &mut Stream,
        buffer: &mut BytesMut,
        hello: &Hello,
        slot: &ConnectionSlot,
        number: u64,
    ) -> io::Result<()> {
        let mut last_keepalive = Instant::now();
        loop {
            while let Some(frame) = take_frame(buffer, FRAME_BYTES_MAX)? {
                if frame.is_empty() {
                    continue;
                }
                let newest = slot.newest.lock();
                if *newest != number {
                    return Ok(());
                }
                (self.on_frame)(hello.from, hello.incarnation, hello.channel, frame);
            }
            if buffer.is_empty() && buffer.capacity() > IDLE_BUFFER_BYTES_MAX {
                *buffer = BytesMut::new();
            }
            timeout(SILENCE_MAX, read_more(stream, buffer)).await.map_err(|_| {
                io::Error::new(io::ErrorKind::TimedOut, "no keepalive received in time")
            })??;
            if last_keepalive.elapsed() >= KEEPALIVE_INTERVAL {
                last_keepalive = Instant::now();
                // If the socket is full, earlier keepalives are still unread, so this one can be
                // skipped.
                stream.try_send_keepalive(0);
            }
        }
    }
}

async fn accept(
    listener: &TcpListener,
    handshakes: &Arc<Semaphore>,
) -> io::Result<(TcpStream, tokio::sync::OwnedSemaphorePermit)> {
    let permit = Arc::clone(handshakes).acquire_owned().await.map_err(io::Error::other)?;
    let (stream, _) = listener.accept().await?;
    Ok((stream, permit))
}

async fn wait_until_replaced(slot: &ConnectionSlot, number: u64) {
    loop {
        let replaced = slot.replaced.notified();
        if *slot.newest.lock() != number {
            return;
        }
        replaced.await;
    }
}
