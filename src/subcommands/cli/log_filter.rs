//! Translates the module names in a log filter into the targets of this program's log lines.
//!
//! A target begins with the name of a crate, but a filter may name a module as `arakoon::MODULE`, or by its
//! place in an earlier release.

/// The crates whose modules a filter may name as `arakoon::MODULE`.
const CRATES: [&str; 5] = ["state", "replication", "service", "tools", "subcommands"];

/// The targets of 0.4.0 that have moved to another crate. A directive for the old crate covers them too.
const MOVED: [(&str, &str); 6] = [
    ("arakoon_replication::paxos", "arakoon_paxos"),
    ("arakoon_subcommands::admin", "arakoon_tools::admin"),
    ("arakoon_tools::config", "arakoon_replication::config"),
    ("arakoon_tools::directory", "arakoon_replication::directory"),
    ("arakoon_tools::export", "arakoon_state::export"),
    ("arakoon_tools::status", "arakoon_replication::status"),
];

/// Further names of 0.3.0, each with its target.
const ALIASES: [(&str, &str); 7] = [
    ("arakoon::paxos", "arakoon_paxos"),
    ("arakoon::admin::check", "arakoon_subcommands::check"),
    ("arakoon::server::status", "arakoon_replication::status"),
    (
        "arakoon::server::startup::cluster_identity",
        "arakoon_replication::directory::cluster_identity",
    ),
    ("arakoon::server::startup::data_directory", "arakoon_replication::directory::data_directory"),
    ("arakoon::server::startup::open", "arakoon_replication::directory::open"),
    ("arakoon::server::startup::users_marker", "arakoon_replication::directory::users_marker"),
];

/// Returns `filter` with further directives for the targets that its names stand for.
///
/// Of two directives for one target, the later one counts. So those that a module inherits from its old
/// crate come first, and the filter itself comes last.
pub(super) fn expand(filter: &str) -> String {
    let (mut inherited, mut renamed) = (Vec::new(), Vec::new());
    for directive in filter.split(',') {
        let (target, level) =
            directive.split_at(directive.find(['[', '=']).unwrap_or(directive.len()));
        let has_left = |(old, _): &&(&str, &str)| old.split("::").next() == Some(target);
        inherited.extend(MOVED.iter().filter(has_left).map(|(_, new)| format!("{new}{level}")));
        for (old, new) in MOVED.iter().chain(&ALIASES) {
            renamed.extend(directive.strip_prefix(old).map(|rest| format!("{new}{rest}")));
        }
        if let Some(rest) = directive.strip_prefix("arakoon::") {
            renamed.extend(CRATES.map(|name| format!("arakoon_{name}::{rest}")));
        }
    }
    [inherited, renamed, vec![filter.to_owned()]].concat().join(",")
}

#[cfg(test)]
mod tests {
    use tracing::Level;
    use tracing_subscriber::EnvFilter;

    use super::*;

    /// Returns the modules whose lines of the level `info` pass `filter`.
    fn passing(filter: &str) -> String {
        let filter = EnvFilter::try_new(expand(filter)).expect("the filter is valid");
        let subscriber = tracing_subscriber::fmt().with_env_filter(filter).finish();
        let passes = tracing::subscriber::with_default(subscriber, || {
            [
                ("paxos", tracing::enabled!(target: "arakoon_paxos::follower", Level::INFO)),
                (
                    "node",
                    tracing::enabled!(target: "arakoon_replication::node::driver", Level::INFO),
                ),
                (
                    "directory",
                    tracing::enabled!(target: "arakoon_replication::directory::open", Level::INFO),
                ),
                ("admin", tracing::enabled!(target: "arakoon_tools::admin::join", Level::INFO)),
                ("audit", tracing::enabled!(target: "arakoon::audit", Level::INFO)),
            ]
        });
        Vec::from_iter(passes.iter().filter(|it| it.1).map(|it| it.0)).join(" ")
    }

    #[test]
    fn filters_of_earlier_releases_select_their_modules() {
        for (filter, expected) in [
            ("info", "paxos node directory admin audit"),
            ("warn,arakoon=info", "paxos node directory admin audit"),
            ("warn,arakoon::audit=info", "audit"),
            ("arakoon::paxos", "paxos"),
            ("arakoon::paxos::follower=info,arakoon::node=debug", "paxos node"),
            ("info,arakoon::paxos=off,arakoon::admin=warn", "node directory audit"),
            ("arakoon::server::startup::open=info", "directory"),
            ("arakoon::directory=info", "directory"),
            ("arakoon_replication::paxos=info", "paxos"),
            ("arakoon_replication=info,arakoon_tools=off", "paxos node"),
            ("arakoon_replication::paxos=off,arakoon_replication=info", "node directory"),
            ("arakoon_tools::directory=info,arakoon_subcommands=info", "directory admin"),
            ("arakoon_paxos=off,arakoon_replication=info", "node directory"),
        ] {
            assert_eq!(passing(filter), expected, "{filter}");
        }
    }
}
