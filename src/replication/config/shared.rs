//! The settings that should be equal on all nodes. A node that joins copies them, and running nodes
//! compare them.

use toml::Value;

use super::{Choice, Config};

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

impl Config {
    /// Returns the keys of `[cluster]` and the modes of `[tls]`, with their values as text. A key that
    /// is not set has the value `none`.
    pub fn shared_settings(&self) -> Vec<(String, String)> {
        let cluster = self.cluster.keys().into_iter().map(as_text);
        let tls = self.tls_modes().into_iter();
        let tls = tls.map(|(key, value)| (format!("[tls] {key}"), value.to_string()));
        let mut keys = Vec::from_iter(cluster.chain(tls));
        // The handshake lists this key last.
        keys.sort_by_key(|(key, _)| key == "settings");
        keys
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
