//! Serves clients while the node opens its log and rebuilds its store. Commands fail immediately
//! with LOADING instead of hanging. `INFO` works, so that `arakoon status` can show the node,
//! unless the cluster has users: the node cannot check a login yet.
//!
//! A connection is closed when loading ends, so that the client reconnects and resends any refused setup
//! commands, such as SELECT.

use bytes::Bytes;
use resp::{DecodeError, Reply};

use crate::command::admission::{Action, ClientMode, NodePolicy, Origin, admit};
use crate::command::connection::Connection;
use crate::config::ClusterConfig;
use crate::node::clock;
use crate::paxos::Membership;
use crate::server::Shared;
use crate::server::backend::refusal::ClientRefusal;
use crate::server::connection::ImmediateReplies;
use crate::server::info;
use crate::server::tls::NodeTls;
use crate::status::NodeInfo;
use crate::status::process::with_process;

/// The state that a loading node reports in `INFO`.
pub struct Loading {
    node: NodeInfo,
    shared: Shared,
    started_us: u64,
    has_users: bool,
}

impl Loading {
    /// Creates the state for a node that starts loading now.
    pub fn new(cluster: &ClusterConfig, membership: &Membership, tls: NodeTls) -> Loading {
        let node = NodeInfo {
            loading: true,
            started_ms: clock::wall_ms(),
            ..NodeInfo::before_start(membership)
        };
        let shared = Shared::new(0).with_clocks(clock::boot_us, clock::wall_ms).with_tls(tls);
        shared.parameters.set_cluster_enabled(cluster.redis_cluster);
        Loading { node, shared, started_us: clock::boot_us(), has_users: false }
    }

    /// Sets whether the cluster has users. If so, no client counts as logged in: `INFO` is refused
    /// like every other command, and the limits before login apply.
    pub fn with_users(self, has_users: bool) -> Loading {
        Loading { has_users, ..self }
    }

    fn info(&self, asked: &[Bytes]) -> String {
        let uptime_ms = (clock::boot_us() - self.started_us) / 1000;
        let node = with_process(NodeInfo { uptime_ms, ..self.node.clone() });
        info::text(asked, &node, &self.shared, None)
    }
}

impl NodePolicy for Loading {
    fn allows_debug(&self) -> bool {
        false
    }

    fn has_cluster_version(&self, _version: u16) -> bool {
        false
    }
}

impl ImmediateReplies for Loading {
    fn reply(&self, args: &[Bytes]) -> Reply {
        let users = self.shared.users.current();
        let origin = Origin::Client(ClientMode::default(), self, Some(users.table.default_user()));
        match admit(args, origin).map(|call| call.action()) {
            Ok(Action::Connection(Connection::Info)) if !self.has_users => {
                Reply::bulk(self.info(&args[1..]))
            }
            _ => ClientRefusal::Loading.reply(None),
        }
    }

    fn admits_all(&self) -> bool {
        !self.has_users
    }

    fn reply_to_error(&self, error: DecodeError) -> Reply {
        match error {
            // The client may have sent a valid AUTH, which this node cannot check yet. It must
            // retry, as after any other request.
            DecodeError::UnauthenticatedCount | DecodeError::UnauthenticatedLength => {
                ClientRefusal::Loading.reply(None)
            }
            error => error.reply(),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::VecDeque;
    use std::sync::Arc;

    use bytes::BytesMut;
    use resp::Request;

    use super::*;
    use crate::config::Config;
    use crate::server::connection::{ConnectionHandler, ImmediateHandler, Step};

    #[test]
    fn all_commands_except_info_fail_with_loading() {
        let config = Config::single("127.0.0.1".parse().expect("an address"), 4000, "d".as_ref());
        let membership = config.membership("n1").expect("n1 is listed");
        let mut handler = ImmediateHandler(Arc::new(Loading::new(
            &config.cluster,
            &membership,
            NodeTls::default(),
        )));
        let request = |name: &'static str| Request { arguments: vec![Bytes::from(name)] };
        let mut requests = VecDeque::from([request("GET"), request("info")]);
        let mut out = BytesMut::new();
        assert!(matches!(handler.handle(&mut requests, &mut out), Step::Idle));
        let text = String::from_utf8_lossy(&out);
        assert!(text.starts_with("-LOADING this node is not ready yet\r\n$"), "{text}");
        assert!(text.contains("\r\npart:loading\r\n"), "{text}");
        assert!(text.contains("\r\nloading_eta_seconds:1\r\n"), "{text}");
        assert!(text.contains("\r\nmember1:name=n1,client=127.0.0.1:4000,peer=\r\n"), "{text}");
    }
}
