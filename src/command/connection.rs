//! Identifies the commands that the session handles itself. Their specs are in [`super::session`].

use bytes::Bytes;

use crate::keyspace::ChannelMessage;

/// A command that the session handles.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "each variant is named after its command")]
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
    /// Returns the message of a PUBLISH or SPUBLISH call, and `None` for other commands. The arity
    /// must be valid.
    pub fn message(self, args: &[Bytes]) -> Option<ChannelMessage> {
        let sharded = match self {
            Connection::Publish => false,
            Connection::SPublish => true,
            _ => return None,
        };
        Some(ChannelMessage::new(sharded, &args[1], &args[2]))
    }
}

/// A server administration command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "each variant is named after its command")]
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
