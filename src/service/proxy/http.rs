//! The HTTP port of `arakoon proxy`: its probes and metrics. It shows nothing about the data, and so needs
//! no login.

use std::convert::Infallible;
use std::io;
use std::sync::Arc;

use hyper::service::service_fn;
use hyper::{Method, Request, Response, StatusCode, header};
use prometheus_client::encoding::prometheus_text;
use prometheus_client::registry::Registry;
use tokio::net::TcpListener;
use tokio::task::JoinHandle;

use super::metrics::{Counters, Metrics};
use crate::net::tasks;
use crate::net::{Stream, http};

/// Starts serving `socket` on the current runtime.
pub fn start(socket: std::net::TcpListener, counters: Arc<Counters>) -> io::Result<JoinHandle<()>> {
    Ok(tasks::spawn(http::accept(TcpListener::from_std(socket)?, move |socket, _, has_request| {
        let counters = counters.clone();
        let service = service_fn(move |request: Request<_>| {
            std::future::ready(Ok::<_, Infallible>(respond(
                request.method(),
                request.uri().path(),
                &counters,
            )))
        });
        async move { http::serve_one(Stream::accept(socket)?, has_request, service).await }
    })))
}

fn respond(method: &Method, path: &str, counters: &Arc<Counters>) -> Response<String> {
    let (status, text) = match path {
        _ if ![Method::GET, Method::HEAD].contains(method) => {
            (StatusCode::METHOD_NOT_ALLOWED, "use GET or HEAD\n".to_owned())
        }
        "/livez" => (StatusCode::OK, "the proxy runs\n".to_owned()),
        "/readyz" if counters.is_stopping.get() > 0 => {
            (StatusCode::SERVICE_UNAVAILABLE, "the proxy is shutting down\n".to_owned())
        }
        "/readyz" if counters.has_master.get() > 0 => {
            (StatusCode::OK, "the proxy knows the master\n".to_owned())
        }
        "/readyz" => {
            (StatusCode::SERVICE_UNAVAILABLE, "the proxy knows no master; see its log\n".to_owned())
        }
        "/metrics" => {
            let (mut registry, mut text) = (Registry::with_prefix("arakoon"), String::new());
            registry.register_collector(Box::new(Metrics(counters.clone())));
            prometheus_text::encode(&mut text, &registry).expect("writing to a string cannot fail");
            (StatusCode::OK, text)
        }
        _ => (StatusCode::NOT_FOUND, "not found; try /metrics, /livez or /readyz\n".to_owned()),
    };
    let mut response = Response::new(text);
    *response.status_mut() = status;
    let plain = header::HeaderValue::from_static("text/plain; version=0.0.4; charset=utf-8");
    response.headers_mut().insert(header::CONTENT_TYPE, plain);
    response
}
