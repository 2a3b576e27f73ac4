//! The HTTP port. `compat/deploy/monitoring` tests the status page in a browser, and the metrics with promtool.

mod access;
mod backup_age;
mod limits;
mod probes;

use std::io::{Read, Write};
use std::net::TcpStream;

use rustls::{ClientConnection, StreamOwned};
use test_support::{Access, Cluster, WAIT_TIMEOUT, eventually};

#[derive(Debug)]
pub struct Response {
    pub status: u16,
    head: String,
    pub body: String,
}

/// Sends `request` as it is, with TLS if `access` has an authority. Returns `None` without a response.
fn exchange(address: &str, access: &Access, request: &[u8]) -> Option<Response> {
    fn talk(mut stream: impl Read + Write, request: &[u8]) -> Option<Response> {
        stream.write_all(request).ok()?;
        let mut text = String::new();
        stream.read_to_string(&mut text).ok()?;
        let (head, body) = text.split_once("\r\n\r\n")?;
        let status = head.split(' ').nth(1)?.parse().ok()?;
        Some(Response { status, head: head.to_lowercase(), body: body.to_owned() })
    }
    let socket = TcpStream::connect(address).ok()?;
    socket.set_read_timeout(Some(WAIT_TIMEOUT)).expect("set a timeout");
    let Some(config) = access.tls_config() else { return talk(socket, request) };
    let name = "127.0.0.1".try_into().expect("an address");
    talk(StreamOwned::new(ClientConnection::new(config, name).expect("start TLS"), socket), request)
}

pub fn get(address: &str, path: &str) -> Option<Response> {
    exchange(
        address,
        &Access::default(),
        format!("GET {path} HTTP/1.1\r\nHost: h\r\n\r\n").as_bytes(),
    )
}

/// Writes the config of nodes with HTTP ports, but starts none. `each` has further lines for each node.
pub fn stopped(settings: &str, each: &[&str]) -> Cluster {
    let mut cluster = Cluster::stopped(each.len() as u16, settings);
    let lines = |(node, more)| format!("http = \"{}\"\n{more}", cluster.http_address(node));
    let lines: Vec<String> = each.iter().enumerate().map(lines).collect();
    cluster.set_each_node_settings(&lines.iter().map(String::as_str).collect::<Vec<_>>());
    cluster
}

pub fn passes(cluster: &Cluster, node: usize, path: &str) -> bool {
    get(&cluster.http_address(node), path).is_some_and(|it| it.status == 200)
}

/// Waits for a response with this status whose body contains `text`, and returns the body.
#[track_caller]
pub fn wait_for(cluster: &Cluster, node: usize, path: &str, status: u16, text: &str) -> String {
    eventually(&format!("{path} of node {node} replies {status} {text}"), || {
        let response = get(&cluster.http_address(node), path)?;
        (response.status == status && response.body.contains(text)).then_some(response.body)
    })
}
