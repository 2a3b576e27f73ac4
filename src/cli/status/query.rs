//! Fetches the status of nodes with `INFO arakoon`, which every release supports.

use std::io;
use std::time::Duration;

use resp::Reply;

use crate::cli::client::Client;
use crate::config::{Config, NodeConfig};
use crate::server::status::info_fields::{self, RawFields};
use crate::server::status::{MemberInfo, NodeInfo};

/// How long one node may take to accept the connection and reply.
pub const REPLY_TIMEOUT: Duration = Duration::from_secs(1);

/// One node's reply to `INFO arakoon`.
#[derive(Clone, Debug)]
pub struct Report {
    /// The decoded status.
    pub status: NodeInfo,
    /// The INFO fields exactly as the node sent them. `status --json` prints these, so it shows all
    /// fields of whichever release the node runs.
    pub fields: RawFields,
}

impl Report {
    /// Queries the node at `address`. The timeout covers both connecting and the reply.
    pub fn fetch(address: &str, timeout: Duration) -> io::Result<Report> {
        match Client::connect(address, timeout)?.call(&["INFO", "arakoon"])? {
            Reply::Bulk(text) | Reply::Verbatim(_, text) => {
                Ok(Report::parse(&String::from_utf8_lossy(&text)))
            }
            Reply::Error(text) => Err(io::Error::other(text)),
            other => Err(io::Error::other(format!("unexpected reply to INFO: {other:?}"))),
        }
    }

    /// Decodes the text of a reply.
    pub fn parse(text: &str) -> Report {
        let fields = info_fields::split(text);
        Report { status: info_fields::decode(&fields), fields }
    }
}

/// Returns the members that a config file lists, in its order.
pub fn config_members(config: &Config) -> Vec<MemberInfo> {
    let member = |node: &NodeConfig| MemberInfo {
        name: node.name.clone(),
        client: node.advertised().to_owned(),
        peer: node.peer.clone(),
    };
    config.nodes.iter().map(member).collect()
}

/// Queries all members in parallel. Returns each one's report or error message, in the order of
/// `members`.
pub fn fetch_all(members: &[MemberInfo]) -> Vec<Result<Report, String>> {
    let fetch = |member: &MemberInfo| {
        Report::fetch(&member.client, REPLY_TIMEOUT).map_err(|error| match error.kind() {
            io::ErrorKind::WouldBlock | io::ErrorKind::TimedOut => {
                format!("no answer within {}", humantime::format_duration(REPLY_TIMEOUT))
            }
            _ => error.to_string(),
        })
    };
    std::thread::scope(|scope| {
        let threads: Vec<_> = members.iter().map(|it| scope.spawn(move || fetch(it))).collect();
        let results = threads.into_iter().map(|thread| thread.join());
        results.map(|it| it.unwrap_or_else(|panic| std::panic::resume_unwind(panic))).collect()
    })
}
