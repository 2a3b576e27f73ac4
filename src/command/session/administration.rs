//! Running a server: heads on demand, statistics, users.

use super::{ADMIN, Container, LISTING, PLAIN};
use crate::command::connection::{Connection, Server};
use crate::command::generic::object::memory_usage;
use crate::command::spec::Flag::{
    Admin, AllowBusy, Fast, Loading, NoAsyncLoading, NoMulti, NoScript, Protected, ReadOnly, Stale,
};
use crate::command::spec::access::LOOK;
use crate::command::spec::{Category, Flag, Group, KeySpec, Spec, Tip, read_kind};

const LOADS: &[Flag] = &[Admin, NoScript, NoAsyncLoading, Protected];
const LOGS: &[Flag] = &[Admin, Loading, Stale];

const fn row(
    name: &'static str,
    arity: i32,
    command: Server,
    flags: &'static [Flag],
    since: &'static str,
    syntax: &'static str,
    summary: &'static str,
) -> Spec {
    let command = Connection::Server(command);
    Spec::of_session(name, arity, command, flags, (Group::Server, since), syntax, summary)
}

const ACL: Container = Container(Connection::Server(Server::Acl), Group::Server, ADMIN);

static ACL_PARTS: &[Spec] = &[
    ACL.part(
        "acl|cat",
        -2,
        "6.0.0",
        "[category]",
        "Lists the command categories, or the commands in one category.",
    )
    .flags(PLAIN),
    ACL.part(
        "acl|deluser",
        -3,
        "6.0.0",
        "username ...",
        "Returns an error, because the only user cannot be deleted.",
    )
    .tips(&[Tip::RequestAllNodes, Tip::ResponseAllSucceeded]),
    ACL.part(
        "acl|dryrun",
        -4,
        "7.0.0",
        "username command [arg ...]",
        "Checks whether a user may run a command, without running it.",
    ),
    ACL.part("acl|genpass", -2, "6.0.0", "[bits]", "Returns a random password in hexadecimal.")
        .flags(PLAIN),
    ACL.part("acl|getuser", 3, "6.0.0", "username", "Returns the access rules of a user."),
    ACL.help("acl|help", "6.0.0"),
    Spec {
        complexity: LISTING,
        ..ACL.part(
            "acl|list",
            2,
            "6.0.0",
            "",
            "Returns the access rules of all users, one line for each.",
        )
    },
    ACL.part("acl|load", 2, "6.0.0", "", "Returns an error, because there is no ACL file."),
    ACL.part(
        "acl|log",
        -2,
        "6.0.0",
        "[count | RESET]",
        "Returns or clears the log of failed AUTH attempts.",
    ),
    ACL.part("acl|save", 2, "6.0.0", "", "Returns an error, because there is no ACL file.")
        .tips(&[Tip::RequestAllNodes, Tip::ResponseAllSucceeded]),
    ACL.part(
        "acl|setuser",
        -3,
        "6.0.0",
        "username [rule ...]",
        "Returns an error, because users cannot be added or changed.",
    )
    .tips(&[Tip::RequestAllNodes, Tip::ResponseAllSucceeded]),
    ACL.part("acl|users", 2, "6.0.0", "", "Lists the names of all users."),
    ACL.part("acl|whoami", 2, "6.0.0", "", "Returns the name of this connection's user.")
        .flags(PLAIN),
];

const LATENCY: Container = Container(Connection::Server(Server::Latency), Group::Server, ADMIN);

static LATENCY_PARTS: &[Spec] = &[
    LATENCY
        .part(
            "latency|doctor",
            2,
            "2.8.13",
            "",
            "Returns a readable report on the recorded latency events.",
        )
        .tips(&[Tip::NondeterministicOutput, Tip::RequestAllNodes, Tip::ResponseSpecial]),
    LATENCY
        .part(
            "latency|graph",
            3,
            "2.8.13",
            "event",
            "Draws a text graph of an event's latency samples.",
        )
        .tips(&[Tip::NondeterministicOutput, Tip::RequestAllNodes, Tip::ResponseSpecial]),
    LATENCY.help("latency|help", "2.8.13"),
    LATENCY
        .part(
            "latency|histogram",
            -2,
            "7.0.0",
            "[command ...]",
            "Returns a cumulative latency histogram for each command.",
        )
        .tips(&[Tip::NondeterministicOutput, Tip::RequestAllNodes, Tip::ResponseSpecial]),
    LATENCY
        .part("latency|history", 3, "2.8.13", "event", "Returns the latency samples of one event.")
        .tips(&[Tip::NondeterministicOutput, Tip::RequestAllNodes, Tip::ResponseSpecial]),
    LATENCY
        .part(
            "latency|latest",
            2,
            "2.8.13",
            "",
            "Returns the most recent latency sample of each event.",
        )
        .tips(&[Tip::NondeterministicOutput, Tip::RequestAllNodes, Tip::ResponseSpecial]),
    LATENCY
        .part(
            "latency|reset",
            -2,
            "2.8.13",
            "[event ...]",
            "Discards the latency samples of the given events, or of all.",
        )
        .tips(&[Tip::RequestAllNodes, Tip::ResponseAggSum]),
];

const MEMORY: Container = Container(Connection::Server(Server::Memory), Group::Server, &[]);

static MEMORY_PARTS: &[Spec] = &[
    MEMORY
        .part("memory|doctor", 2, "4.0.0", "", "Returns a readable report on memory use.")
        .tips(&[Tip::NondeterministicOutput, Tip::RequestAllShards, Tip::ResponseSpecial]),
    MEMORY.help("memory|help", "4.0.0"),
    MEMORY
        .part(
            "memory|malloc-stats",
            2,
            "4.0.0",
            "",
            "Reports that the allocator keeps no statistics.",
        )
        .tips(&[Tip::NondeterministicOutput, Tip::RequestAllShards, Tip::ResponseSpecial]),
    MEMORY
        .part(
            "memory|purge",
            2,
            "4.0.0",
            "",
            "Does nothing, because the allocator releases memory automatically.",
        )
        .tips(&[Tip::RequestAllShards, Tip::ResponseAllSucceeded]),
    MEMORY
        .part("memory|stats", 2, "4.0.0", "", "Returns a breakdown of this node's memory use.")
        .tips(&[Tip::NondeterministicOutput, Tip::RequestAllShards, Tip::ResponseSpecial]),
    Spec {
        kind: read_kind!(memory_usage),
        keys: &[KeySpec::at(2, LOOK)],
        ..MEMORY
            .part(
                "memory|usage",
                -3,
                "4.0.0",
                "key [SAMPLES count]",
                "Returns the size of a key and its value in bytes.",
            )
            .flags(&[])
    },
];

const MODULE: Container = Container(Connection::Server(Server::Module), Group::Server, LOADS);

static MODULE_PARTS: &[Spec] = &[
    MODULE.help("module|help", "4.0.0"),
    Spec {
        complexity: LISTING,
        ..MODULE
            .part(
                "module|list",
                2,
                "4.0.0",
                "",
                "Returns an empty list, because modules are not supported.",
            )
            .flags(&[Admin, NoScript])
            .tips(&[Tip::NondeterministicOutputOrder])
    },
    MODULE.part(
        "module|load",
        -3,
        "4.0.0",
        "path [arg ...]",
        "Returns an error, because modules are not supported.",
    ),
    MODULE.part(
        "module|loadex",
        -3,
        "7.0.0",
        "path [CONFIG name value] [ARGS arg ...]",
        "Returns an error, because modules are not supported.",
    ),
    MODULE.part(
        "module|unload",
        3,
        "4.0.0",
        "name",
        "Returns an error, because modules are not supported.",
    ),
];

const SLOWLOG: Container = Container(Connection::Server(Server::Slowlog), Group::Server, LOGS);

static SLOWLOG_PARTS: &[Spec] = &[
    SLOWLOG
        .part(
            "slowlog|get",
            -2,
            "2.2.12",
            "[count]",
            "Returns the most recent entries of the slow log.",
        )
        .tips(&[Tip::RequestAllNodes, Tip::NondeterministicOutput]),
    SLOWLOG.help("slowlog|help", "2.2.12"),
    SLOWLOG
        .part("slowlog|len", 2, "2.2.12", "", "Returns how many entries the slow log has.")
        .tips(&[Tip::RequestAllNodes, Tip::ResponseAggSum, Tip::NondeterministicOutput]),
    SLOWLOG
        .part("slowlog|reset", 2, "2.2.12", "", "Empties the slow log.")
        .tips(&[Tip::RequestAllNodes, Tip::ResponseAllSucceeded]),
];

/// The rows of this file.
pub static COMMANDS: &[Spec] = &[
    row(
        "acl",
        -2,
        Server::Acl,
        &[],
        "6.0.0",
        "",
        "Groups the subcommands that describe the only user, `default`, which has full access.",
    )
    .containing(ACL_PARTS),
    row(
        "bgrewriteaof",
        1,
        Server::BgRewriteAof,
        &[Admin, NoScript, NoAsyncLoading],
        "1.0.0",
        "",
        "Requests a snapshot, after which the log can be compacted.",
    ),
    row(
        "bgsave",
        -1,
        Server::BgSave,
        &[Admin, NoScript, NoAsyncLoading],
        "1.0.0",
        "[SCHEDULE]",
        "Requests a snapshot, which each node writes to a file in the background.",
    ),
    row(
        "debug",
        -2,
        Server::Debug,
        ADMIN,
        "1.0.0",
        "subcommand [arg ...]",
        "Provides hooks for test suites; the config file must enable it.",
    ),
    row(
        "lastsave",
        1,
        Server::LastSave,
        &[Loading, Stale, Fast],
        "1.0.0",
        "",
        "Returns the time of this node's newest snapshot, in Unix seconds.",
    )
    .in_categories(&[Category::Admin, Category::Dangerous])
    .tips(&[Tip::NondeterministicOutput]),
    row(
        "latency",
        -2,
        Server::Latency,
        &[],
        "2.8.13",
        "",
        "Groups the subcommands that report latency spikes and histograms.",
    )
    .containing(LATENCY_PARTS),
    row(
        "lolwut",
        -1,
        Server::Lolwut,
        &[ReadOnly, Fast],
        "5.0.0",
        "[VERSION version]",
        "Returns a text drawing and the server version.",
    ),
    row(
        "memory",
        -2,
        Server::Memory,
        &[],
        "4.0.0",
        "",
        "Groups the subcommands that report memory use.",
    )
    .containing(MEMORY_PARTS),
    row(
        "module",
        -2,
        Server::Module,
        &[],
        "4.0.0",
        "",
        "Groups the module subcommands; modules are not supported.",
    )
    .containing(MODULE_PARTS),
    row(
        "monitor",
        1,
        Server::Monitor,
        ADMIN,
        "1.0.0",
        "",
        "Streams every command that this node's clients run.",
    ),
    row(
        "save",
        1,
        Server::Save,
        &[Admin, NoScript, NoAsyncLoading, NoMulti],
        "1.0.0",
        "",
        "Requests a snapshot, and waits until this node has written it.",
    ),
    row(
        "shutdown",
        -1,
        Server::Shutdown,
        &[Admin, NoScript, Loading, Stale, NoMulti, AllowBusy],
        "1.0.0",
        "[NOSAVE | SAVE] [NOW] [FORCE] [ABORT]",
        "Stops this node gracefully; a master first gives up its lease.",
    ),
    row(
        "slowlog",
        -2,
        Server::Slowlog,
        &[],
        "2.2.12",
        "",
        "Groups the subcommands that read and clear the log of slow commands.",
    )
    .containing(SLOWLOG_PARTS),
];
