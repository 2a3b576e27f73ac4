//! Which commands the connection's session answers; their rows are in `session`.

use bytes::Bytes;

use crate::keyspace::ChannelMessage;

/// A command of a session.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "each is the command of its name")]
pub enum Connection {
    Ping,
    Echo,
    Hello,
    Auth,
    Select,
    Quit,
    Reset,
    Client,
    ReadOnly,
    ReadWrite,
    ScriptKill,
    FunctionKill,
    Multi,
    Exec,
    Discard,
    Watch,
    Unwatch,
    Command,
    Config,
    Info,
    Role,
    Time,
    Wait,
    WaitAof,
    TxId,
    AtLeast,
    Master,
    Progress,
    Upgrade,
    Stats,
    Server(Server),
    Cluster,
    Asking,
    Sentinel,
    Failover,
    Subscribe,
    PSubscribe,
    Unsubscribe,
    PUnsubscribe,
    SSubscribe,
    SUnsubscribe,
    Publish,
    SPublish,
    PubSub,
}

impl Connection {
    /// What a call publishes, if it is one of PUBLISH or SPUBLISH. Its arity must be right.
    pub fn message(self, args: &[Bytes]) -> Option<ChannelMessage> {
        let sharded = match self {
            Connection::Publish => false,
            Connection::SPublish => true,
            _ => return None,
        };
        Some(ChannelMessage::new(sharded, &args[1], &args[2]))
    }
}

/// A command about the server itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "each is the command of its name")]
pub enum Server {
    Acl,
    BgRewriteAof,
    BgSave,
    Debug,
    LastSave,
    Latency,
    Lolwut,
    Memory,
    Module,
    Monitor,
    Save,
    Shutdown,
    Slowlog,
}
