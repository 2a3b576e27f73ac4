//! The dialing side: keeps one connection to one node for one channel, and writes what is queued.
//!
//! Everything that gathered while the last write ran goes out in the next one. The acceptor sends a
//! byte about once a second; a connection on which neither side hears the other for a while is
//! given up, because TCP alone takes many minutes to notice a node whose power is gone.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use tokio::io::AsyncReadExt;
use tokio::sync::{Notify, watch};
use tokio::time::{Instant, sleep, sleep_until, timeout};

use super::config::{OnOtherOrder, PeersConfig};
use super::frame::{put_frame, put_header};
use super::greeting::{Acquaintance, Greeting, version_of};
use super::hello::{Answer, Channel, Hello, Reply, greet};
use super::log_limit::LogLimit;
use super::queue::{Piece, Queue};
use crate::net::{ReadHalf, Stream, WriteHalf};
use crate::paxos::{Incarnation, NodeId};

const BACKOFF_MIN: Duration = Duration::from_millis(20);
const BACKOFF_MAX: Duration = Duration::from_secs(1);
/// To connect and to be welcomed.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// How often the dialer says that it lives when it has nothing to send.
const IDLE_INTERVAL: Duration = Duration::from_secs(1);
/// How long the acceptor may be silent.
const SILENCE_MAX: Duration = Duration::from_secs(5);
/// Payloads from here on are written from where they are instead of being copied together.
const COPY_BYTES_MAX: usize = 32 * 1024;
/// The room for gathering that an idle connection keeps.
const KEPT_BYTES: usize = 64 * 1024;

/// One way to one node.
pub(super) struct Outbound {
    pub(super) config: Arc<PeersConfig>,
    pub(super) to: NodeId,
    pub(super) channel: Channel,
    pub(super) queue: Arc<Queue>,
    /// The life that we say we are.
    pub(super) incarnation: watch::Receiver<Incarnation>,
    /// True: write what waits, then end.
    pub(super) stopping: watch::Receiver<bool>,
    /// The other node has just dialed us, so it is worth trying at once.
    pub(super) peer_seen: Arc<Notify>,
    pub(super) acquaintance: Arc<Acquaintance>,
    pub(super) on_other_order: OnOtherOrder,
}

/// Why a connection ended without an error.
enum Ended {
    Stopping,
    NewIncarnation,
    NewIdentity,
    NewClusterVersion,
}

impl Outbound {
    /// Runs until the node stops.
    pub(super) async fn run(mut self) {
        let log_limit = LogLimit::default();
        let mut backoff = BACKOFF_MIN;
        while !*self.stopping.borrow() {
            let mut stopping = self.stopping.clone();
            let greeted = self.acquaintance.identity();
            let connected = tokio::select! {
                connected = timeout(CONNECT_TIMEOUT, self.connect()) => connected,
                _ = stopping.wait_for(|stopping| *stopping) => return,
            };
            let error = match connected {
                Ok(Ok((stream, theirs))) => {
                    backoff = BACKOFF_MIN;
                    let ended = self.serve(stream, greeted, theirs).await;
                    self.queue.close();
                    match ended {
                        Ok(Ended::Stopping) => return,
                        Ok(
                            Ended::NewIncarnation | Ended::NewIdentity | Ended::NewClusterVersion,
                        ) => continue,
                        Err(error) => error,
                    }
                }
                Ok(Err(error)) => error,
                Err(_) => io::Error::new(io::ErrorKind::TimedOut, "no answer"),
            };
            if log_limit.permits() {
                let name = self.config.membership.name(self.to);
                match error.kind() {
                    // The other node is down, has stopped, or has closed the connection to greet again.
                    io::ErrorKind::ConnectionRefused
                    | io::ErrorKind::UnexpectedEof
                    | io::ErrorKind::ConnectionReset
                    | io::ErrorKind::BrokenPipe => {
                        tracing::debug!("no connection to {name}: {error}");
                    }
                    _ => tracing::warn!("no connection to {name}: {error}"),
                }
            }
            // Between half of it and all of it, so that nodes do not dial in step.
            let pause = backoff.mul_f64(0.5 + fastrand::f64() / 2.0);
            backoff = (backoff * 2).min(BACKOFF_MAX);
            tokio::select! {
                () = sleep(pause) => {}
                () = self.peer_seen.notified() => backoff = BACKOFF_MIN,
                _ = stopping.wait_for(|stopping| *stopping) => return,
            }
        }
    }

    /// Returns the connection and the other node's greeting.
    async fn connect(&mut self) -> io::Result<(Stream, Option<Greeting>)> {
        let incarnation = *self.incarnation.borrow_and_update();
        let member = self.config.membership.get(self.to).expect("only members are dialed");
        let mut stream = Stream::connect(&member.peer_address).await?;
        let greeting = self.acquaintance.greeting(&self.config);
        let hello =
            Hello::ours(&self.config.membership, incarnation, self.to, self.channel, greeting);
        let Reply { answer, greeting } = greet(&mut stream, &hello).await?;
        // An old node welcomes us whatever the cluster version is, so this side has to refuse.
        let (name, version) = (self.config.membership.name(self.to), version_of(greeting.as_ref()));
        let answer = match (answer, self.acquaintance.versions.reason_to_refuse(name, version)) {
            (Answer::Welcome, Some(reason)) => Answer::Refused(reason),
            (answer, _) => answer,
        };
        match answer {
            Answer::Welcome => {
                self.acquaintance.set_refusal(self.to, None);
                Ok((stream, greeting))
            }
            Answer::Refused(reason) => {
                self.take_refusal(&reason, greeting);
                Err(io::Error::new(io::ErrorKind::PermissionDenied, format!("refused: {reason}")))
            }
        }
    }

    fn take_refusal(&self, reason: &str, greeting: Option<Greeting>) {
        // The cluster's data say which seat is whose, not the order in this node's config.
        if let Some(greeting) = greeting
            && greeting.identity.is_some()
            && self.acquaintance.identity().is_none()
            && let Some(reordered) = self.config.membership.reordered(&greeting.members)
            && reordered != *self.config.membership
        {
            return (self.on_other_order)(greeting);
        }
        self.acquaintance.set_refusal(self.to, Some(reason.to_owned()));
    }

    async fn serve(
        &mut self,
        stream: Stream,
        greeted: Option<u128>,
        greeting: Option<Greeting>,
    ) -> io::Result<Ended> {
        let version = version_of(greeting.as_ref());
        let _counted = self.acquaintance.versions.count(self.to, version);
        let theirs = greeting.and_then(|greeting| greeting.identity);
        let (read_half, line) = stream.into_split();
        self.queue.open(line.clone());
        let incarnation = &mut self.incarnation;
        tokio::select! {
            error = watch_other_side(read_half) => Err(error),
            result = write_queue(&self.queue, &line, &mut self.stopping) => {
                result.map(|()| Ended::Stopping)
            }
            _ = incarnation.changed() => Ok(Ended::NewIncarnation),
            () = self.acquaintance.must_greet_anew(greeted, theirs) => Ok(Ended::NewIdentity),
            () = self.acquaintance.versions.exceeded(version) => Ok(Ended::NewClusterVersion),
        }
    }
}

/// Returns when the other side is gone.
async fn watch_other_side(mut read_half: ReadHalf) -> io::Error {
    let mut signs = [0; 64];
    loop {
        match timeout(SILENCE_MAX, read_half.read(&mut signs)).await {
            Ok(Ok(0)) => {
                return io::Error::new(io::ErrorKind::UnexpectedEof, "closed by the other node");
            }
            Ok(Ok(_)) => {}
            Ok(Err(error)) => return error,
            Err(_) => return io::Error::new(io::ErrorKind::TimedOut, "silent for too long"),
        }
    }
}

/// Writes until the connection fails, or until the node stops and everything is written.
async fn write_queue(
    queue: &Queue,
    line: &WriteHalf,
    stopping: &mut watch::Receiver<bool>,
) -> io::Result<()> {
    let mut gather = BytesMut::new();
    let mut last_write = Instant::now();
    loop {
        tokio::select! {
            biased;
            batch = queue.take() => {
                write_batch(&batch, &mut gather, line).await?;
                queue.written(&batch);
            }
            () = told_to_stop(stopping) => return Ok(()),
            // Says that this node lives. Also when frames were written at once meanwhile: one too many
            // does no harm.
            () = sleep_until(last_write + IDLE_INTERVAL) => {
                queue.push(Bytes::new());
            }
        };
        last_write = Instant::now();
        if gather.capacity() > KEPT_BYTES {
            gather = BytesMut::new();
        }
    }
}

/// Also when nobody is left to tell.
async fn told_to_stop(stopping: &mut watch::Receiver<bool>) {
    let _ = stopping.wait_for(|stopping| *stopping).await;
}

async fn write_batch(batch: &[Piece], gather: &mut BytesMut, line: &WriteHalf) -> io::Result<()> {
    gather.clear();
    for piece in batch {
        match piece {
            Piece::Frame(payload) if payload.len() < COPY_BYTES_MAX => put_frame(payload, gather),
            Piece::Frame(payload) => {
                put_header(payload, gather);
                line.send(gather).await?;
                gather.clear();
                line.send(payload).await?;
            }
            Piece::Rest(bytes) => gather.extend_from_slice(bytes),
        }
    }
    line.send(gather).await
}
