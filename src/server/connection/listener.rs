//! Accepts clients.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use rustix::net::sockopt::{
    set_socket_keepalive, set_tcp_keepcnt, set_tcp_keepidle, set_tcp_keepintvl,
};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};

use super::{Connection, ConnectionHandler};
use crate::net::Stream;
use crate::server::io_threads::IoThreads;
use crate::server::limits::ConnectionLimits;
use crate::server::registry::{Client, ClientRegistry};

/// Everything that serves clients on one port. Dropping it stops accepting; connections go on.
#[derive(Debug)]
pub struct ClientListener {
    registry: Arc<ClientRegistry>,
    accepting: JoinHandle<()>,
}

impl ClientListener {
    /// Accepts from now on, each connection with a handler of its own, which is told the number of its
    /// thread.
    ///
    /// # Errors
    /// The operating system cannot watch the listener.
    pub fn start<H: ConnectionHandler>(
        listener: std::net::TcpListener,
        limits: ConnectionLimits,
        threads: Arc<IoThreads>,
        make_handler: impl Fn(Arc<Client>, usize) -> H + Send + Sync + 'static,
    ) -> io::Result<ClientListener> {
        let registry = Arc::new(ClientRegistry::new(limits.clients_max));
        let runtime = threads.clients()[threads.next_for_client()].clone();
        let _entered = runtime.enter();
        let listener = TcpListener::from_std(listener)?;
        let door = Door { listener, registry: registry.clone(), limits, threads, make_handler };
        Ok(ClientListener { registry, accepting: runtime.spawn(door.accept_all()) })
    }

    /// Who is connected.
    pub fn registry(&self) -> &Arc<ClientRegistry> {
        &self.registry
    }

    /// Stops accepting, lets every connection finish what it began, for `patience` at most, and
    /// closes all.
    pub async fn shutdown(&self, patience: Duration) {
        self.accepting.abort();
        self.registry.close_clients(|_| true);
        if timeout(patience, self.registry.wait_until_empty()).await.is_err() {
            for client in self.registry.list() {
                client.kill();
            }
        }
    }
}

impl Drop for ClientListener {
    fn drop(&mut self) {
        self.accepting.abort();
    }
}

/// Where clients come in.
struct Door<F> {
    listener: TcpListener,
    registry: Arc<ClientRegistry>,
    limits: ConnectionLimits,
    threads: Arc<IoThreads>,
    make_handler: F,
}

impl<H: ConnectionHandler, F: Fn(Arc<Client>, usize) -> H> Door<F> {
    async fn accept_all(self) {
        let mut failing = false;
        loop {
            match self.accept_one().await {
                Ok(()) => failing = false,
                Err(error) => {
                    // One line, not one per attempt: out of file descriptors, it can last.
                    if !failing {
                        tracing::warn!("cannot accept clients: {error}");
                    }
                    failing = true;
                    sleep(Duration::from_millis(50)).await;
                }
            }
        }
    }

    async fn accept_one(&self) -> io::Result<()> {
        let (stream, address) = self.listener.accept().await?;
        let Some(registration) = self.registry.register(address) else {
            refuse(&stream);
            return Ok(());
        };

        let thread = self.threads.next_for_client();
        let handler = (self.make_handler)(Arc::clone(registration.client()), thread);
        if let Some(silence) = handler.keepalive() {
            // Without probes it serves all the same.
            let _ = keep_alive(&stream, silence);
        }
        let (stream, limits) = (stream.into_std()?, self.limits);
        self.threads.clients()[thread].spawn(async move {
            // Readiness of a socket is told to the thread that it is registered on.
            match TcpStream::from_std(stream) {
                Ok(socket) => {
                    // An error means that the client has already disconnected.
                    let Ok(stream) = Stream::accept(socket) else { return };
                    Connection::new(stream, handler, registration, limits).run().await;
                }
                Err(error) => tracing::warn!(%error, "cannot serve a client"),
            }
        });
        Ok(())
    }
}

/// Linux takes no longer interval between probes.
const KEEPALIVE_MAX: Duration = Duration::from_secs(32_767);

/// Has TCP probe the client's machine after that much silence, and close the connection when three
/// probes in a row are lost: after twice as long, as with Redis.
fn keep_alive(stream: &TcpStream, silence: Duration) -> io::Result<()> {
    let silence = silence.min(KEEPALIVE_MAX);
    set_socket_keepalive(stream, true)?;
    set_tcp_keepidle(stream, silence)?;
    set_tcp_keepintvl(stream, Duration::from_secs((silence.as_secs() / 3).max(1)))?;
    Ok(set_tcp_keepcnt(stream, 3)?)
}

fn refuse(stream: &TcpStream) {
    // A fresh socket has room for a line; if not, the client sees only that it was closed.
    let _ = stream.try_write(b"-ERR max number of clients reached\r\n");
}
