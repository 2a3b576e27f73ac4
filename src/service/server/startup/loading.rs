//! Serves clients while the node opens its log and rebuilds its store. Commands fail immediately
//! with LOADING instead of hanging. `AUTH` and `INFO` work, so that `arakoon status` can show the node.
//!
//! A connection is closed when loading ends, so that the client reconnects and resends any refused setup
//! commands, such as SELECT.

use std::net::IpAddr;
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;
use resp::{DecodeError, Reply};

use crate::command::acl::{DEFAULT_USER, User};
use crate::command::admission::{Action, ClientMode, NodePolicy, Origin, Reason, admit};
use crate::command::connection::Connection;
use crate::command::parse::{SYNTAX, is};
use crate::command::users::{Seed, UserTable};
use crate::config::ClusterConfig;
use crate::node::clock;
use crate::paxos::Membership;
use crate::server::Shared;
use crate::server::backend::refusal::ClientRefusal;
use crate::server::clients::login::{WRONG_PASSWORD, authenticate};
use crate::server::connection::{ImmediateHandler, ImmediateReplies};
use crate::server::info;
use crate::server::session::handler::LOCAL;
use crate::server::tls::NodeTls;
use crate::status::NodeInfo;
use crate::status::process::with_process;

/// Who can log in to a loading node.
pub struct Logins {
    pub users: Arc<UserTable>,
    /// Whether these are all users, and current. Otherwise any other login gets LOADING.
    pub is_complete: bool,
    /// Whether only local clients can do without a password.
    pub is_protected: bool,
    /// The commands that `rename-command` has removed.
    pub disabled_commands: Vec<String>,
}

impl Logins {
    /// Returns the logins of a cluster without users.
    pub fn open() -> Logins {
        Logins { users: Arc::default(), is_complete: true, ..Logins::among(Vec::new()) }
    }

    /// Returns the logins of a cluster that may have further users, or may have changed these.
    pub fn among(mut users: Vec<User>) -> Logins {
        // A table without `default` would be open.
        if users.iter().all(|user| user.name() != DEFAULT_USER) {
            users.push(User::new(DEFAULT_USER));
        }
        match Seed::new(users, None) {
            Ok(seed) => Logins {
                users: seed.joined_with(&Arc::default()),
                is_complete: false,
                is_protected: false,
                disabled_commands: Vec::new(),
            },
            Err(_) => Logins::among(Vec::new()),
        }
    }
}

/// The state that a loading node reports in `INFO`.
pub struct Loading {
    node: NodeInfo,
    shared: Shared,
    started_us: u64,
    logins: Logins,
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
        Loading { node, shared, started_us: clock::boot_us(), logins: Logins::open() }
    }

    pub fn with_logins(self, logins: Logins) -> Loading {
        Loading { logins, ..self }
    }

    /// Returns the handler for a client at `address`.
    pub fn handler(self: Arc<Self>, address: IpAddr) -> ImmediateHandler {
        let Logins { users, is_complete, is_protected, .. } = &self.logins;
        let is_barred =
            *is_protected && users.is_open() && !LOCAL.contains(&address.to_canonical());
        // A certificate may name another user than `default`.
        let is_certified = self.shared.tls.has_certificate_logins && users.has_certificate_users();
        let is_open = *is_complete && users.is_open() && !is_barred && !is_certified;
        let user = Mutex::new(is_open.then(|| users.default_user().clone()));
        ImmediateHandler(Arc::new(Visit { loading: self, user, is_barred }))
    }

    fn info(&self, asked: &[Bytes]) -> String {
        let uptime_ms = (clock::boot_us() - self.started_us) / 1000;
        let node = with_process(NodeInfo { uptime_ms, ..self.node.clone() });
        info::text(asked, &node, &self.shared, None)
    }
}

impl NodePolicy for Loading {
    fn is_disabled(&self, name: &[u8]) -> bool {
        self.logins.disabled_commands.iter().any(|disabled| is(name, disabled))
    }

    fn allows_debug(&self) -> bool {
        false
    }

    fn has_cluster_version(&self, _version: u16) -> bool {
        false
    }
}

/// One connection to a loading node.
struct Visit {
    loading: Arc<Loading>,
    /// It is `None` until the client has logged in.
    user: Mutex<Option<Arc<User>>>,
    /// Whether the protected mode keeps this client out.
    is_barred: bool,
}

impl Visit {
    /// Implements AUTH. Returns `None` if the node cannot judge the login yet.
    fn log_in(&self, args: &[Bytes]) -> Option<Reply> {
        let Logins { users, is_complete, .. } = &self.loading.logins;
        let (name, password) = match args {
            // The running node replies an error that depends on the users.
            [_] if users.default_user().is_nopass() => return None,
            [password] => (DEFAULT_USER, password),
            [name, password] => (&name[..], password),
            _ => return Some(SYNTAX),
        };
        let Some((user, _)) = authenticate(users, name, password) else {
            return is_complete.then_some(WRONG_PASSWORD);
        };
        *self.user.lock() = Some(user.clone());
        Some(Reply::OK)
    }

    /// Returns the reply to AUTH or INFO, or `None` for LOADING.
    fn answer(&self, args: &[Bytes]) -> Option<Reply> {
        let (loading, user) = (&*self.loading, self.user.lock().clone());
        match admit(args, Origin::Client(ClientMode::default(), loading, user.as_deref())) {
            Ok(call) => match call.action() {
                Action::Connection(Connection::Auth) => self.log_in(&args[1..]),
                Action::Connection(Connection::Info) => Some(Reply::bulk(loading.info(&args[1..]))),
                _ => None,
            },
            Err(rejection) => {
                // A client with a certificate needs no AUTH once the node runs.
                let needs_login =
                    loading.logins.is_complete && !loading.shared.tls.has_certificate_logins;
                let is_final = rejection.reason == Reason::Denied
                    || rejection.reason == Reason::NotLoggedIn && needs_login;
                (is(&args[0], "INFO") && is_final).then_some(rejection.reply)
            }
        }
    }
}

impl ImmediateReplies for Visit {
    fn reply(&self, args: &[Bytes]) -> Reply {
        let reply = if self.is_barred { None } else { self.answer(args) };
        reply.unwrap_or_else(|| ClientRefusal::Loading.reply(None))
    }

    fn admits_all(&self) -> bool {
        self.user.lock().is_some()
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

    use bytes::BytesMut;
    use resp::Request;

    use super::*;
    use crate::config::Config;
    use crate::server::connection::{ConnectionHandler, Step};

    #[test]
    fn all_commands_except_info_fail_with_loading() {
        let config = Config::single("127.0.0.1".parse().expect("an address"), 4000, "d".as_ref());
        let membership = config.membership("n1").expect("n1 is listed");
        let loading = Loading::new(&config.cluster, &membership, NodeTls::default());
        let mut handler = Arc::new(loading).handler(LOCAL[0]);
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
