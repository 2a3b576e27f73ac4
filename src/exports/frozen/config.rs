//! The released functions that take a config without its settings.

use arakoon_replication::config::{self, Config, Settings};

use crate::paxos::Member;

/// Returns a config for `member` alone, with the `[cluster]` keys and the TLS modes of `config`.
pub fn joined_config(config: &Config, member: &Member) -> String {
    config::joined_config(config, &Settings::default(), member)
}
