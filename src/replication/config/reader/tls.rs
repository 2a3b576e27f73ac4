//! Reads the `[tls]` table, and each node's `tls_name`.

use std::path::{Path, PathBuf};

use rustls_pki_types::ServerName;

use super::{Checked, Reader, Seen, Table};
use crate::config::text::refuse_shell_expansion;
use crate::config::{Choice, KeyPairFiles, NodeTlsConfig, PeerTlsMode, TLS_DIR_DEFAULT, TlsConfig};

const TLS_KEYS: &[&str] = &[
    "clients",
    "peers",
    "client_certificates",
    "certificate_users",
    "dir",
    "ca",
    "cert",
    "key",
    "client_ca",
    "peer_ca",
    "peer_cert",
    "peer_key",
];

/// Stands for a node's name in the path of its certificate or key.
const NODE_PLACEHOLDER: &str = "{node}";

/// The `[tls]` table, from which the files of each node follow.
pub(super) struct TlsTable<'a> {
    pub config: TlsConfig,
    table: Option<Table<'a>>,
}

impl<'a> Reader<'a> {
    pub(super) fn tls(&self, top: &Table<'a>) -> Checked<TlsTable<'a>> {
        let default_dir = self.beside_config(TLS_DIR_DEFAULT);
        let Some(value) = top.get("tls") else {
            return Ok(TlsTable { config: TlsConfig::off(&default_dir), table: None });
        };
        let table = self.table("[tls]", value)?;
        self.refuse_unknown(&table, TLS_KEYS)?;
        if table.get("clients").is_none() && table.get("peers").is_none() {
            let message = "[tls] turns nothing on; write clients = \"require\" and peers = \
                           \"require\", or \"accept\" while a running cluster moves to TLS";
            return Err(self.error(table.span, message.to_owned()));
        }
        let path = |key| self.tls_path(&table, key, None);
        let defaults = TlsConfig::off(&path("dir")?.unwrap_or(default_dir));
        let ca = path("ca")?;
        let config = TlsConfig {
            clients: self.choice(&table, "clients")?,
            peers: self.choice(&table, "peers")?,
            client_certificates: self.choice(&table, "client_certificates")?,
            certificate_users: self.flag(&table, "certificate_users", true)?,
            client_ca: path("client_ca")?.or(ca.clone()).unwrap_or(defaults.client_ca),
            ca: ca.or(defaults.ca.filter(|_| table.get("cert").is_none())),
            peer_ca: path("peer_ca")?.unwrap_or(defaults.peer_ca),
            dir: defaults.dir,
        };
        Ok(TlsTable { config, table: Some(table) })
    }

    /// Returns the TLS settings of the node `name`, whose `[[node]]` table is `table`.
    pub(super) fn node_tls(
        &self,
        tls: &TlsTable<'a>,
        table: &Table<'a>,
        name: &str,
        seen: &mut Seen,
    ) -> Checked<NodeTlsConfig> {
        let key = if table.get("tls_name").is_some() { "tls_name" } else { "name" };
        let (tls_name, span) = self.required(table, key, "n1.example.com")?;
        if key == "tls_name" || tls.config.peers != PeerTlsMode::Off {
            if ServerName::try_from(tls_name).is_err() {
                let message = format!(
                    "{key} {tls_name:?} is not a host name or IP address, so no certificate can \
                     carry it; write for example tls_name = \"n1.example.com\""
                );
                return Err(self.error(span, message));
            }
            // Certificates ignore case, and two nodes with one name could pose as each other.
            self.require_unique(seen, "TLS name", &tls_name.to_ascii_lowercase(), span)?;
        }
        let defaults = NodeTlsConfig::in_directory(&tls.config.dir, name);
        let files = |cert, key, defaults: KeyPairFiles| {
            let Some(table) = &tls.table else { return Ok(defaults) };
            Ok(KeyPairFiles {
                cert: self.tls_path(table, cert, Some(name))?.unwrap_or(defaults.cert),
                key: self.tls_path(table, key, Some(name))?.unwrap_or(defaults.key),
            })
        };
        Ok(NodeTlsConfig {
            name: tls_name.to_owned(),
            for_clients: files("cert", "key", defaults.for_clients)?,
            for_peers: files("peer_cert", "peer_key", defaults.for_peers)?,
        })
    }

    /// Reads an optional path. It may contain the placeholder only if it is a file of `node`.
    fn tls_path(
        &self,
        table: &Table<'a>,
        key: &str,
        node: Option<&str>,
    ) -> Checked<Option<PathBuf>> {
        if table.get(key).is_none() {
            return Ok(None);
        }
        let example = if key == "dir" { "/etc/arakoon/tls" } else { "/etc/arakoon/file.pem" };
        let (text, span) = self.required(table, key, example)?;
        let why = if text.is_empty() {
            format!("is empty; write for example \"{example}\"")
        } else if text.contains("-----BEGIN") {
            // The value may be a private key, so it is not shown.
            let message = format!("{key} must be the path of a file, not its contents");
            return Err(self.error(span, message));
        } else if node.is_none() && text.contains(NODE_PLACEHOLDER) {
            format!("is the same for all nodes, so it cannot contain {NODE_PLACEHOLDER}")
        } else if let Err(why) = refuse_shell_expansion(text) {
            why
        } else {
            let path = text.replace(NODE_PLACEHOLDER, node.unwrap_or_default());
            return Ok(Some(self.beside_config(&path)));
        };
        Err(self.error(span, format!("{key} \"{text}\" {why}")))
    }

    fn beside_config(&self, path: &str) -> PathBuf {
        self.file.parent().unwrap_or(Path::new("")).join(path)
    }

    pub(super) fn choice<T: Choice + Default>(&self, table: &Table<'a>, key: &str) -> Checked<T> {
        let Some(value) = table.get(key) else { return Ok(T::default()) };
        self.string_value(key, value)?.and_then(T::parse).ok_or_else(|| {
            let words: Vec<String> = T::WORDS.iter().map(|(_, word)| format!("{word:?}")).collect();
            self.error(value.span(), format!("invalid {key}; write one of {}", words.join(", ")))
        })
    }
}
