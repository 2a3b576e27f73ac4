//! Translates the module names in a log filter into the targets of this program's log lines.
//!
//! A target begins with the name of a crate, but a filter may name a module as `arakoon::MODULE`, or by its
//! place in an earlier release.

use tracing::level_filters::LevelFilter;

/// The crates whose modules a filter may name as `arakoon::MODULE`.
const CRATES: [&str; 6] = ["storage", "state", "replication", "service", "tools", "subcommands"];

/// The targets of earlier releases that have moved to another crate. A directive for the old crate covers them too.
const MOVED: [(&str, &str); 8] = [
    ("arakoon_state::disk", "arakoon_storage::disk"),
    ("arakoon_state::store", "arakoon_storage::store"),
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
/// parents come first, with the nearest parent last, and the filter itself comes at the end.
pub(super) fn expand(filter: &str) -> String {
    let level_of = |text: &str| text.parse::<LevelFilter>().ok();
    let default = filter.rsplit(',').find_map(level_of).unwrap_or(LevelFilter::OFF);
    let (mut inherited, mut renamed) = (Vec::new(), Vec::new());
    for directive in filter.split(',') {
        let (target, rest) =
            directive.split_at(directive.find(['[', '=']).unwrap_or(directive.len()));
        // 0.3.0 and 0.4.0 give an alias different parents. The old parent may therefore only add lines.
        let adds_lines = rest.strip_prefix('=').and_then(level_of).is_none_or(|it| it > default);
        for (old, new) in MOVED.iter().chain(ALIASES.iter().filter(|_| adds_lines)) {
            if old.starts_with(target) && !new.starts_with(target) {
                inherited.push((target.len(), format!("{new}{rest}")));
            }
        }
        for (old, new) in MOVED.iter().chain(&ALIASES) {
            renamed.extend(directive.strip_prefix(old).map(|rest| format!("{new}{rest}")));
        }
        if let Some(rest) = directive.strip_prefix("arakoon::") {
            renamed.extend(CRATES.map(|name| format!("arakoon_{name}::{rest}")));
        }
    }
    inherited.sort_by_key(|(length, _)| *length);
    let inherited = inherited.into_iter().map(|(_, directive)| directive);
    Vec::from_iter(inherited.chain(renamed).chain([filter.to_owned()])).join(",")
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
    fn filters_for_the_crate_of_the_keys_still_select_the_store() {
        for (filter, expected) in [
            ("arakoon_state=info", true),
            ("arakoon_state::store=info", true),
            ("arakoon::store=info", true),
            ("arakoon_state::keyspace=info", false),
        ] {
            let parsed = EnvFilter::try_new(expand(filter)).expect("the filter is valid");
            let subscriber = tracing_subscriber::fmt().with_env_filter(parsed).finish();
            let passes = tracing::subscriber::with_default(
                subscriber,
                || tracing::enabled!(target: "arakoon_storage::store::flush", Level::INFO),
            );
            assert_eq!(passes, expected, "{filter}");
        }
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
            ("off,arakoon::server=info", "directory"),
            ("info,arakoon::server=off", "paxos node directory admin audit"),
            ("off,arakoon_tools::=info", "directory admin"),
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
