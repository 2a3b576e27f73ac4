//! Parses the command line, and finds the options that the chosen mode of a subcommand would ignore.
//!
//! clap cannot do that alone: it drops a `requires` if the required option conflicts with a given one.

use std::ffi::OsString;

use clap::error::ErrorKind;
use clap::parser::ValueSource;
use clap::{ArgMatches, CommandFactory, FromArgMatches};

use super::Program;

const CREDENTIALS: &str = "user pass pass_file tls cacert cert key sni insecure";

/// A subcommand, the ids of some options, when those have no effect, and the end of the message.
type Rule = (&'static str, &'static str, fn(&ArgMatches) -> bool, &'static str);

/// Ignoring one of these options would do something other than what was asked.
const REFUSED: &[Rule] = &[
    (
        "serve",
        "user tls cacert cert key sni insecure",
        |it| !has(it, "join"),
        "without --join; protect this node with [tls] and [auth] in a config file, or use `arakoon \
         redis-server --tls-port`",
    ),
    (
        "serve",
        "pass pass_file",
        |it| has(it, "config") && !has(it, "join"),
        "with --config alone; set the password in [auth]",
    ),
    (
        "serve",
        "node client_listen peer_listen",
        |it| !has(it, "config") && !has(it, "join"),
        "without --config or --join",
    ),
    ("serve", "rejoin", |it| !has(it, "config"), "without --config"),
    ("serve", "tls_dir", |it| !has(it, "join"), "without --join"),
    ("restore", "node first_start", |it| !has(it, "config"), "without --config"),
    ("sync", "before_update allow_outage", |it| !has(it, "config"), "without --config"),
    ("proxy", "listen_cert", |it| !listens_on(it, false), "on a Unix socket, which has no TLS"),
];

/// These options are merely unneeded. Scripts pass the same ones to several calls, so they get a warning.
const UNNEEDED: &[Rule] = &[
    ("backup", CREDENTIALS, |it| !has(it, "to"), "without --to"),
    ("backup", "commit_every", |it| !has(it, "follow"), "without --follow"),
    ("export", CREDENTIALS, |it| has(it, "from"), "with --from"),
    ("history", "spool_dir", |it| !has(it, "key") || has(it, "no_replay"), "without a replay"),
    ("import", CREDENTIALS, |it| has(it, "dry_run"), "with --dry-run"),
    ("import", "connect config replace verify_keys", |it| has(it, "dry_run"), "with --dry-run"),
    ("import", "from_key", |it| has(it, "file"), "with --file"),
    ("proxy", "socket_mode", |it| !listens_on(it, true), "without a Unix socket"),
];

/// Returns whether the command line has the option. A variable does not count, because it may be meant for
/// another call.
fn has(matches: &ArgMatches, id: &str) -> bool {
    matches.value_source(id) == Some(ValueSource::CommandLine)
}

fn listens_on(matches: &ArgMatches, is_path: bool) -> bool {
    let mut addresses = matches.get_raw("listen").into_iter().flatten();
    let names_path = |text: &[u8]| text.starts_with(b"unix:") || text.contains(&b'/');
    addresses.any(|it| names_path(it.as_encoded_bytes()) == is_path)
}

/// Returns the parsed command line, and the warnings about it.
pub(super) fn parse(arguments: Vec<OsString>) -> Result<(Program, Vec<String>), clap::Error> {
    let top = Program::command().try_get_matches_from(arguments)?;
    let subcommands = std::iter::successors(top.subcommand(), |(_, it)| it.subcommand());
    let (name, matches) = subcommands.last().unwrap_or(("", &top));
    let violations = |rules: &[Rule]| {
        let mut found = Vec::new();
        for (_, ids, _, when) in
            rules.iter().filter(|(of, _, applies, _)| *of == name && applies(matches))
        {
            let given = ids.split(' ').filter(|id| has(matches, id));
            found
                .extend(given.map(|id| format!("--{} has no effect {when}", id.replace('_', "-"))));
        }
        found
    };
    match violations(REFUSED).first() {
        Some(text) => Err(clap::Error::raw(ErrorKind::ArgumentConflict, format!("{text}\n"))),
        None => Ok((Program::from_arg_matches(&top)?, violations(UNNEEDED))),
    }
}

#[cfg(test)]
mod tests;
