//! The proxy as a real process, and inside a node.

mod clients;
mod documents;
mod failover;
mod more_databases;
mod own;
mod scripts;
mod sockets;
mod subscribers;

use std::process::{Child, Command, Stdio};

use test_support::{Client, Cluster, WAIT_TIMEOUT, eventually, free_ports, program, text};

struct Proxy {
    process: Child,
    address: String,
}

impl Proxy {
    /// Starts a proxy that knows only a replica.
    fn start(cluster: &Cluster, timeout: &str) -> Proxy {
        Proxy::start_with(&["--connect", cluster.address(cluster.replica()), "--timeout", timeout])
    }

    fn start_with(arguments: &[&str]) -> Proxy {
        Proxy::start_logging(arguments, Stdio::null())
    }

    fn start_logging(arguments: &[&str], log: Stdio) -> Proxy {
        let address = format!("127.0.0.1:{}", free_ports(1));
        let mut command = Command::new(program());
        command.args(["proxy", "--listen", &address]).args(arguments).stderr(log);
        Proxy { process: command.spawn().expect("start the proxy"), address }
    }
}

impl Drop for Proxy {
    fn drop(&mut self) {
        let _ = self.process.kill().and_then(|()| self.process.wait());
    }
}

fn connect(address: &str) -> Client {
    eventually("the proxy listens", || Client::connect(address, WAIT_TIMEOUT).ok())
}

/// Returns the address from which a client has connected.
fn own_address(client: &Client) -> String {
    client.socket().local_addr().expect("the socket is bound").to_string()
}

/// Sends commands that semicolons separate as one pipeline, and returns the replies.
fn ask(client: &mut Client, lines: &str) -> String {
    let commands: Vec<Vec<&str>> =
        lines.split("; ").map(|line| line.split(' ').collect()).collect();
    let replies = client.pipeline(&commands).expect("the connection stays open");
    replies.iter().map(text::of).collect::<Vec<_>>().join(" ")
}
