//! An `arakoon proxy` process on a loopback port.

use std::process::{Child, Stdio};

use crate::{Client, Cluster, WAIT_TIMEOUT, eventually, free_ports, isolated_command, program};

/// A running proxy. It is killed on drop.
pub struct Proxy {
    /// The proxy's process.
    pub process: Child,
    /// The address for clients.
    pub address: String,
}

impl Proxy {
    /// Starts a proxy that knows only a replica. A request waits for a master until `timeout`.
    pub fn start(cluster: &Cluster, timeout: &str) -> Proxy {
        Proxy::start_with(&["--connect", cluster.address(cluster.replica()), "--timeout", timeout])
    }

    /// Starts a proxy with the arguments that follow its `--listen`.
    pub fn start_with(arguments: &[&str]) -> Proxy {
        Proxy::start_logging(arguments, Stdio::null())
    }

    /// Like [`Proxy::start_with`], but the proxy logs to `log`.
    pub fn start_logging(arguments: &[&str], log: Stdio) -> Proxy {
        let address = format!("127.0.0.1:{}", free_ports(1));
        let mut command = isolated_command(program());
        command.args(["proxy", "--listen", &address]).args(arguments).stderr(log);
        Proxy { process: command.spawn().expect("start the proxy"), address }
    }

    /// Waits until the proxy listens, and connects to it.
    pub fn connect(&self) -> Client {
        eventually("the proxy listens", || Client::connect(&self.address, WAIT_TIMEOUT).ok())
    }
}

impl Drop for Proxy {
    fn drop(&mut self) {
        let _ = self.process.kill().and_then(|()| self.process.wait());
    }
}
