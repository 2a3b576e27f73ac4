//! Identifies the commands that the session handles itself. Their specs are in [`super::session`].

/// A command that the client's session handles itself, instead of a handler that runs on the
/// keyspace. It is named after Redis' group of connection commands, and is not a network connection.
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
    Backup,
    Member,
    Export(Export),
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

/// A command that exports all data as an RDB file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Export {
    /// AK.EXPORT.
    InParts,
    /// REPLCONF.
    ReplConf,
    /// SYNC, or PSYNC if the call has arguments.
    Sync,
}

/// A server administration command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "each variant is named after its command")]
pub enum Server {
    Acl,
    BgRewriteAof,
    BgSave,
    Debug,
    HotKeys,
    LastSave,
    Latency,
    Lolwut,
    Memory,
    Module,
    Monitor,
    Save,
    Shutdown,
    Slowlog,
    Top,
}
