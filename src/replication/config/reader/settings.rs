//! The keys whose values are in [`Settings`].

use toml::Value;

use super::cluster::Key;
use crate::config::Settings;

/// The keys of `[cluster]`. A node that joins copies them, and running nodes compare them. `write` must
/// return `None` for a key that is not set, because an older release refuses a file with that key.
pub(super) const CLUSTER_KEYS: &[Key<Settings>] = &[Key {
    name: "settings",
    read: |it, settings| it.parameters().map(|value| settings.parameters = value),
    write: |it| (!it.parameters.is_empty()).then(|| it.parameters.clone().into()),
}];

/// The keys of `[[node]]`. They are read after those of `[cluster]`.
pub(super) const NODE_KEYS: &[Key<Settings>] = &[];

impl Settings {
    /// Returns every key of `[cluster]`, with its value as a config file would have it.
    pub(in crate::config) fn cluster_keys(&self) -> Vec<(&'static str, Option<Value>)> {
        CLUSTER_KEYS.iter().map(|key| (key.name, (key.write)(self))).collect()
    }
}
