//! The texts of the HELP subcommands, and replies that several container commands share.

use resp::Reply;

pub use crate::command::outcome::help_reply as help;
use crate::command::parse::shown;

/// Returns Redis' error for a subcommand that checks its own number of arguments.
pub fn subcommand_syntax(container: &str, subcommand: &[u8]) -> Reply {
    let subcommand = shown(subcommand);
    Reply::error(format!(
        "ERR unknown subcommand or wrong number of arguments for '{subcommand}'. Try {container} \
         HELP."
    ))
}

/// Builds a map reply from names and values.
pub fn map<const N: usize>(pairs: [(&'static str, Reply); N]) -> Reply {
    Reply::Map(pairs.map(|(name, value)| (Reply::bulk(name), value)).to_vec())
}

pub(super) const CLIENT: &[&str] = &[
    "CLIENT <subcommand> [<arg> [value] [opt] ...]. Subcommands are:",
    "CAPA <capability> [<capability> ...]",
    "    Say what this client can do: REDIRECT, to be told REDIRECT instead of MOVED.",
    "GETNAME",
    "    Answer this connection's name.",
    "GETREDIR",
    "    Answer which connection gets the messages of TRACKING; -1: there is no tracking.",
    "ID",
    "    Answer this connection's number.",
    "INFO",
    "    Describe this connection.",
    "KILL <ip:port>",
    "    Close that connection.",
    "KILL <option> <value> [<option> <value> [...]]",
    "    Close the connections that all options pick: ADDR <ip:port>, LADDR <ip:port>,",
    "    ID <number>, TYPE (NORMAL|MASTER|REPLICA|PUBSUB), USER <name>, MAXAGE <seconds>,",
    "    SKIPME (YES|NO) for this connection itself.",
    "LIST [TYPE (NORMAL|MASTER|REPLICA|PUBSUB) | ID <number> [...]]",
    "    Describe the connections.",
    "NO-EVICT (ON|OFF)",
    "    Shown by LIST; no connection is evicted here.",
    "NO-TOUCH (ON|OFF)",
    "    Shown by LIST; no read leaves a trace here.",
    "PAUSE <milliseconds> [WRITE|ALL]",
    "    Hold commands back for a while: updates, or all.",
    "REPLY (ON|OFF|SKIP)",
    "    Answer or not.",
    "SETINFO <option> <value>",
    "    Name the client's library: LIB-NAME, LIB-VER.",
    "SETNAME <name>",
    "    Name this connection.",
    "TRACKING (ON|OFF) [REDIRECT <id>] [BCAST] [PREFIX <prefix> [...]] [OPTIN] [OPTOUT] [NOLOOP]",
    "    Be told when keys change that this connection has read.",
    "TRACKINGINFO",
    "    Answer what TRACKING has set.",
    "UNBLOCK <number> [TIMEOUT|ERROR]",
    "    End the waiting of a connection.",
    "UNPAUSE",
    "    End PAUSE.",
    "HELP",
    "    Print this help.",
];

pub(super) const ACL: &[&str] = &[
    "ACL <subcommand> [<arg> [value] [opt] ...]. Subcommands are:",
    "CAT [<category>]",
    "    Name the categories, or the commands of one.",
    "DRYRUN <username> <command> [<arg> ...]",
    "    Answer whether that user may run the command.",
    "GENPASS [<bits>]",
    "    Make a password.",
    "GETUSER <username>",
    "    Describe a user.",
    "LIST",
    "    Describe all users, one a line.",
    "LOG [<count> | RESET]",
    "    Answer the newest failures of AUTH: 10, or so many. RESET forgets them.",
    "USERS",
    "    Name all users: default.",
    "WHOAMI",
    "    Name this connection's user: default.",
    "HELP",
    "    Print this help.",
];

pub(super) const CONFIG: &[&str] = &[
    "CONFIG <subcommand> [<arg> [value] [opt] ...]. Subcommands are:",
    "GET <pattern> [<pattern> ...]",
    "    Answer the settings whose names match.",
    "SET <name> <value> [<name> <value> ...]",
    "    Change settings of this node until it stops: all of them, or none.",
    "RESETSTAT",
    "    Begin the numbers of INFO anew.",
    "REWRITE",
    "    Fail: nobody but its owner writes the config file.",
    "HELP",
    "    Print this help.",
];

pub(super) const DEBUG: &[&str] = &[
    "DEBUG <subcommand> [<arg> [value] [opt] ...]. Subcommands are:",
    "ERROR <text>",
    "    Answer this error.",
    "LOADAOF",
    "    Do nothing: all that was acknowledged is on disk.",
    "LOG <text>",
    "    Write this to the node's log of events.",
    "OBJECT <key>",
    "    Describe how a key is kept.",
    "PAUSE-CRON (0|1)",
    "    Do nothing; for test suites.",
    "PROTOCOL <type>",
    "    Answer a value of this type.",
    "QUICKLIST-PACKED-THRESHOLD <bytes>",
    "    Do nothing; for test suites.",
    "RELOAD [<option> ...]",
    "    Do nothing: all that was acknowledged is on disk.",
    "SET-ACTIVE-EXPIRE (0|1)",
    "    1: delete expired keys, as always.",
    "SLEEP <seconds>",
    "    Hold this connection up; others go on.",
    "HELP",
    "    Print this help.",
];

pub(super) const LATENCY: &[&str] = &[
    "LATENCY <subcommand> [<arg> [value] [opt] ...]. Subcommands are:",
    "DOCTOR",
    "    Say what there is to say about the events.",
    "GRAPH <event>",
    "    Draw the samples of an event.",
    "HISTOGRAM [<command> ...]",
    "    Answer how many calls took less than which time.",
    "HISTORY <event>",
    "    Answer the samples of an event.",
    "LATEST",
    "    Answer the last sample of each event, and the longest.",
    "RESET [<event> ...]",
    "    Forget these events, or all.",
    "HELP",
    "    Print this help.",
];

pub(super) const MEMORY: &[&str] = &[
    "MEMORY <subcommand> [<arg> [value] [opt] ...]. Subcommands are:",
    "DOCTOR",
    "    Say whether there is memory enough.",
    "MALLOC-STATS",
    "    Answer that the allocator keeps no statistics.",
    "PURGE",
    "    Do nothing: the allocator gives memory back by itself.",
    "STATS",
    "    Answer what uses memory.",
    "USAGE <key> [SAMPLES <count>]",
    "    Answer the bytes of a key with its value.",
    "HELP",
    "    Print this help.",
];

pub(super) const MODULE: &[&str] = &[
    "MODULE <subcommand> [<arg> [value] [opt] ...]. Subcommands are:",
    "LIST",
    "    Answer that there are none.",
    "HELP",
    "    Print this help.",
];

pub(super) const SLOWLOG: &[&str] = &[
    "SLOWLOG <subcommand> [<arg> [value] [opt] ...]. Subcommands are:",
    "GET [<count>]",
    "    Answer the newest entries: 10, or so many, or all for -1. Each is a number, the time, the",
    "    duration in microseconds, the arguments, the client's address and its name.",
    "LEN",
    "    Answer how many entries there are.",
    "RESET",
    "    Forget them.",
    "HELP",
    "    Print this help.",
];

pub(super) const PUBSUB: &[&str] = &[
    "PUBSUB <subcommand> [<arg> [value] [opt] ...]. Subcommands are:",
    "CHANNELS [<pattern>]",
    "    Answer the channels that have subscribers on this node, all or those that match.",
    "NUMPAT",
    "    Answer how many patterns this node's clients have subscribed to.",
    "NUMSUB [<channel> ...]",
    "    Answer how many subscribers these channels have on this node, but for patterns.",
    "SHARDCHANNELS [<pattern>]",
    "    Answer the shard channels that have subscribers on this node, all or those that match.",
    "SHARDNUMSUB [<shardchannel> ...]",
    "    Answer how many subscribers these shard channels have on this node.",
    "HELP",
    "    Print this help.",
];
