//! Serves the connections of one port, from their admission to their end.
//!
//! A proxy may use one connection for many clients, at once or in turn. Each of them
//! gets a new registration and a new handler, so only the socket outlives a client.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use tokio::time::timeout;

use super::movable::Movable;
use super::opening::{ClientPortTls, send_and_close};
use super::refusal::Refusals;
use super::{Connection, ConnectionHandler, Kept};
use crate::net::{AnyStream, Stream};
use crate::proxy::control::RELEASED;
use crate::proxy::transport::Transport;
use crate::server::clients::tally::{Event, Harm};
use crate::server::limits::ConnectionLimits;
use crate::server::registry::{Client, ClientRegistry, Registration};

pub(super) const PROTECTED: Event = ("the node is in protected mode", Harm::IfLasting);

/// What all ports of a listener share.
#[derive(Clone)]
pub(super) struct Admission {
    pub registry: Arc<ClientRegistry>,
    pub limits: ConnectionLimits,
    pub tls: Option<Arc<ClientPortTls>>,
    pub refusals: Arc<Refusals>,
    /// The number of I/O threads.
    pub threads: usize,
    /// Whether the listener accepts no more clients.
    pub is_closed: Arc<AtomicBool>,
    pub movable: Arc<Movable>,
}

/// Creates a handler from the client and the index of its I/O thread.
type MakeHandler<H> = Box<dyn Fn(Arc<Client>, usize) -> H + Send + Sync>;

pub(super) struct Port<H> {
    pub admission: Admission,
    pub make_handler: MakeHandler<H>,
}

impl<H: ConnectionHandler> Port<H> {
    /// Serves a connection that the port's socket has accepted.
    pub async fn serve_accepted(
        self: &Arc<Self>,
        mut stream: Stream,
        mut handler: H,
        registration: Registration,
        thread: usize,
    ) {
        let _counted;
        if let Some(tls) = &self.admission.tls {
            let (client, silence_max) =
                (registration.client(), self.admission.limits.login_timeout);
            // The future is boxed, so that it does not enlarge every connection's task for good.
            let opened = tokio::select! {
                opened = Box::pin(tls.open(stream, client, &mut handler, silence_max)) => opened,
                () = client.finished() => None,
            };
            let Some(opened) = opened else { return };
            (stream, _counted) = opened;
        }
        if let Some(error) = handler.denial() {
            registration.client().note_loss(PROTECTED);
            handler.on_close();
            return Box::pin(send_and_close(stream, error.as_bytes())).await;
        }
        let connection = Connection::new(
            AnyStream::Socket(stream),
            handler,
            registration,
            self.admission.limits,
        );
        self.serve(connection, thread).await;
    }

    /// Serves a connection from the own proxy of this node or of another member.
    pub async fn serve_node(
        self: &Arc<Self>,
        stream: AnyStream,
        address: SocketAddr,
        thread: usize,
    ) {
        if let Some(connection) = Box::pin(self.admit(stream, address, true, thread)).await {
            self.serve(connection, thread).await;
        }
    }

    /// Serves a tool beyond the limit on clients. Its greeting has been read.
    pub async fn serve_tool(&self, mut stream: Stream, address: SocketAddr, thread: usize) {
        let Admission { registry, limits, tls, .. } = &self.admission;
        let Some(registration) = registry.register_below(usize::MAX, address) else { return };
        let client = registration.client();
        let mut handler = (self.make_handler)(client.clone(), thread);
        client.set_tool();
        if let Some(tls) = tls {
            tls.introduce(&stream, client, &mut handler);
        }
        if let Some(idle) = handler.keepalive() {
            // The connection works without keepalive probes too.
            let _ = stream.enable_keepalive(idle);
        }
        if handler.denial().is_some() || stream.send(b"+OK\r\n").await.is_err() {
            return handler.on_close();
        }
        Connection::new(AnyStream::Socket(stream), handler, registration, *limits).run().await;
    }

    async fn serve(self: &Arc<Self>, mut connection: Connection<H>, thread: usize) {
        let client = connection.state.registration.client();
        let (address, is_from_node) = (client.address(), client.is_from_node());
        loop {
            connection.state.may_share =
                matches!(connection.stream, Transport::Own(AnyStream::Socket(_)));
            let stream = match connection.serve().await {
                Some(Kept::Released(stream)) => stream,
                Some(Kept::Shared(socket)) => {
                    return Box::pin(self.serve_shared(socket, address, is_from_node, thread))
                        .await;
                }
                None => return,
            };
            let next = async {
                let stream = self.await_next_client(stream, address).await?;
                self.admit(stream, address, is_from_node, thread).await
            };
            let Some(next) = Box::pin(next).await else { return };
            connection = next;
        }
    }

    /// Confirms the release of a connection, and waits until the proxy uses it again. It counts towards the
    /// limit on clients meanwhile, but has no session.
    async fn await_next_client(&self, stream: AnyStream, address: SocketAddr) -> Option<AnyStream> {
        let AnyStream::Socket(mut stream) = stream else { return None };
        let spare = self.admission.registry.register(address)?;
        let used = async { stream.send(RELEASED).await.is_ok() && stream.has_input().await };
        let is_used = tokio::select! {
            used = timeout(self.admission.limits.login_timeout, used) => used == Ok(true),
            () = spare.client().finished() => false,
        };
        is_used.then_some(AnyStream::Socket(stream))
    }

    /// Registers a client on an open stream, or refuses it.
    async fn admit(
        &self,
        stream: AnyStream,
        address: SocketAddr,
        is_from_node: bool,
        thread: usize,
    ) -> Option<Connection<H>> {
        let Admission { registry, limits, tls, refusals, .. } = &self.admission;
        let Some(registration) = registry.register(address) else {
            refusals.refuse(stream, true).await;
            return None;
        };
        let client = registration.client();
        let mut handler = (self.make_handler)(client.clone(), thread);
        match (&stream, tls) {
            (AnyStream::Socket(stream), Some(tls)) if !is_from_node => {
                tls.introduce(stream, client, &mut handler)
            }
            (AnyStream::Socket(stream), _)
                if is_from_node && let Some(idle) = handler.keepalive() =>
            {
                // The connection works without keepalive probes too.
                let _ = stream.enable_keepalive(idle);
            }
            _ => (),
        }
        client.set_from_node(is_from_node);
        Some(Connection::new(stream, handler, registration, *limits))
    }
}
