//! What is special about a command: for clients, and for the server.

use super::named;

named! {
    /// What clients are told of a command. In Redis' order, in which rows state them.
    Flag {
        /// Implied by [`super::Kind::Write`]; no row states it.
        Write = "write",
        /// Implied by [`super::Kind::Read`]; stated where the session answers.
        ReadOnly = "readonly",
        /// Refused when memory is short.
        DenyOom = "denyoom",
        /// An administrator's: MONITOR does not show it.
        Admin = "admin",
        /// About channels.
        PubSub = "pubsub",
        /// Not from scripts.
        NoScript = "noscript",
        /// Waits for data.
        Blocking = "blocking",
        /// Answered while the node loads its state.
        Loading = "loading",
        /// Answered by a node whose state is old.
        Stale = "stale",
        /// Not in SLOWLOG.
        SkipSlowlog = "skip_slowlog",
        /// Takes constant time, or nearly so.
        Fast = "fast",
        /// Before AUTH, too.
        NoAuth = "no_auth",
        /// Not while state is loaded beside the old one.
        NoAsyncLoading = "no_async_loading",
        /// Only where the config file enables it.
        Protected = "protected",
        /// Not in transactions.
        NoMulti = "no_multi",
        /// While a script takes long, too.
        AllowBusy = "allow_busy",
        /// Implied by [`super::Spec::keys`] that have no fixed positions; no row states it.
        MovableKeys = "movablekeys",
    }
}

/// What the server does differently for a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Behaviour {
    /// It may look at many keys in their order, also when it runs from the log.
    Scans,
    /// Its first argument is a cursor, for which the session puts the position that it stands for.
    HasCursor,
    /// Its answer may come only after its entry: the session must wait for it.
    AnswersLater,
    /// Its first argument is a script,
    RunsScript,
    /// or the name of one,
    RunsNamedScript,
    /// or that of a function.
    RunsFunction,
    /// It answers of each name whether there is such a script; the session adds those that only this node has seen.
    AsksForScripts,
    /// The first field of its reply is the function that runs on this node, which the session fills in.
    ShowsRunningFunction,
    /// It may give the name of a function to other code.
    LoadsFunctions,
    /// It compiles its last argument.
    LoadsScript,
    /// It only deletes data, although its key specs do not say so.
    Deletes,
    /// It forgets all scripts.
    ForgetsScripts,
    /// Nodes of the first version do not know it, unlike others of its group.
    IsNewInGroup,
    /// It may let the commands of one transaction write the same key in two databases.
    ChangesDatabase,
}

named! {
    /// What clients that spread commands over several servers should know: where to send a command,
    /// how to make one answer of several, and whether the same call always answers the same.
    #[expect(missing_docs, reason = "Redis' documentation explains them by these names")]
    Tip {
        NondeterministicOutput = "nondeterministic_output",
        NondeterministicOutputOrder = "nondeterministic_output_order",
        RequestAllNodes = "request_policy:all_nodes",
        RequestAllShards = "request_policy:all_shards",
        RequestMultiShard = "request_policy:multi_shard",
        RequestSpecial = "request_policy:special",
        ResponseAggMin = "response_policy:agg_min",
        ResponseAggSum = "response_policy:agg_sum",
        ResponseAllSucceeded = "response_policy:all_succeeded",
        ResponseSpecial = "response_policy:special",
    }
}
