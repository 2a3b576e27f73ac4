//! Fetches the status of nodes with `INFO arakoon`, which every release supports.

use std::time::Duration;

use resp::Reply;

use crate::cli::client::{ClientError, Connector};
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
    /// Queries the node at `address`. The timeout covers connecting, logging in and the reply.
    pub fn fetch(
        connector: &Connector,
        address: &str,
        timeout: Duration,
    ) -> Result<Report, ClientError> {
        let mut client = connector.open(address, timeout)?;
        // A node that does not know the users yet cannot check a login, but still replies to INFO.
        let loading = match connector.log_in(&mut client) {
            Err(loading @ ClientError::Loading(_)) => Some(loading),
            result => result.map(|()| None)?,
        };
        match client.call(&["INFO", "arakoon"])? {
            Reply::Bulk(text) | Reply::Verbatim(_, text) => {
                Ok(Report::parse(&String::from_utf8_lossy(&text)))
            }
            Reply::Error(text) => Err(loading.unwrap_or_else(|| connector.explain(&text))),
            other => Err(ClientError::Other(format!("unexpected reply to INFO: {other:?}"))),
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

/// Queries all members in parallel. Returns each one's report or error, in the order of `members`.
pub fn fetch_all(
    connector: &Connector,
    members: &[MemberInfo],
    timeout: Duration,
) -> Vec<Result<Report, ClientError>> {
    let fetch = |member: &MemberInfo| Report::fetch(connector, &member.client, timeout);
    std::thread::scope(|scope| {
        let threads: Vec<_> = members.iter().map(|it| scope.spawn(move || fetch(it))).collect();
        let results = threads.into_iter().map(|thread| thread.join());
        results.map(|it| it.unwrap_or_else(|panic| std::panic::resume_unwind(panic))).collect()
    })
}
