//! The proxy of the chaos run. Its clients never reconnect, and must see no failover.

use std::process::{Child, Command, Stdio};

use anyhow::Context;
use resp::Reply;

use crate::checker::Violation;
use crate::checker::operation::HIDDEN_BY_PROXY;
use crate::network::client_address;

/// The proxy's address, on the clients' side of the network.
pub const ADDRESS: &str = "10.77.0.254:6379";

/// How long the nodes keep an unused session.
pub const SESSION_TTL_MS: i64 = 600_000;

/// The proxy's process, which is killed on drop.
pub struct Proxy(Child);

impl Proxy {
    /// Starts a proxy that outwaits every fault.
    pub fn start(servers: Vec<usize>) -> anyhow::Result<Proxy> {
        let nodes: Vec<String> = servers.into_iter().map(client_address).collect();
        let mut command = Command::new(test_support::program());
        command.args([
            "proxy",
            "--listen",
            ADDRESS,
            "--timeout",
            "10m",
            "--connect",
            &nodes.join(","),
        ]);
        command.args(["--exit-with-parent", &std::process::id().to_string()]).stderr(Stdio::null());
        command.env("ARAKOON_PRIVATE_NETWORK", "yes");
        Ok(Proxy(command.spawn().context("cannot start the proxy")?))
    }
}

impl Drop for Proxy {
    fn drop(&mut self) {
        let _ = self.0.kill().and_then(|()| self.0.wait());
    }
}

/// Returns the violation if a pipeline through the proxy has had no replies, or one that shows a failover.
/// If sessions may have expired, a lost reply becomes UNCERTAIN.
pub fn violation(replies: Option<&Vec<Reply>>, may_expire: bool) -> Option<Violation> {
    let is_hidden = |reply: &&Reply| {
        let Reply::Error(text) = reply else { return false };
        let is_allowed = may_expire && text.starts_with("UNCERTAIN");
        !is_allowed && HIDDEN_BY_PROXY.iter().any(|it| text.starts_with(it))
    };
    let what = match replies {
        None => "a client of the proxy has got no reply".to_owned(),
        Some(replies) => {
            format!("a client of the proxy has got {:?}", replies.iter().find(is_hidden)?)
        }
    };
    Some(Violation { check: "hidden failovers", what })
}
