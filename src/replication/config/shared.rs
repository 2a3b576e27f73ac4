//! The settings that should be equal on all nodes. A node that joins copies them, and running nodes
//! compare them.

use toml::Value;

use super::{Choice, Config, Settings};

/// Keys with their values as a config file would have them.
pub(super) type Keys = Vec<(&'static str, Value)>;

fn as_text((key, value): (&str, Option<Value>)) -> (String, String) {
    let text = match value {
        None => "none".to_owned(),
        // Peers accept only short texts.
        Some(Value::Table(table)) => {
            format!("(checksum {:08x})", crc32c::crc32c(table.to_string().as_bytes()))
        }
        Some(value) => value.to_string(),
    };
    (key.to_owned(), text)
}

/// Returns the keys of `[cluster]` in `settings`, in the form of [`Config::shared_settings`].
pub fn shared_settings(settings: &Settings) -> Vec<(String, String)> {
    settings.cluster_keys().into_iter().map(as_text).collect()
}

impl Config {
    /// Returns the keys of `[cluster]` and the modes of `[tls]`, with their values as text. A key that
    /// is not set has the value `none`.
    pub fn shared_settings(&self) -> Vec<(String, String)> {
        let cluster = self.cluster.keys().into_iter().map(as_text);
        let tls = self.tls_modes().into_iter();
        cluster.chain(tls.map(|(key, it)| (format!("[tls] {key}"), it.to_string()))).collect()
    }

    pub(super) fn tls_modes(&self) -> Keys {
        vec![
            ("clients", self.tls.clients.name().into()),
            ("peers", self.tls.peers.name().into()),
            ("client_certificates", self.tls.client_certificates.name().into()),
            ("certificate_users", self.tls.certificate_users.into()),
        ]
    }
}
