//! The proxy, which presents a cluster as one standalone Redis and hides its failovers; see
//! `docs/internals/proxy.md`.
//!
//! A [`relay::Relay`] is the state machine for one client. It has no socket or clock, so the simulator runs
//! it too. `connection` gives it both, `router` finds the master, and [`Proxy`] starts all parts. The
//! nodes' side of the [`protocol`] is in `server/session/proxied/`.

mod clients;
mod connection;
mod http;
mod listener;
pub mod metrics;
pub mod protocol;
pub mod relay;
pub mod resumption;
mod router;

use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use tokio::runtime::{Builder, Runtime};
use tokio::task::JoinHandle;

use self::clients::Clients;
use self::connection::Services;
pub use self::listener::{ClientSideTls, Listener};
use self::metrics::Counters;
use self::relay::Context;
use self::router::Router;
use crate::net::ClientTls;

/// How long a request waits for a master by default.
pub const TIMEOUT_DEFAULT: Duration = Duration::from_secs(5);
/// The most bytes that the buffers of all clients take by default.
pub const MEMORY_DEFAULT: usize = 2 << 30;

/// The settings of a proxy.
pub struct Options {
    /// The `host:port` of some nodes. The proxy learns the others from them.
    pub nodes: Vec<String>,
    /// How the connections to the nodes are secured.
    pub node_tls: Option<ClientTls>,
    /// The encoded AUTH with which the proxy asks for the members, until a client has logged in.
    pub login: Option<Bytes>,
    /// How the connections of clients are secured.
    pub client_tls: Option<ClientSideTls>,
    /// How long a request waits for a master.
    pub timeout: Duration,
    /// The most clients at a time.
    pub clients_max: usize,
    /// The most bytes in the buffers of all clients.
    pub memory_bytes: usize,
    /// The number of threads.
    pub threads: usize,
}

/// A running proxy. Dropping it closes all its connections.
pub struct Proxy {
    services: Arc<Services>,
    accepting: Vec<JoinHandle<()>>,
    /// It is `None` only while the proxy is dropped.
    threads: Option<Runtime>,
}

impl Proxy {
    /// Starts to serve the clients of `listeners`, and the probes and metrics on `http`.
    pub fn start(
        options: Options,
        listeners: Vec<Listener>,
        http: Option<std::net::TcpListener>,
    ) -> io::Result<Proxy> {
        let mut secret = [0; 32];
        getrandom::fill(&mut secret).map_err(|error| io::Error::other(error.to_string()))?;
        let context =
            Arc::new(Context::new(secret, options.timeout).with_memory(options.memory_bytes));
        let clients = Arc::new(Clients::new(
            options.clients_max,
            options.memory_bytes,
            context.counters.clone(),
        ));
        let started = Instant::now();
        let router =
            Arc::new(Router::new(&options, started, clients.clone(), context.counters.clone()));
        let services = Arc::new(Services { context, clients, router, started });
        let mut builder = Builder::new_multi_thread();
        let threads =
            builder.worker_threads(options.threads).thread_name("proxy").enable_all().build()?;
        let runtime = threads.handle().clone();
        let mut proxy = Proxy { services, accepting: Vec::new(), threads: Some(threads) };
        let (_entered, tls) = (runtime.enter(), options.client_tls.map(Arc::new));
        runtime.spawn(proxy.services.router.clone().run());
        runtime.spawn(proxy.services.router.clone().follow_tls_files());
        for listener in listeners {
            proxy.accepting.push(listener.start(proxy.services.clone(), tls.clone())?);
        }
        if let Some(socket) = http {
            proxy.accepting.push(http::start(socket, proxy.counters())?);
        }
        Ok(proxy)
    }

    /// Returns the figures for the metrics.
    pub fn counters(&self) -> Arc<Counters> {
        self.services.context.counters.clone()
    }

    /// Stops accepting clients, and closes each connection once its requests have their replies. It waits at
    /// most `grace_period` for that.
    pub async fn shutdown(&self, grace_period: Duration) {
        self.accepting.iter().for_each(JoinHandle::abort);
        let _ = tokio::time::timeout(grace_period, self.services.clients.finish_all()).await;
    }
}

impl Drop for Proxy {
    fn drop(&mut self) {
        // Simply dropping a runtime blocks, which panics on the thread of another runtime.
        if let Some(threads) = self.threads.take() {
            threads.shutdown_background();
        }
    }
}
