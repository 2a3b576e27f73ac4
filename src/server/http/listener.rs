//! Accepts HTTP connections, and bounds their number, size and time. A connection serves one request.

use std::collections::VecDeque;
use std::convert::Infallible;
use std::future::pending;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::{JoinHandle, yield_now};
use tokio::time::{sleep, timeout};

use super::login::Visitor;
use super::{Site, routes};
use crate::net::Stream;

/// The most open connections. A further one closes the oldest, so that idle clients cannot keep
/// probes out.
const CONNECTIONS_MAX: usize = 64;
/// How long a connection may take, from its accept to the end of its response.
const CONNECTION_TIMEOUT: Duration = Duration::from_secs(10);
/// The most bytes of a request's line and headers.
const HEAD_BYTES_MAX: usize = 32 << 10;
/// How long unread input is discarded after the response, so that the client can read the response.
const LINGER: Duration = Duration::from_millis(250);
/// The pause after an accept has failed, usually for lack of file descriptors.
const ACCEPT_AGAIN_AFTER: Duration = Duration::from_millis(50);

/// Serves the connections of `listener`. It never returns.
pub(super) async fn run(listener: TcpListener, site: Arc<Site>) {
    let mut open: VecDeque<JoinHandle<()>> = VecDeque::new();
    loop {
        let Ok((socket, address)) = listener.accept().await else {
            sleep(ACCEPT_AGAIN_AFTER).await;
            continue;
        };
        open.retain(|connection| !connection.is_finished());
        if open.len() >= CONNECTIONS_MAX {
            open.pop_front().inspect(JoinHandle::abort);
        }
        let site = site.clone();
        open.push_back(tokio::spawn(async move {
            let served = timeout(CONNECTION_TIMEOUT, serve(socket, address, &site)).await;
            if let Err(error) = served.unwrap_or_else(|elapsed| Err(elapsed.into())) {
                tracing::debug!("closed the HTTP connection from {address}: {error}");
            }
        }));
        // Each connection gets a turn before later ones can displace it.
        yield_now().await;
    }
}

async fn serve(socket: TcpStream, address: SocketAddr, site: &Arc<Site>) -> io::Result<()> {
    let mut stream = Stream::accept(socket)?;
    let mut certified_user = None;
    if let Some(tls) = &site.tls
        && stream.begins_with_tls().await?
    {
        // The connection's own timeout also cancels the handshake.
        stream = tls.endpoint.accept(stream, pending()).await?;
        certified_user = tls.certified_user(&stream);
    }
    let visitor = Arc::new(Visitor { address, is_tls: stream.is_tls(), certified_user });
    let site = site.clone();
    let service = service_fn(move |request: hyper::Request<_>| {
        let (site, visitor, (head, _)) = (site.clone(), visitor.clone(), request.into_parts());
        async move { Ok::<_, Infallible>(routes::respond(site, &visitor, &head).await) }
    });
    let mut builder = http1::Builder::new();
    builder.keep_alive(false).half_close(true).max_buf_size(HEAD_BYTES_MAX);
    let served = builder.serve_connection(TokioIo::new(&mut stream), service).await;
    stream.linger(LINGER).await;
    served.map_err(io::Error::other)
}
